package stream

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xinfoStreamSpec = command.Spec{
	Name:       "stream",
	Number:     347,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "What a stream is made of",
	Complexity: "O(1), and O(N) with FULL, N what is listed",
	Arity:      -3,
	Flags:      command.ReadOnly,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "full", Type: command.ArgBlock, Token: "FULL", Optional: true, Args: []command.Arg{
			{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		}},
	},
	History: []command.Change{
		{Since: "6.0.0", What: "Takes `FULL`."},
		{Since: "7.0.0", What: "Answers with `max-deleted-entry-id`, `entries-added`, `recorded-first-entry-id`, `entries-read` and `lag`."},
	},
}

// fullCount is how many entries XINFO STREAM FULL lists without a COUNT.
const fullCount = 10

func xinfoStream(c *engine.Ctx) {
	s, ok := findExisting(c)
	if !ok {
		return
	}
	if len(c.Args) == 3 {
		s.writeInfo(c.Out, 10)
		c.Out.BulkString("groups")
		c.Out.Int(int64(len(s.groups)))
		c.Out.BulkString("first-entry")
		s.entries.writeEdge(c.Out, false)
		c.Out.BulkString("last-entry")
		s.entries.writeEdge(c.Out, true)
		return
	}
	n := len(c.Args)
	if n != 4 && n != 6 || !c.ArgIs(3, "FULL") || n == 6 && !c.ArgIs(4, "COUNT") {
		c.Out.Error(reply.SubcommandSyntax("XINFO", c.Args[1]))
		return
	}
	count := int64(fullCount)
	if n == 6 {
		if count, ok = c.Int(5); !ok {
			return
		}
		if count < 0 {
			count = fullCount
		}
	}
	s.writeInfo(c.Out, 9)
	c.Out.BulkString("entries")
	s.entries.writeRange(c.Out, ID{}, maxID, false, count)
	c.Out.BulkString("groups")
	c.Out.Array(len(s.groups))
	for _, g := range s.groups {
		s.writeGroup(c.Out, g, count)
	}
}

// writeInfo announces so many fields, and appends the first seven.
func (s *Stream) writeInfo(w *reply.Writer, fields int) {
	w.Map(fields)
	w.BulkString("length")
	w.Int(int64(s.entries.n))
	w.BulkString("radix-tree-keys")
	w.Int(int64(len(s.entries.all)))
	w.BulkString("radix-tree-nodes")
	w.Int(s.entries.radixNodes())
	w.BulkString("last-generated-id")
	writeID(w, s.last)
	w.BulkString("max-deleted-entry-id")
	writeID(w, s.deleted)
	w.BulkString("entries-added")
	w.Int(s.added)
	w.BulkString("recorded-first-entry-id")
	writeID(w, s.entries.edgeID(false))
}

// writeGroup appends a group with at most count pending entries, and as many of each consumer; 0: all.
func (s *Stream) writeGroup(w *reply.Writer, g *group, count int64) {
	w.Map(7)
	w.BulkString("name")
	w.BulkString(g.name)
	w.BulkString("last-delivered-id")
	writeID(w, g.lastDelivered)
	s.writeProgress(w, g)
	w.BulkString("pel-count")
	w.Int(int64(g.pending.n))
	w.BulkString("pending")
	writeFirstN(w, &g.pending, count, func(id ID, d *delivery) {
		w.Array(4)
		writeID(w, id)
		w.BulkString(g.byNumber[d.consumerNum].name)
		w.Int(d.time)
		w.Int(d.count)
	})
	w.BulkString("consumers")
	w.Array(len(g.consumers))
	for _, member := range g.consumers {
		w.Map(4)
		w.BulkString("name")
		w.BulkString(member.name)
		w.BulkString("seen-time")
		w.Int(member.seen)
		w.BulkString("pel-count")
		w.Int(int64(member.pending.n))
		w.BulkString("pending")
		writeFirstN(w, &member.pending, count, func(id ID, _ *struct{}) {
			d := g.pending.get(id)
			w.Array(3)
			writeID(w, id)
			w.Int(d.time)
			w.Int(d.count)
		})
	}
}

// writeSome appends an array of the first count items, 0: all.
func writeFirstN[T any](w *reply.Writer, items *index[T], count int64, write func(ID, *T)) {
	if count == 0 {
		count = math.MaxInt64
	}
	n := min(count, int64(items.n))
	w.Array(int(n))
	items.each(ID{}, func(id ID, val *T) bool {
		if n--; n >= 0 {
			write(id, val)
		}
		return n > 0
	})
}

// radixNodes returns how many nodes a radix tree has whose keys are the nodes' bases, as Redis has it: one at
// each place where keys part, and one for what several keys, or one alone, go on with.
func (s *nodes) radixNodes() int64 {
	if len(s.all) == 0 {
		return 1
	}
	count := int64(0)
	var edges func(all []node, from int)
	edges = func(all []node, from int) {
		first, last := all[0].base, all[len(all)-1].base
		to := from
		for to < idBytes && first.byteAt(to) == last.byteAt(to) {
			to++
		}
		if to > from {
			count++ // what they have in common
		}
		count++ // the place where they part, or the end
		if to == idBytes {
			return
		}
		for len(all) > 0 {
			b, end := all[0].base.byteAt(to), 1
			for end < len(all) && all[end].base.byteAt(to) == b {
				end++
			}
			if end == 1 && to+1 < idBytes {
				count += 2 // what the only one goes on with, and its end
			} else {
				edges(all[:end], to+1)
			}
			all = all[end:]
		}
	}
	edges(s.all, 0)
	return count
}
