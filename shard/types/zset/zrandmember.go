package zset

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sample"
)

var zrandmemberSpec = command.Spec{
	Name:       "zrandmember",
	Number:     248,
	Group:      command.GroupSortedSet,
	Since:      "6.2.0",
	Summary:    "Returns random members of a sorted set",
	Complexity: "O(N), where N is the number of members returned",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "options", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "count", Type: command.ArgInteger},
			{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
		}},
	},
}

func zrandmember(c *engine.Ctx) {
	if len(c.Args) > 2 {
		zrandmemberCount(c)
		return
	}
	z, r, ok := find(c)
	switch {
	case !ok:
	case r == 0:
		c.Out.Null()
	default:
		writeRandom(c, &z, false)
	}
}

// writeRandom writes a uniformly chosen element.
func writeRandom(c *engine.Ctx, z *ZSet, withScores bool) {
	cur := z.At(c.Rand.Intn(z.Len()))
	writeElement(c, &cur, withScores)
}

func zrandmemberCount(c *engine.Ctx) {
	count, distinct, ok := sample.ParseCount(c, 2)
	if !ok {
		return
	}
	withScores := len(c.Args) == 4 && c.ArgIs(3, "WITHSCORES")
	if len(c.Args) > 3 && !withScores {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	if withScores && count > math.MaxInt64/2 {
		c.Out.Error(reply.ErrOutOfRange)
		return
	}
	z, r, ok := find(c)
	switch {
	case !ok:
	case r == 0 || count == 0:
		c.Out.Array(0)
	case !distinct:
		writeWithRepeats(c, &z, count, withScores)
	case sample.ExceedsBudget(c, count, z.Len()):
	case count >= int64(z.Len()): // like Redis, return the whole set in descending order
		writeWindow(c, &z, Window{0, z.Len()}, true, withScores)
	case sample.PreferDraws(int(count), z.Len()):
		writeDistinct(c, &z, int(count), withScores)
	default:
		writeHeader(c, int(count), withScores)
		chooser := sample.Choose(c.Rand, int(count), z.Len())
		for cur := z.At(0); cur.Valid(); cur.Next() {
			if chooser.Select() {
				writeElement(c, &cur, withScores)
			}
		}
	}
}

// writeWithRepeats writes count random elements, which may repeat.
func writeWithRepeats(c *engine.Ctx, z *ZSet, count int64, withScores bool) {
	draws, ok := sample.Start(c, count)
	if !ok {
		return
	}
	if c.Slice.IsFirst() {
		writeHeader(c, int(count), withScores)
	}
	for draws.Next() {
		writeRandom(c, z, withScores)
	}
}

// writeDistinct writes count distinct random elements. count should be small relative to the size of the set.
func writeDistinct(c *engine.Ctx, z *ZSet, count int, withScores bool) {
	writeHeader(c, count, withScores)
	drawn := make(map[int]struct{}, count)
	for len(drawn) < count {
		rank := c.Rand.Intn(z.Len())
		if _, seen := drawn[rank]; seen {
			continue
		}
		drawn[rank] = struct{}{}
		cur := z.At(rank)
		writeElement(c, &cur, withScores)
	}
}
