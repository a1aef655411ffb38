package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/scan"
)

var sscanSpec = command.Spec{
	Name:       "sscan",
	Number:     209,
	Group:      command.GroupSet,
	Since:      "2.8.0",
	Summary:    "Iterates incrementally over the members of a set",
	Complexity: "O(1) per call and O(N) for a full iteration, where N is the number of members",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatSet,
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

func sscan(c *engine.Ctx) {
	cursor, ok := scan.ParseCursor(c.Args[2])
	if !ok {
		c.Out.Error(reply.ErrInvalidCursor)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	if !s.Exists() {
		scan.WriteHeader(c, 0, 0)
		return
	}
	opts, ok := scan.Parse(c, 3)
	if !ok {
		return
	}
	if s.dict == nil {
		scan.WriteOnlyPage(c, func() int { return s.writeMatching(c, &opts) })
		return
	}
	if opts.ExceedsBudget(c, s.dict.Table()) {
		return
	}
	next, found := opts.ScanTable(c, s.dict.Table(), cursor)
	scan.WriteHeader(c, next, len(found))
	for _, r := range found {
		c.Out.Bulk(c.KS.Arena.Key(r))
	}
}

// writeMatching writes the matching members of an intset or a listpack, and returns their number.
func (s *Set) writeMatching(c *engine.Ctx, opts *scan.Options) (n int) {
	s.Each(func(member []byte) bool {
		if opts.Matches(member) {
			c.Out.Bulk(member)
			n++
		}
		return true
	})
	return n
}
