package stream

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var xackSpec = command.Spec{
	Name:       "xack",
	Number:     331,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Acknowledges pending entries of a consumer group",
	Complexity: "O(log(N)) per ID, where N is the number of pending entries",
	Arity:      -4,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "id", Type: command.ArgString, Multiple: true},
	},
}

func xack(c *engine.Ctx) {
	s, g, ok := findWithGroup(c, 2)
	if !ok {
		return
	}
	if g == nil {
		c.Out.Int(0)
		return
	}
	ids, ok := parseIDs(c, c.Args[3:])
	if !ok {
		return
	}
	acked := int64(0)
	for _, id := range ids {
		if g.pending.get(id) != nil {
			s.acknowledge(g, id)
			acked++
		}
	}
	c.CountChanges(acked)
	c.Out.Int(acked)
}
