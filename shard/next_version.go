//go:build nextversion

package shard

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/str"
)

// nextVersionCommands simulates a later version in rolling-upgrade tests. A build with the "nextversion" tag has one
// extra command per route, declared here and in gateway/commands. These commands use the highest command numbers, which
// are never assigned to real commands.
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
