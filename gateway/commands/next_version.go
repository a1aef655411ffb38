//go:build nextversion

package commands

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// These commands exist only in builds with the tag "nextversion", which simulate a later version.
var (
	nextVersionCommands = []session.Command{{Spec: &nextNodesSpec, Run: nextNodes, ForPeer: nextNodesForPeer}}
	nextVersionPrograms = []saga.Command{{Spec: &nextMsetSpec, Run: nextMset}, {Spec: &nextCountSpec, Run: nextCount}}
)

var (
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
	r.QueryPeers(s, func(r *session.LocalCall, replies session.PeerReplies) { r.Out.Int(1 + replies.Sum()) })
}

func nextNodesForPeer(_ *session.Server, _ [][]byte, w *reply.Writer) { w.Int(1) }
