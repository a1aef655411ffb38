package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vrangeSpec = command.Spec{
	Name:       "vrange",
	Number:     717,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.4.0",
	Summary:    "Returns the elements of a vector set whose names are in a lexicographical range",
	Complexity: "O(log(N)+M), where N is the number of elements and M is the number returned",
	Arity:      -4,
	Flags:      command.ReadOnly | command.Module,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgString},
		{Name: "end", Type: command.ArgString},
		{Name: "count", Type: command.ArgInteger, Optional: true},
	},
}

const (
	errRangeCount reply.Error = "ERR invalid COUNT value"
	errRangeStart reply.Error = "ERR invalid start range format"
	errRangeEnd   reply.Error = "ERR invalid end range format"
	errRangeOrder reply.Error = "ERR '-' can only be used as first argument, '+' only as second"
)

func vrange(c *engine.Ctx) {
	count, err := parseRange(c)
	if err != "" {
		c.Out.Error(err)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	start, end, first, last := c.Args[2], c.Args[3], 0, s.graph.Len()
	if start[0] != '-' {
		first = s.sorted.RankMember(start[1:], start[0] == '(')
	}
	if end[0] != '+' {
		last = s.sorted.RankMember(end[1:], end[0] == '[')
	}
	n := max(last-first, 0)
	if count >= 0 {
		n = int(min(int64(n), count))
	}
	s.writeNames(c, first, n)
}

// parseRange validates the arguments and returns the count, which is negative if there is no limit.
func parseRange(c *engine.Ctx) (count int64, err reply.Error) {
	count, ok := int64(-1), true
	if len(c.Args) == 5 {
		count, ok = num.ParseInt(c.Args[4])
	}
	switch start, end := c.Args[2], c.Args[3]; {
	case len(c.Args) > 5:
		return 0, errArity(c)
	case !ok:
		return 0, errRangeCount
	case !isBound(start):
		return 0, errRangeStart
	case !isBound(end):
		return 0, errRangeEnd
	case start[0] == '+' || end[0] == '-':
		return 0, errRangeOrder
	}
	return count, ""
}

func isBound(arg []byte) bool {
	return string(arg) == "-" || string(arg) == "+" || len(arg) > 1 && (arg[0] == '[' || arg[0] == '(')
}

// writeNames replies with n names in ascending order, starting at the given rank.
func (s *Set) writeNames(c *engine.Ctx, rank, n int) {
	if c.ExceedsBudget(n) {
		return
	}
	if c.Slice.IsFirst() {
		c.Out.Array(n)
	}
	skipped, n := c.Slice.Window(n)
	var batch [namesPerBatch][]byte
	for it := s.sorted.At(rank + skipped); n > 0 && !c.Out.Exceeded(); n -= namesPerBatch {
		names := batch[:min(n, namesPerBatch)]
		for i := range names {
			names[i] = s.Member(it.Ref())
			it.Next()
		}
		for _, name := range names {
			data.PrefetchSlice(name)
		}
		for _, name := range names {
			c.Out.Bulk(name)
		}
	}
}

// namesPerBatch is the number of names that are located before any is copied, so that their cache misses overlap.
const namesPerBatch = 16
