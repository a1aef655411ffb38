package hash

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
)

var hgetallSpec = command.Spec{
	Name:       "hgetall",
	Number:     103,
	Group:      command.GroupHash,
	Since:      "2.0.0",
	Summary:    "Returns all fields of a hash with their values",
	Complexity: "O(N), where N is the number of fields in the hash",
	Arity:      2,
	Flags:      command.ReadOnly,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var hkeysSpec = command.Spec{
	Name:       "hkeys",
	Number:     106,
	Group:      command.GroupHash,
	Since:      "2.0.0",
	Summary:    "Returns the field names of a hash",
	Complexity: "O(N), where N is the number of fields in the hash",
	Arity:      2,
	Flags:      command.ReadOnly,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

var hvalsSpec = command.Spec{
	Name:       "hvals",
	Number:     115,
	Group:      command.GroupHash,
	Since:      "2.0.0",
	Summary:    "Returns the values of all fields of a hash",
	Complexity: "O(N), where N is the number of fields in the hash",
	Arity:      2,
	Flags:      command.ReadOnly,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output_order"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func hgetall(c *engine.Ctx) { writeFields(c, true, true) }

func hkeys(c *engine.Ctx) { writeFields(c, true, false) }

func hvals(c *engine.Ctx) { writeFields(c, false, true) }

// writeFields replies with the fields, their values, or both.
func writeFields(c *engine.Ctx, withFields, withValues bool) {
	h, ok := find(c)
	if !ok || c.ExceedsBudget(h.Len()) {
		return
	}
	if c.Slice.IsFirst() {
		if withFields && withValues {
			c.Out.Map(h.Len())
		} else {
			c.Out.Array(h.Len())
		}
	}
	writePair := func(field, value Value) bool {
		if withFields {
			write(c, field)
		}
		if withValues {
			write(c, value)
		}
		return true
	}
	if c.Slice != nil && h.dict != nil {
		h.eachInChunk(c.Slice, writePair)
		return
	}
	h.Each(writePair)
}

// eachInChunk calls f with the fields in one chunk of a large hash. It ignores the result of f, and sets chunk.Next if
// more fields follow.
func (h *Hash) eachInChunk(chunk *engine.Slice, f func(field, value Value) bool) {
	next, done := h.dict.Table().Scan(h.ks.Arena, h.ks.Hasher(), chunk.From, chunk.MaxElements, func(r data.Ref) {
		if !h.hides(r) {
			f(h.record(r))
		}
	})
	if !done {
		chunk.Next = next
	}
}
