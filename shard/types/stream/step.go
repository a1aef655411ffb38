package stream

import (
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

// ~xread key id count replies with up to count entries after id, where a count of 0 means all. It writes nothing if
// there are no such entries.
var readSpec = command.Spec{
	Name: "~xread", Number: 357, Group: command.GroupStream, Arity: 4,
	Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

func read(c *engine.Ctx) {
	if s, ok := find(c); ok && s != nil {
		s.readAfter(c, c.Args[2], countArg(c))
	}
}

func countArg(c *engine.Ctx) int64 {
	count, _ := num.ParseInt(c.Args[3])
	return count
}

func (s *Stream) readAfter(c *engine.Ctx, id []byte, count int64) (found bool) {
	after, _ := ParseID(id, 0)
	from, ok := after.Next()
	if !ok || s.entries.n == 0 || s.entries.edgeID(true).Compare(after) <= 0 {
		return false
	}
	s.entries.writeRange(c.Out, from, maxID, false, count)
	return true
}

// ~xreadgroup key id count group consumer [NOACK] is like ~xread for a consumer. If id is ">", it replies with entries
// that the group has not read yet, and otherwise with the consumer's pending entries.
var readGroupSpec = command.Spec{
	Name: "~xreadgroup", Number: 358, Group: command.GroupStream, Arity: -6,
	Flags: command.Write | command.Internal | command.Nondeterministic,
	Keys:  command.Key1(command.RW | command.Access),
	Route: command.RouteSingle,
}

func readGroup(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	var g *group
	if s != nil {
		g = s.groups.find(c.Args[4])
	}
	if g == nil {
		c.Out.Error(errNoGroupRead(c.Args[1], c.Args[4]))
		return
	}
	// Redis represents ">" as the greatest ID, so that ID also requests new entries.
	if after, _ := ParseID(c.Args[2], 0); string(c.Args[2]) != NewEntries && after != maxID {
		s.readPending(c, g, after, countArg(c))
		return
	}
	if s.entries.n > 0 && s.entries.edgeID(true).Compare(g.lastDelivered) > 0 {
		s.readNew(c, g, countArg(c))
	}
}

// NewEntries is the XREADGROUP ID that requests entries not yet delivered to any consumer.
const NewEntries = ">"

// readNew delivers new entries to the consumer and writes them to the reply.
func (s *Stream) readNew(c *engine.Ctx, g *group, count int64) {
	cons := s.markSeen(c, g, c.Args[5])
	if count == 0 {
		count = math.MaxInt64
	}
	last, entriesRead := g.lastDelivered, g.entriesRead
	from, _ := last.Next()
	d := delivery{time: c.Now(), count: 1, consumerNum: cons.number}
	n, start := int64(0), len(c.Out.Buf)
	s.entries.each(from, maxID, false, func(e *Entry) bool {
		if entriesRead != unknown && !s.hasTombstonesFrom(e.ID) {
			entriesRead++
		} else if s.added != 0 {
			entriesRead = s.entriesAddedUpTo(e.ID)
		}
		last = e.ID
		writeEntry(c.Out, e)
		if len(c.Args) == 6 { // NOACK was not given
			s.deliver(g, e.ID, d)
		}
		n++
		return n < count
	})
	c.Out.ArrayAt(start, int(n))
	s.setGroup([]byte(g.name), last, entriesRead)
}

// readPending redelivers the consumer's pending entries after the given ID and writes them to the reply. For a deleted
// entry it writes only the ID.
func (s *Stream) readPending(c *engine.Ctx, g *group, after ID, count int64) {
	cons := s.markSeen(c, g, c.Args[5])
	if count == 0 {
		count = math.MaxInt64
	}
	n, start := int64(0), len(c.Out.Buf)
	from, ok := after.Next()
	if !ok {
		from = ID{}
	}
	cons.pending.each(from, func(id ID, _ *struct{}) bool {
		if n == count {
			return false
		}
		n++
		if e, exists := s.entries.get(id); exists {
			writeEntry(c.Out, &e)
			d := *g.pending.get(id)
			d.time = c.Now()
			d.count++
			s.deliver(g, id, d)
			return true
		}
		c.Out.Array(2)
		writeID(c.Out, id)
		c.Out.NullArray()
		return true
	})
	c.Out.ArrayAt(start, int(n))
}

// Errors that unblock a client waiting in XREADGROUP.
const (
	ErrKeyDeleted   reply.Error = "UNBLOCKED the stream key no longer exists"
	ErrGroupDeleted reply.Error = "NOGROUP the consumer group this client was blocked on no longer exists"
)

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
	if len(c.Args) > 4 {
		if r := c.KS.Peek(&c.Key); r == 0 || c.KS.Kind(r) != keyspace.Stream {
			c.Out.Error(ErrKeyDeleted)
			return
		} else if c.KS.Object(r).(*Stream).groups.find(c.Args[4]) == nil {
			c.Out.Error(ErrGroupDeleted)
			return
		}
	}
	WriteReadHeader(c.Out, 1)
	WriteKey(c.Out, c.Args[1])
	before := len(c.Out.Buf)
	if len(c.Args) == 4 {
		read(c)
	} else {
		readGroup(c)
	}
	if len(c.Out.Buf) == before {
		c.Out.Buf = c.Out.Buf[:start]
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
	var s *Stream
	if r := c.KS.Peek(&c.Key); r != 0 && c.KS.Kind(r) == keyspace.Stream {
		s = c.KS.Object(r).(*Stream)
	}
	after, _ := ParseID(c.Args[2], 0)
	groupGone := false
	if len(c.Args) > 4 {
		if groupGone = s == nil || s.groups.find(c.Args[4]) == nil; !groupGone {
			after = s.groups.find(c.Args[4]).lastDelivered
		}
	}
	if groupGone || s != nil && s.entries.n > 0 && s.entries.edgeID(true).Compare(after) > 0 {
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
