package zset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/scan"
)

var zscanSpec = command.Spec{
	Name:       "zscan",
	Number:     262,
	Group:      command.GroupSortedSet,
	Since:      "2.8.0",
	Summary:    "Iterates incrementally over the members of a sorted set",
	Complexity: "O(1) per call and O(N) for a full iteration, where N is the number of members",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "cursor", Type: command.ArgInteger},
		{Name: "pattern", Type: command.ArgPattern, Token: "MATCH", Optional: true},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	},
}

func zscan(c *engine.Ctx) {
	cursor, ok := scan.ParseCursor(c.Args[2])
	if !ok {
		c.Out.Error(reply.ErrInvalidCursor)
		return
	}
	z, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 {
		scan.WriteHeader(c, 0, 0)
		return
	}
	o, ok := scan.Parse(c, 3)
	switch {
	case !ok:
	case z.large != nil:
		scanLarge(c, &o, z.large, cursor)
	default:
		scanPack(c, &o, z.pack)
	}
}

func valuesPerMember(o *scan.Options) int {
	if o.NamesOnly {
		return 1
	}
	return 2
}

func scanPack(c *engine.Ctx, o *scan.Options, p listpack.Pack) {
	var scratch [num.MaxIntLen]byte
	matching := 0
	for off := p.First(); off != listpack.None; off = packNext(p, off) {
		if o.Matches(textOf(p.Get(off), &scratch)) {
			matching++
		}
	}
	scan.WriteHeader(c, 0, matching*valuesPerMember(o))
	for off := p.First(); off != listpack.None; off = packNext(p, off) {
		if member := textOf(p.Get(off), &scratch); o.Matches(member) {
			c.Out.Bulk(member)
			if !o.NamesOnly {
				c.Out.Bulk(textOf(p.Get(p.Next(off)), &scratch))
			}
		}
	}
}

// scanLarge replies with one page of a large sorted set. As in Redis, the scores have 17 digits, and are bulk
// strings in both RESP2 and RESP3.
func scanLarge(c *engine.Ctx, o *scan.Options, l *large, cursor uint64) {
	if o.ExceedsBudget(c, &l.members) {
		return
	}
	next, found := o.ScanTable(c, &l.members, cursor)
	scan.WriteHeader(c, next, len(found)*valuesPerMember(o))
	var scratch [num.MaxDoubleLen]byte
	for _, r := range found {
		c.Out.Bulk(l.arena.Key(r))
		if !o.NamesOnly {
			c.Out.Bulk(num.AppendFloat17(scratch[:0], l.score(r)))
		}
	}
}
