package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xpendingSpec = command.Spec{
	Name:       "xpending",
	Number:     349,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Lists or summarizes the entries of a consumer group that were delivered but not acknowledged",
	Complexity: "O(N), where N is the number of entries examined or, for the summary, the number of consumers",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "filters", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "min-idle-time", Type: command.ArgInteger, Token: "IDLE", Since: "6.2.0", Optional: true},
			{Name: "start", Type: command.ArgString},
			{Name: "end", Type: command.ArgString},
			{Name: "count", Type: command.ArgInteger},
			{Name: "consumer", Type: command.ArgString, Optional: true},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `IDLE` option and exclusive ranges."},
	},
}

// pendingFilter selects the pending entries that XPENDING lists.
type pendingFilter struct {
	from, to ID
	count    int64
	minIdle  int64 // in milliseconds; 0 disables the filter
	consumer []byte
}

func xpending(c *engine.Ctx) {
	var f pendingFilter
	if n := len(c.Args); n != 3 && (n < 6 || n > 9) {
		c.Out.Error(reply.ErrSyntax)
		return
	} else if n > 3 && !f.parse(c) {
		return
	}
	_, g, ok := findWithGroup(c, 2)
	if !ok {
		return
	}
	switch {
	case g == nil:
		c.Out.Error(errNoGroup(c.Args[1], c.Args[2]))
	case len(c.Args) == 3:
		writeSummary(c.Out, g)
	case f.minIdle > 0 && c.ExceedsBudget(g.pending.n):
	case !c.ExceedsBudget(atMost(g.pending.n, f.count) * entryCost):
		f.write(c, g)
	}
}

// parse parses the arguments. On failure it writes the error reply.
func (f *pendingFilter) parse(c *engine.Ctx) (ok bool) {
	i := 3
	if c.ArgIs(i, "IDLE") {
		if f.minIdle, ok = c.Int(4); !ok {
			return false
		}
		if len(c.Args) < 8 {
			c.Out.Error(reply.ErrSyntax)
			return false
		}
		i = 5
	}
	if f.count, ok = parseCount(c, i+2); !ok {
		return false
	}
	if f.from, ok = parseRangeStart(c, i); !ok {
		return false
	}
	if f.to, ok = parseRangeEnd(c, i+1); !ok {
		return false
	}
	if i+3 < len(c.Args) {
		f.consumer = c.Args[i+3]
	}
	return true
}

func (f *pendingFilter) write(c *engine.Ctx, g *group) {
	n, start := int64(0), len(c.Out.Buf)
	list := func(id ID, d *delivery) bool {
		if id.Compare(f.to) > 0 || n == f.count {
			return false
		}
		idle := max(c.StreamTime()-d.time, 0)
		if d.isReleased() {
			idle = -1
		}
		if !d.idleFor(c.StreamTime(), f.minIdle) {
			return true
		}
		n++
		c.Out.Array(4)
		writeID(c.Out, id)
		c.Out.BulkString(g.owner(d))
		c.Out.Int(idle)
		c.Out.Int(d.count)
		return true
	}
	if f.consumer == nil {
		g.pending.each(f.from, list)
	} else if cons := g.consumer(f.consumer); cons != nil {
		cons.pending.each(f.from, func(id ID, _ *struct{}) bool { return list(id, g.pending.get(id)) })
	}
	c.Out.ArrayAt(start, int(n))
}

// writeSummary writes the number of pending entries, the smallest and greatest pending ID, and the count for each
// consumer.
func writeSummary(w *reply.Writer, g *group) {
	w.Array(4)
	w.Int(int64(g.pending.n))
	if g.pending.n == 0 {
		w.Null()
		w.Null()
		w.NullArray()
		return
	}
	writeID(w, g.pending.blocks[0][0].id)
	writeID(w, g.pending.last())
	n, start := 0, len(w.Buf)
	for _, cons := range g.consumers {
		if cons.pending.n > 0 {
			n++
			w.Array(2)
			w.BulkString(cons.name)
			w.BulkInt(int64(cons.pending.n))
		}
	}
	w.ArrayAt(start, n)
}
