//go:build nextversion

package shard

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/str"
)

// nextVersionCommands simulates a later version in tests of rolling upgrades. A build with the tag "nextversion" has
// one extra command for each route, here and in gateway/commands. They use the highest command numbers, which no real
// command gets.
var nextVersionCommands = []engine.Command{
	{Spec: &nextSetSpec, Run: nextSet},
	{Spec: &nextStepSpec, Run: func(c *engine.Ctx) { c.Out.Int(1) }},
}

var (
	nextSetSpec = command.Spec{
		Name: "nextset", Number: command.MaxNumber, Group: command.GroupString, Arity: 3, Flags: command.Write,
		Keys: command.Key1(command.OW | command.Update), Route: command.RouteSingle,
	}
	nextStepSpec = command.Spec{
		Name: "~nextcount", Number: command.MaxNumber - 1, Group: command.GroupServer, Arity: 1,
		Flags: command.Internal, Route: command.RouteBroadcast,
	}
)

func nextSet(c *engine.Ctx) {
	str.Put(c, c.Find(), c.Args[2], 0)
	c.Out.OK()
}
