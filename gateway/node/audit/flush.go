package audit

import (
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// Backups is the part of archiver.Service that the log uses.
type Backups interface {
	RestorePoint() time.Time
	AddEvent(archive.Event)
}

// client is the session that has sent a call.
type client interface{ RemoteAddr() string }

// FlushRecorder returns the value of saga.Env.BeginFlush. It records each flush, and makes it an event in the archive
// if there is a restore point before it.
//
// That point is the last one that was announced to this node before the flush began. It cannot contain any part of the
// flush's transaction, which has not committed yet. Its time comes from the archive, so no clocks need to agree.
func (l *Log) FlushRecorder(backups Backups) func(*saga.Call) saga.FlushReporter {
	return func(call *saga.Call) saga.FlushReporter {
		var template Entry
		if c, ok := call.Local.(client); ok {
			template.User, template.Addr = call.Sender.Name, c.RemoteAddr()
		}
		point := backups.RestorePoint()
		if !point.IsZero() {
			template.RestoreTo = Time(point.UnixMilli())
		}
		return func(flushes []saga.Flush, outcomeUnknown bool) {
			template.OutcomeUnknown = outcomeUnknown
			for _, f := range flushes {
				e := flushEntry(template, f)
				l.Record(e)
				if !point.IsZero() {
					backups.AddEvent(archive.Event{
						Time: l.opts.Clock.Now(), Kind: archive.FlushEvent, Text: eventText(&e), RestoreTo: point,
					})
				}
			}
		}
	}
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

// eventText returns a text such as "SWAPDB of databases 1 and 2 by alice".
func eventText(e *Entry) string {
	text := strings.ToUpper(e.Action) + [...]string{"", " of database ", " of databases "}[len(e.Args)] +
		strings.Join(e.Args, " and ")
	if e.User != "" {
		text += " by " + shorten(e.User)
	}
	if e.OutcomeUnknown {
		text += ", which may not have taken effect"
	}
	return text
}
