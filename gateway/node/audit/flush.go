package audit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// Backups is the part of archiver.Service that the log uses.
type Backups interface {
	saga.UndoPoints
	RestorePoint() time.Time
	AddEvent(archive.Event)
}

// client is the session that has sent a call.
type client interface{ RemoteAddr() string }

// FlushRecorder records the commands that remove data wholesale, each with the command that undoes it. It also makes
// them events in the archive, if there is a restore point before them.
//
// That point is the last one that was announced to this node before the flush began. It cannot contain any part of the
// flush's transaction, which has not committed yet. Its time comes from the archive, so no clocks need to agree.
type FlushRecorder struct {
	Log     *Log
	Backups Backups
	URL     func() string // returns backup-url
	Target  func() suggest.Target
	// Loading reports whether an import is replacing the keys, in which case only the import can flush.
	Loading func() bool
}

// BeginFlush implements saga.Env.BeginFlush.
func (r *FlushRecorder) BeginFlush(call *saga.Call, awaited time.Time) saga.FlushReporter {
	var template Entry
	if c, ok := call.Local.(client); ok {
		template.User, template.Addr = call.Sender.Name, c.RemoteAddr()
	}
	point, loading := r.newestPoint(awaited), r.Loading()
	return func(flushes *saga.Flushes, outcomeUnknown bool) {
		template.OutcomeUnknown = outcomeUnknown
		var entries []Entry
		for _, f := range flushes.Commands {
			entries = append(entries, flushEntry(template, f))
		}
		undo := undoOf(flushes)
		undo.Stale = awaited.IsZero() && undo.Restores()
		if loading {
			undo = archive.Undo{Replace: true}
		}
		r.record(entries, describeFlushes(entries), point, undo)
	}
}

// BeginLibraryRemoval must precede a command that deletes the named function library, or all if the name is "*". It
// blocks for less than a second, and returns the function that records the command.
func (r *FlushRecorder) BeginLibraryRemoval(name string) func(Entry) {
	var awaited time.Time
	if r.Backups.WantsUndoPoint() {
		awaited = r.Backups.AwaitUndoPoint()
	}
	point, text := r.newestPoint(awaited), "FUNCTION DELETE of "+shorten(name)
	if name == "*" {
		text = "FUNCTION FLUSH"
	} else if len(name) > maxArgBytes { // A manifest has limited space.
		name = name[:maxArgBytes] + "*"
	}
	return func(e Entry) {
		r.record([]Entry{e}, text, point, archive.Undo{Libraries: name, Stale: awaited.IsZero()})
	}
}

// newestPoint returns the last point that was announced, unless a delayed announcement has replaced the awaited one.
func (r *FlushRecorder) newestPoint(awaited time.Time) time.Time {
	if point := r.Backups.RestorePoint(); point.After(awaited) {
		return point
	}
	return awaited
}

// record adds the entries of one call to the log, and one event for all of them to the archive.
func (r *FlushRecorder) record(entries []Entry, text string, point time.Time, undo archive.Undo) {
	last := &entries[len(entries)-1]
	if !point.IsZero() {
		event := archive.Event{
			Time: r.Log.opts.Clock.Now(), Kind: archive.FlushEvent, Text: eventText(text, last), RestoreTo: point,
		}
		if t := r.Target(); undo.Restores() || len(undo.Swaps) > 0 {
			undo.Node = archive.Endpoint{Host: t.Host, Port: t.Port, TLS: t.TLS, Password: t.Password}
			event.Undo = &undo
			last.Undo, last.UndoIsStale = t.Undo("troupe", r.URL(), &event), undo.Stale
		}
		r.Backups.AddEvent(event)
	}
	for _, e := range entries {
		if !point.IsZero() {
			e.RestoreTo = Time(point.UnixMilli())
		}
		r.Log.Record(e)
	}
}

// undoOf returns the steps that reverse a call's flushes and swaps.
func undoOf(f *saga.Flushes) (u archive.Undo) {
	origin := f.Origin
	for db := range uint8(len(origin)) {
		for origin[db] != db {
			other := origin[db]
			u.Swaps = append(u.Swaps, db, other)
			origin[db], origin[other] = origin[other], origin[db]
		}
		if f.Emptied[db] {
			u.Databases = append(u.Databases, db)
		}
	}
	var ranges []string
	shards := slices.SortedFunc(slices.Values(f.Slots), func(a, b [2]int) int { return a[0] - b[0] })
	for len(shards) > 0 {
		first, end := shards[0][0], shards[0][0]
		for len(shards) > 0 && shards[0][0] == end {
			end, shards = end+shards[0][1], shards[1:]
		}
		ranges = append(ranges, fmt.Sprintf("%d-%d", first, end-1))
	}
	u.Slots = strings.Join(ranges, ",")
	return u
}

// flushEntry adds the description of f to e.
func flushEntry(e Entry, f saga.Flush) Entry {
	e.Action = f.Cmd.FullName
	for _, db := range f.DBs {
		e.Args = append(e.Args, strconv.Itoa(db))
	}
	if f.Count > 1 {
		e.Count = f.Count
	}
	return e
}

// maxDescribedFlushes is the number of a call's commands that its event names.
const maxDescribedFlushes = 4

// describeFlushes returns a text such as "SWAPDB of databases 1 and 2, FLUSHDB of database 2".
func describeFlushes(entries []Entry) string {
	var texts []string
	for i, e := range entries {
		if i == maxDescribedFlushes {
			return fmt.Sprintf("%s and %d more", strings.Join(texts, ", "), len(entries)-i)
		}
		texts = append(texts, strings.ToUpper(e.Action)+[...]string{"", " of database ", " of databases "}[len(e.Args)]+
			strings.Join(e.Args, " and "))
	}
	return strings.Join(texts, ", ")
}

// eventText adds the user and the outcome of e to the description of a command.
func eventText(text string, e *Entry) string {
	if e.User == acl.Node.Name {
		text += " by a restore or an import"
	} else if e.User != "" {
		text += " by " + shorten(e.User)
	}
	if e.OutcomeUnknown {
		text += ", which may not have taken effect"
	}
	return text
}
