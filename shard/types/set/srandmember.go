package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sample"
)

var srandmemberSpec = command.Spec{
	Name:       "srandmember",
	Number:     207,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Returns random members of a set without removing them",
	Complexity: "O(1) without a count; otherwise O(N), where N is the absolute value of the count",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatSet,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Since: "2.6.0", Optional: true},
	},
	History: []command.Change{
		{Since: "2.6.0", Description: "Adds the `count` argument."},
	},
}

func srandmember(c *engine.Ctx) {
	if len(c.Args) > 2 {
		srandmemberCount(c)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	if !s.Exists() {
		c.Out.Null()
		return
	}
	c.Out.Bulk(s.Random(c.Rand))
}

func srandmemberCount(c *engine.Ctx) {
	if len(c.Args) > 3 {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	n, distinct, ok := sample.ParseCount(c, 2)
	if !ok {
		return
	}
	s, ok := find(c)
	switch {
	case !ok:
	case !s.Exists() || n == 0:
		c.Out.Array(0)
	case !distinct:
		s.writeWithRepeats(c, n)
	case sample.ExceedsBudget(c, n, s.Len()):
	case n >= int64(s.Len()):
		c.Out.Array(s.Len())
		writeAll(c, &s)
	default:
		s.writeDistinct(c, int(n))
	}
}

// writeWithRepeats writes n random members, which may repeat.
func (s *Set) writeWithRepeats(c *engine.Ctx, n int64) {
	draws, ok := sample.Start(c, n)
	if !ok {
		return
	}
	if c.Slice.IsFirst() {
		c.Out.Array(int(n))
	}
	for draws.Next() {
		c.Out.Bulk(s.Random(c.Rand))
	}
}

// writeDistinct writes n distinct random members. n must be less than the size of the set.
func (s *Set) writeDistinct(c *engine.Ctx, n int) {
	c.Out.Array(n)
	if s.dict != nil && sample.PreferDraws(n, s.Len()) {
		next := c.Rand.Uint64
		drawn := make(map[data.Ref]bool, n) // never iterated, so the result stays deterministic
		for len(drawn) < n {
			if r := s.dict.Table().Random(next); !drawn[r] {
				drawn[r] = true
				c.Out.Bulk(c.KS.Arena.Key(r))
			}
		}
		return
	}
	chooser := sample.Choose(c.Rand, n, s.Len())
	s.Each(func(member []byte) bool {
		if chooser.Select() {
			c.Out.Bulk(member)
		}
		return true
	})
}
