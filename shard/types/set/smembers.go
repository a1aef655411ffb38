package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var smembersSpec = command.Spec{
	Name:       "smembers",
	Number:     200,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Returns all members of a set",
	Complexity: "O(N), where N is the size of the set",
	Arity:      2,
	Flags:      command.ReadOnly,
	ACL:        command.CatSet,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func smembers(c *engine.Ctx) {
	s, ok := find(c)
	if !ok || c.ExceedsBudget(s.Len()) {
		return
	}
	if c.Slice.IsFirst() {
		c.Out.Set(s.Len())
	}
	if c.Slice != nil {
		_, c.Slice.Next = s.WriteChunk(c.Out, c.Slice.From, c.Slice.MaxElements, maxChunkBytes)
		return
	}
	writeAll(c, &s)
}

// maxChunkBytes is the approximate size limit of one chunk of a reply.
const maxChunkBytes = 1 << 20

// writeAll writes every member to the reply.
func writeAll(c *engine.Ctx, s *Set) {
	s.Each(func(member []byte) bool {
		c.Out.Bulk(member)
		return true
	})
}
