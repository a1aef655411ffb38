package stream

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// The steps of XREAD and XREADGROUP.

// checkRow: ~xcheck key [group] answers with the last ID of the stream, 0-0 if there is none, or with an error
// if the key holds another type or the group is missing.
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

// readRow: ~xread key id count answers with the entries behind an ID, at most count, 0: all. There is no answer
// if there are none.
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

// readGroupRow: ~xreadgroup key id count group consumer [NOACK] is ~xread for a consumer. With ">" as the ID it
// answers with entries that the group has not read, else with those that the consumer has pending.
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
	if after, _ := ParseID(c.Args[2], 0); string(c.Args[2]) != NewEntries && after != maxID {
		s.readPending(c, g, after, countArg(c))
		return
	}
	if s.entries.n > 0 && s.entries.edgeID(true).Compare(g.lastDelivered) > 0 {
		s.readNew(c, g, countArg(c))
	}
}

// NewEntries stands for the ID of XREADGROUP that asks for entries that no consumer has.
const NewEntries = ">"

// readNew delivers entries to the consumer, and appends them.
func (s *Stream) readNew(c *engine.Ctx, g *group, count int64) {
	to := s.activeConsumer(c, g, c.Args[5])
	if count == 0 {
		count = math.MaxInt64
	}
	last, read := g.lastDelivered, g.entriesRead
	from, _ := last.Next()
	d := delivery{time: c.Now(), count: 1, consumerNum: to.number}
	n, start := int64(0), len(c.Out.Buf)
	s.entries.each(from, maxID, false, func(e *Entry) bool {
		if read != unknown && !s.hasTombstonesFrom(e.ID) {
			read++
		} else if s.added != 0 {
			read = s.entriesAddedUpTo(e.ID)
		}
		last = e.ID
		writeEntry(c.Out, e)
		if len(c.Args) == 6 {
			s.deliver(g, e.ID, d)
		}
		n++
		return n < count
	})
	c.Out.ArrayAt(start, int(n))
	s.setGroup([]byte(g.name), last, read)
}

// readPending appends what the consumer has pending behind an ID: of deleted entries the ID only. The others
// are delivered once more.
func (s *Stream) readPending(c *engine.Ctx, g *group, after ID, count int64) {
	to := s.activeConsumer(c, g, c.Args[5])
	if count == 0 {
		count = math.MaxInt64
	}
	n, start := int64(0), len(c.Out.Buf)
	from, ok := after.Next()
	if !ok {
		from = ID{}
	}
	to.pending.each(from, func(id ID, _ *struct{}) bool {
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

// What ends the wait of a client that is blocked for a group.
const (
	ErrKeyGone   reply.Error = "UNBLOCKED the stream key no longer exists"
	ErrGroupGone reply.Error = "NOGROUP the consumer group this client was blocked on no longer exists"
)

// serveRow: ~xserve is ~xread or ~xreadgroup, by its arguments, for a blocked client: what it answers is the whole
// reply.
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
			c.Out.Error(ErrKeyGone)
			return
		} else if c.KS.Object(r).(*Stream).groups.find(c.Args[4]) == nil {
			c.Out.Error(ErrGroupGone)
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

// newsRow: ~xnews, with the arguments of ~xserve, answers if that would.
var probeSpec = command.Spec{
	Name: "~xnews", Number: 380, Group: command.GroupStream, Arity: -4,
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
	ended := false
	if len(c.Args) > 4 {
		if ended = s == nil || s.groups.find(c.Args[4]) == nil; !ended {
			after = s.groups.find(c.Args[4]).lastDelivered
		}
	}
	if ended || s != nil && s.entries.n > 0 && s.entries.edgeID(true).Compare(after) > 0 {
		c.Out.Int(1)
	}
}

// WriteRead announces the entries of n streams, each as WriteKey and an array.
func WriteReadHeader(w *reply.Writer, n int) {
	if w.Resp3() {
		w.Map(n)
	} else {
		w.Array(n)
	}
}

// WriteKey appends the key of a stream whose entries follow.
func WriteKey(w *reply.Writer, key []byte) {
	if !w.Resp3() {
		w.Array(2)
	}
	w.Bulk(key)
}
