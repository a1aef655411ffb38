package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var xdelSpec = command.Spec{
	Name:       "xdel",
	Number:     335,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Removes entries from a stream by ID",
	Complexity: "O(log(N)) per ID, where N is the length of the stream",
	Arity:      -3,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Delete),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "id", Type: command.ArgString, Multiple: true},
	},
}

func xdel(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	if s == nil {
		c.Out.Int(0)
		return
	}
	ids, ok := parseIDArgs(c, 2)
	if !ok {
		return
	}
	removed, newState := int64(0), s.state
	for _, id := range ids {
		if _, exists := s.entries.get(id); !exists {
			continue
		}
		s.remove(id)
		if removed++; id.Compare(newState.deleted) > 0 {
			newState.deleted = id
		}
	}
	if s.setState(newState); removed > 0 {
		c.Changed(engine.NotifyStream, "xdel")
	}
	c.Out.Int(removed)
}
