package vectorset

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sample"
)

var vrandmemberSpec = command.Spec{
	Name:       "vrandmember",
	Number:     716,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Returns random elements of a vector set",
	Complexity: "O(N), where N is the number of elements returned",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module | command.Nondeterministic,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Optional: true},
	},
}

const errRandomCount reply.Error = "ERR COUNT value is not an integer"

func vrandmember(c *engine.Ctx) {
	if len(c.Args) == 2 {
		writeOneRandom(c)
		return
	}
	count, ok := num.ParseInt(c.Args[2])
	switch {
	case len(c.Args) > 3:
		c.Out.Error(errArity(c))
	case !ok:
		c.Out.Error(errRandomCount)
	case count == 0: // Redis does not look at the key.
		c.Out.Array(0)
	default:
		writeRandom(c, count)
	}
}

func writeOneRandom(c *engine.Ctx) {
	switch s, ok := find(c); {
	case !ok:
	case s == missing:
		c.Out.Null()
	default:
		c.Out.Bulk(s.Member(uint32(c.Rand.Intn(s.graph.Len()))))
	}
}

// writeRandom replies with up to count distinct elements or, if count is negative, with that many independent draws.
func writeRandom(c *engine.Ctx, count int64) {
	switch s, ok := find(c); {
	case !ok:
	case s == missing:
		c.Out.Array(0)
	case count < 0:
		s.writeDraws(c, -max(count, -math.MaxInt64))
	case count >= int64(s.graph.Len()):
		s.writeNames(c, 0, s.graph.Len())
	case !c.ExceedsBudget(int(count)):
		s.writeDistinct(c, int(count))
	}
}

func (s *Set) writeDraws(c *engine.Ctx, n int64) {
	draws, ok := sample.Start(c, n)
	if ok && c.Slice.IsFirst() {
		c.Out.Array(int(n))
	}
	for ok && draws.Next() {
		c.Out.Bulk(s.Member(uint32(c.Rand.Intn(s.graph.Len()))))
	}
}

// writeDistinct replies with the first n elements of a Fisher-Yates shuffle, of which it stores only the swaps.
func (s *Set) writeDistinct(c *engine.Ctx, n int) {
	swapped := make(map[int]int, n)
	at := func(i int) int {
		if id, ok := swapped[i]; ok {
			return id
		}
		return i
	}
	c.Out.Array(n)
	for i := 0; i < n && !c.Out.Exceeded(); i++ {
		j := i + c.Rand.Intn(s.graph.Len()-i)
		c.Out.Bulk(s.Member(uint32(at(j))))
		swapped[j] = at(i)
	}
}
