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
	Summary:    "Returns the metadata of a stream and, with FULL, its contents",
	Complexity: "O(1), or O(N) with FULL, where N is the number of items listed",
	Arity:      -3,
	Flags:      command.ReadOnly,
	ACL:        command.CatStream,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "full-block", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "full", Type: command.ArgPureToken, Token: "FULL"},
			{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		}},
	},
	History: []command.Change{
		{Since: "6.0.0", Description: "Adds the `FULL` option."},
		{Since: "7.0.0",
			Description: "Also returns `max-deleted-entry-id`, `entries-added`, `recorded-first-entry-id`, " +
				"`entries-read` and `lag`."},
		{Since: "7.2.0", Description: "Shows `active-time`; `seen-time` is that of the last attempt to read."},
		{Since: "8.6.0", Description: "Also returns the settings and counters of idempotent `XADD`."},
		{Since: "8.8.0", Description: "`FULL` also returns each group's `nacked-count`."},
	},
}

// defaultFullCount is the number of entries that XINFO STREAM FULL lists if COUNT is not given.
const defaultFullCount = 10

func xinfoStream(c *engine.Ctx) {
	s, ok := findExisting(c)
	if !ok {
		return
	}
	if len(c.Args) == 3 {
		s.writeInfo(c.Out, c.StreamTime(), 3)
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
	count := int64(defaultFullCount)
	if n == 6 {
		if count, ok = c.Int(5); !ok {
			return
		}
		if count < 0 {
			count = defaultFullCount
		}
	}
	listed := atMost(s.entries.n, count)
	for _, g := range s.groups {
		listed += len(g.consumers) + 2*atMost(g.pending.n, count)
	}
	if c.ExceedsBudget(listed * entryCost) {
		return
	}
	s.writeInfo(c.Out, c.StreamTime(), 2)
	c.Out.BulkString("entries")
	s.entries.writeRange(c.Out, ID{}, maxID, false, count)
	c.Out.BulkString("groups")
	c.Out.Array(len(s.groups))
	for _, g := range s.groups {
		s.writeGroup(c.Out, g, count)
	}
}

// writeInfo starts the XINFO STREAM reply with the fields that are present with and without FULL. The caller must write
// the given number of further fields.
func (s *Stream) writeInfo(w *reply.Writer, now int64, moreFields int) {
	w.Map(13 + moreFields)
	w.BulkString("length")
	w.Int(int64(s.entries.n))
	w.BulkString("radix-tree-keys")
	w.Int(int64(len(s.entries.list)))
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
	names, records := s.countLive(now)
	w.BulkString("idmp-duration")
	w.Int(s.dedup.seconds)
	w.BulkString("idmp-maxsize")
	w.Int(s.dedup.size)
	w.BulkString("pids-tracked")
	w.Int(names)
	w.BulkString("iids-tracked")
	w.Int(records)
	w.BulkString("iids-added")
	w.Int(s.dedup.added)
	w.BulkString("iids-duplicates")
	w.Int(s.dedup.duplicates)
}

// writeGroup writes a group for XINFO STREAM FULL, with up to count pending entries for the group and for each
// consumer. A count of 0 means all.
func (s *Stream) writeGroup(w *reply.Writer, g *group, count int64) {
	w.Map(8)
	w.BulkString("name")
	w.BulkString(g.name)
	w.BulkString("last-delivered-id")
	writeID(w, g.lastDelivered)
	s.writeProgress(w, g)
	w.BulkString("pel-count")
	w.Int(int64(g.pending.n))
	w.BulkString("nacked-count")
	w.Int(int64(g.released))
	w.BulkString("pending")
	writeFirstN(w, &g.pending, count, func(id ID, d *delivery) {
		w.Array(4)
		writeID(w, id)
		w.BulkString(g.owner(d))
		w.Int(d.time)
		w.Int(d.count)
	})
	w.BulkString("consumers")
	w.Array(len(g.consumers))
	for _, cons := range g.consumers {
		w.Map(5)
		w.BulkString("name")
		w.BulkString(cons.name)
		w.BulkString("seen-time")
		w.Int(cons.seenTime)
		w.BulkString("active-time")
		w.Int(cons.activeTime)
		w.BulkString("pel-count")
		w.Int(int64(cons.pending.n))
		w.BulkString("pending")
		writeFirstN(w, &cons.pending, count, func(id ID, _ *struct{}) {
			d := g.pending.get(id)
			w.Array(3)
			writeID(w, id)
			w.Int(d.time)
			w.Int(d.count)
		})
	}
}

// writeFirstN writes an array of the first count items. A count of 0 means all.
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

// radixNodes returns the radix-tree-nodes value of XINFO STREAM: the size of the radix tree that Redis would build over
// the base IDs of the stream nodes. That tree has one vertex for each branch point or leaf, and one for each run of
// bytes without a branch.
func (s *nodes) radixNodes() int64 {
	if len(s.list) == 0 {
		return 1
	}
	count := int64(0)
	var visit func(subtree []node, from int)
	visit = func(subtree []node, from int) {
		first, last := subtree[0].base, subtree[len(subtree)-1].base
		to := from
		for to < idBytes && first.byteAt(to) == last.byteAt(to) {
			to++
		}
		if to > from {
			count++ // the common prefix
		}
		count++ // the branch point or leaf
		if to == idBytes {
			return
		}
		for len(subtree) > 0 {
			b, end := subtree[0].base.byteAt(to), 1
			for end < len(subtree) && subtree[end].base.byteAt(to) == b {
				end++
			}
			if end == 1 && to+1 < idBytes {
				count += 2 // the suffix of a single key, and its leaf
			} else {
				visit(subtree[:end], to+1)
			}
			subtree = subtree[end:]
		}
	}
	visit(s.list, 0)
	return count
}
