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
	ids, ok := parseIDs(c, c.Args[2:])
	if !ok {
		return
	}
	removed := int64(0)
	for _, id := range ids {
		if s.delete(id) {
			removed++
		}
	}
	if removed > 0 {
		c.Changed(engine.NotifyStream, "xdel")
	}
	c.Out.Int(removed)
}

// delete removes an entry and reports whether it existed. Unlike trimming, it updates the greatest deleted ID.
func (s *Stream) delete(id ID) bool {
	if _, exists := s.entries.get(id); !exists {
		return false
	}
	s.remove(id)
	if newState := s.state; id.Compare(newState.deleted) > 0 {
		newState.deleted = id
		s.setState(newState)
	}
	return true
}
