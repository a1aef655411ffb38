//go:build testhooks

package server

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/str"
)

// simulateNextVersion makes the node behave like a later version, for tests of rolling upgrades. It adds one command
// for each route. These commands use the highest command numbers, which are never assigned to real commands.
func (h *TestHooks) simulateNextVersion() {
	h.Commands = append(h.Commands, session.Command{Spec: &nextNodesSpec, Run: nextNodes, ForPeer: nextNodesForPeer})
	h.Programs = append(h.Programs,
		saga.Command{Spec: &nextMsetSpec, Run: nextMset},
		saga.Command{Spec: &nextCountSpec, Run: nextCount})
	h.ShardCommands = append(h.ShardCommands,
		engine.Command{Spec: &nextSetSpec, Run: nextSet},
		engine.Command{Spec: &nextStepSpec, Run: func(c *engine.Ctx) { c.Out.Int(1) }})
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
	nextMsetSpec = command.Spec{
		Name: "nextmset", Number: command.MaxNumber - 2, Group: command.GroupString, Arity: -3, Flags: command.Write,
		Keys: []command.KeySpec{
			{Access: command.OW | command.Update, Begin: command.Begin{Index: 1},
				Find: command.Find{Last: -1, Step: 2}},
		},
		Route: command.RouteSaga,
	}
	nextCountSpec = command.Spec{
		Name: "nextcount", Number: command.MaxNumber - 3, Group: command.GroupServer, Arity: 1, Flags: command.Write,
		Route: command.RouteBroadcast,
	}
	nextNodesSpec = command.Spec{
		Name: "nextnodes", Number: command.MaxNumber - 4, Group: command.GroupServer, Arity: 1,
		Route: command.RouteLocal,
	}
)

func nextSet(c *engine.Ctx) {
	str.Put(c, c.Find(), c.Args[2], 0)
	c.Out.OK()
}

// nextMset sets the keys one at a time.
func nextMset(t *saga.Tx) {
	for i := 1; i+1 < len(t.Args); i += 2 {
		t.DoOne(t.Find("nextset"), t.Args[0], t.Args[i], t.Args[i+1])
	}
	t.Out.OK()
}

// nextCount runs a step on every shard and replies with the number of shards.
func nextCount(t *saga.Tx) {
	steps := t.Steps(t.Shards())
	for i := range steps {
		steps[i] = saga.Step{Cmd: t.Find("~nextcount"), Args: [][]byte{nil}, Shard: i}
	}
	t.Do(steps)
	t.Out.Int(int64(len(steps)))
}

// nextNodes queries every node and replies with the number of nodes.
func nextNodes(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) { r.Out.Int(1 + replies.Sum()) })
}

func nextNodesForPeer(_ *session.Server, _ [][]byte, w *reply.Writer) { w.Int(1) }
