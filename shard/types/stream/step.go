package stream

import (
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// This file implements the steps (internal single-key commands) behind XREAD and XREADGROUP.

// ~xcheck key [group] replies with the stream's last ID, or with 0-0 if the key does not exist. It replies with an
// error if the key holds another type or the group does not exist.
var checkSpec = command.Spec{
	Name: "~xcheck", Number: 356, Group: command.GroupStream, Arity: -2,
	Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

func check(c *engine.Ctx) {
	s, ok := find(c)
	switch {
	case !ok:
	case len(c.Args) > 2 && (s == nil || s.groups.find(c.Args[2]) == nil):
		c.Out.Error(errNoGroupRead(c.Args[1], c.Args[2]))
	case s == nil:
		writeID(c.Out, ID{})
	default:
		writeID(c.Out, s.last)
	}
}

func errNoGroupRead(key, group []byte) reply.Error {
	return errNoGroup(key, group) + " in XREADGROUP with GROUP option"
}

// ~xread key id count replies with up to count entries after id, where a count of 0 means all, or with the last
// entry if id is LastEntry. It writes nothing if there are no such entries.
var readSpec = command.Spec{
	Name: "~xread", Number: 357, Group: command.GroupStream, Arity: 4,
	Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

// LastEntry is the XREAD ID that requests only the last entry.
const LastEntry = "+"

func read(c *engine.Ctx) {
	s, _ := find(c)
	switch after, _ := ParseID(c.Args[2], 0); {
	case s == nil || !s.hasEntriesAfter(after):
	case string(c.Args[2]) == LastEntry:
		s.entries.writeRange(c.Out, ID{}, maxID, true, 1)
	case !c.ExceedsBudget(s.entries.estimate(after, maxID, countArg(c)) * entryCost):
		from, _ := after.Next()
		s.entries.writeRange(c.Out, from, maxID, false, countArg(c))
	}
}

// countArg returns the maximum number of entries that a step may write.
func countArg(c *engine.Ctx) int64 {
	count, _ := num.ParseInt(c.Args[3])
	return cmp.Or(count, math.MaxInt64)
}

func (s *Stream) hasEntriesAfter(id ID) bool {
	return s.entries.anyAfter(id)
}

// ~xreadgroup key id count group consumer [CLAIM min-idle] [NOACK] is like ~xread for a consumer. If id is ">", it
// replies with entries that the group has not read yet, and otherwise with the consumer's pending entries.
var readGroupSpec = command.Spec{
	Name: "~xreadgroup", Number: 358, Group: command.GroupStream, Arity: -6,
	Flags: command.Write | command.Internal | command.Nondeterministic,
	Keys:  command.Key1(command.RW | command.Access),
	Route: command.RouteSingle,
}

// NewEntries is the XREADGROUP ID that requests entries not yet delivered to any consumer.
const NewEntries = ">"

func readGroup(c *engine.Ctx) {
	s, g, ok := findWithGroup(c, 4)
	if !ok {
		return
	}
	if g == nil {
		c.Out.Error(errNoGroupRead(c.Args[1], c.Args[4]))
		return
	}
	r := groupRead{s: s, g: g, limit: countArg(c)}
	r.parseOptions(c.Args[6:])
	after, _ := ParseID(c.Args[2], 0)
	// Redis represents ">" as the greatest ID, so that ID also requests new entries.
	isNew := string(c.Args[2]) == NewEntries || after == maxID
	if r.exceedsBudget(c, isNew) {
		return
	}
	r.consumer = s.markSeen(c, g, c.Args[5])
	start := len(c.Out.Buf)
	if !isNew {
		r.readPending(c, after)
		c.Out.ArrayAt(start, int(r.n))
		return
	}
	if !r.hasWork(c.StreamTime()) {
		return
	}
	if r.claims {
		r.claimIdle(c)
	}
	r.readNew(c)
	c.CountChanges(1)
	c.Out.ArrayAt(start, int(r.n))
}

// ~xclaimdelay takes the arguments of an ~xreadgroup with CLAIM that has found nothing. It replies with the number of
// milliseconds after which an entry may have become idle for long enough.
var claimDelaySpec = command.Spec{
	Name: "~xclaimdelay", Number: 651, Group: command.GroupStream, Arity: -8,
	Flags: command.ReadOnly | command.Internal | command.Nondeterministic,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

// minClaimDelay is the shortest interval, in milliseconds, at which a group without pending entries is checked again.
const minClaimDelay = 100

func claimDelay(c *engine.Ctx) {
	r := peekGroupRead(c)
	delay := max(r.minIdle, minClaimDelay)
	if r.g != nil {
		if d := r.longestIdle(); d != nil {
			delay = max(r.minIdle-max(c.StreamTime()-d.time, 0), 1)
		}
	}
	c.Out.Int(delay)
}

// peekStream returns the key's stream without counting an access, or nil if the key holds no stream.
func peekStream(c *engine.Ctx) *Stream {
	if r := c.KS.Peek(&c.Key); r != 0 && c.KS.Kind(r) == keyspace.Stream {
		return c.KS.Object(r).(*Stream)
	}
	return nil
}

// peekGroupRead returns the stream, the group and the options of an ~xreadgroup. The first two are nil if they are
// missing.
func peekGroupRead(c *engine.Ctx) (r groupRead) {
	if r.s = peekStream(c); r.s != nil {
		r.g = r.s.groups.find(c.Args[4])
	}
	r.parseOptions(c.Args[6:])
	return r
}

// ~xserve runs ~xread or ~xreadgroup, depending on its arguments, for a blocked client. Its output is the client's
// complete reply, or nothing if the client must keep waiting.
var serveSpec = command.Spec{
	Name: "~xserve", Number: 359, Group: command.GroupStream, Arity: -4,
	Flags: command.Write | command.Internal | command.Nondeterministic,
	Keys:  command.Key1(command.RW | command.Access),
	Route: command.RouteSingle,
}

func serve(c *engine.Ctx) {
	start := len(c.Out.Buf)
	WriteReadHeader(c.Out, 1)
	WriteKey(c.Out, c.Args[1])
	before := len(c.Out.Buf)
	if len(c.Args) == 4 {
		read(c)
	} else {
		readGroup(c)
	}
	if len(c.Out.Buf) == before || c.Out.Buf[before] == '-' { // an error has no header
		c.Out.Buf = append(c.Out.Buf[:start], c.Out.Buf[before:]...)
	}
}

// ~xprobe takes the arguments of ~xserve and writes a reply only if ~xserve would.
var probeSpec = command.Spec{
	Name: "~xprobe", Number: 380, Group: command.GroupStream, Arity: -4,
	Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

func probe(c *engine.Ctx) {
	var ready bool
	if len(c.Args) > 4 {
		r := peekGroupRead(c)
		ready = r.g == nil || r.hasWork(c.StreamTime())
	} else {
		s := peekStream(c)
		after, _ := ParseID(c.Args[2], 0)
		ready = s != nil && s.hasEntriesAfter(after)
	}
	if ready {
		c.Out.Int(1)
	}
}

// WriteReadHeader writes the header of an XREAD reply for n streams. For each stream, the caller must then call
// WriteKey and write an array of entries.
func WriteReadHeader(w *reply.Writer, n int) {
	if w.Resp3() {
		w.Map(n)
	} else {
		w.Array(n)
	}
}

// WriteKey writes the key of a stream whose entries follow.
func WriteKey(w *reply.Writer, key []byte) {
	if !w.Resp3() {
		w.Array(2)
	}
	w.Bulk(key)
}
