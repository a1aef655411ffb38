package session

import (
	"log/slog"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// While a script on any node has run for longer than busy-reply-threshold, all nodes reject most commands, as a single
// Redis server would. Otherwise, clients waiting for the script's keys would get no reply until SCRIPT KILL.

const busyName = "~busy"

// The internal command ~busy <node> <kind> announces the saga.ScriptKind of the slow scripts that a node is running.
var busySpec = command.Spec{
	Name: busyName, Number: 411, Group: command.GroupScripting, Arity: 3,
	Flags: command.Internal, Route: command.RouteLocal,
}

func (srv *Server) broadcastBusy(busy saga.ScriptKind) {
	cmd, topo, arg := srv.Env.Find(busyName), srv.Env.Topology.Load(), strconv.Itoa(int(busy))
	peers := slices.DeleteFunc(srv.Peers(), func(n topology.MemberNumber) bool {
		return topo.LacksCommand(n, cmd.Number)
	})
	srv.Query(peers, cmd, [][]byte{nil, strconv.AppendInt(nil, int64(topo.Self), 10), []byte(arg)}, nil,
		func(PeerReplies) {})
}

func busyForPeer(srv *Server, args [][]byte, w *reply.Writer) {
	if len(args) == 3 {
		if node, ok := num.ParseInt(args[1]); ok && node > 0 && node <= topology.MaxMembers {
			kind, _ := num.ParseInt(args[2])
			srv.Env.ScriptTracker.SetPeerBusy(topology.MemberNumber(node), saga.ScriptKind(kind))
		}
	}
	w.OK()
}

// WatchScripts detects scripts that have run for longer than busy-reply-threshold. Most commands are rejected until
// those scripts end. It is called a few times per second. now is in Unix milliseconds.
func (srv *Server) WatchScripts(now int64) {
	for _, slow := range srv.Env.ScriptTracker.Tick(now, srv.Admission.Limits().BusyMillis) {
		slog.Warn("slow script detected", "client", slow.Client, "elapsed_ms", slow.Millis,
			"stop_with", slow.Kind.KillCommand())
	}
	if busy, changed := srv.Env.ScriptTracker.NextAnnouncement(); changed {
		srv.broadcastBusy(busy)
	}
	if srv.Env.ScriptTracker.Busy() {
		for _, h := range srv.Env.Shards {
			h.RejectWaiters() // fail the commands that are waiting for the script's keys
		}
	}
}
