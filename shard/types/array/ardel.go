package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var ardelSpec = command.Spec{
	Name:       "ardel",
	Number:     691,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Removes the elements of an array at the given indexes",
	Complexity: "O(N), where N is the number of indexes",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "index", Type: command.ArgInteger, Multiple: true},
	},
}

func ardel(c *engine.Ctx) {
	indexes, ok := appendIndexArgs(make([]uint64, 0, smallIndexCount), c, 1)
	if !ok {
		return
	}
	a, ok := find(c)
	if !ok {
		return
	}
	deleted := 0
	for _, index := range indexes {
		if _, exists := a.elements.Get(index); exists {
			deleted += a.delete(index, index)
		}
	}
	finishDeletion(c, "ardel", deleted, a.elements.Count() == 0)
}

// finishDeletion replies to a command that has removed elements, and removes the key if they were the last ones.
func finishDeletion(c *engine.Ctx, event string, deleted int, emptied bool) {
	if deleted > 0 {
		c.Changed(engine.NotifyArray, event)
		if emptied {
			c.DeleteEmpty()
		}
	}
	c.Out.Int(int64(deleted))
}
