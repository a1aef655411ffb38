package hash

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/scan"
)

var hscanSpec = command.Spec{
	Name:       "hscan",
	Number:     111,
	Group:      command.GroupHash,
	Since:      "2.8.0",
	Summary:    "Iterates incrementally over the fields of a hash",
	Complexity: "O(1) per call and O(N) for a full iteration, where N is the number of fields",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "cursor", Type: command.ArgInteger},
		{Name: "pattern", Type: command.ArgPattern, Token: "MATCH", Optional: true},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "novalues", Type: command.ArgPureToken, Token: "NOVALUES", Optional: true},
	},
}

func hscan(c *engine.Ctx) {
	cursor, ok := scan.ParseCursor(c.Args[2])
	if !ok {
		c.Out.Error(reply.ErrInvalidCursor)
		return
	}
	h, ok := find(c)
	if !ok {
		return
	}
	if !h.Exists() {
		scan.WriteHeader(c, 0, 0)
		return
	}
	opts, ok := scan.Parse(c, 3)
	if !ok {
		return
	}
	if h.dict == nil {
		scan.WriteOnlyPage(c, func() int { return h.writeMatching(c, &opts) })
		return
	}
	if opts.ExceedsBudget(c, h.dict.Table()) {
		return
	}
	next, found := opts.ScanTable(c, h.dict.Table(), cursor)
	if h.hidden > 0 {
		found = slices.DeleteFunc(found, h.hides)
	}
	if opts.NamesOnly {
		scan.WriteHeader(c, next, len(found))
	} else {
		scan.WriteHeader(c, next, 2*len(found))
	}
	for _, r := range found {
		c.Out.Bulk(c.KS.Arena.Key(r))
		if !opts.NamesOnly {
			c.Out.Bulk(c.KS.Arena.Val(r))
		}
	}
}

// writeMatching writes the matching fields of a listpack-encoded hash, and returns the number of values written.
func (h *Hash) writeMatching(c *engine.Ctx, opts *scan.Options) (n int) {
	var scratch [num.MaxIntLen]byte
	h.Each(func(field, value Value) bool {
		switch name := text(field, &scratch); {
		case !opts.Matches(name):
		case opts.NamesOnly:
			c.Out.Bulk(name)
			n++
		default:
			c.Out.Bulk(name)
			write(c, value)
			n += 2
		}
		return true
	})
	return n
}
