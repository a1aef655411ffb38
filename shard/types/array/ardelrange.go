package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var ardelrangeSpec = command.Spec{
	Name:       "ardelrange",
	Number:     692,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Removes the elements of an array in the given ranges of indexes",
	Complexity: "O(R+N), where R is the number of ranges and N is the number of elements removed",
	Arity:      -4,
	Flags:      command.Write,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "range", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "start", Type: command.ArgInteger},
			{Name: "end", Type: command.ArgInteger},
		}},
	},
}

// writeCost converts changed elements to the unit of ExceedsBudget. It is high because each change is logged.
const writeCost = 4

func ardelrange(c *engine.Ctx) {
	if len(c.Args)%2 != 0 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	bounds, ok := appendIndexArgs(make([]uint64, 0, smallIndexCount), c, 1)
	if !ok {
		return
	}
	a, ok := find(c)
	if !ok {
		return
	}
	total, affected := a.elements.Count(), 0
	for i := 0; i < len(bounds); i += 2 {
		n := a.elements.CountRange(span{bounds[i], bounds[i+1]}.bounds())
		if n == total { // Removing the key is cheaper than removing its elements.
			finishDeletion(c, "ardelrange", total, true)
			return
		}
		affected = min(affected+n, total)
	}
	if c.ExceedsBudget(affected * writeCost) {
		return
	}
	deleted := 0
	for i := 0; i < len(bounds); i += 2 {
		deleted += a.delete(span{bounds[i], bounds[i+1]}.bounds())
	}
	finishDeletion(c, "ardelrange", deleted, deleted == total)
}
