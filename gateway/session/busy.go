package session

import (
	"log/slog"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// While a script on any node has run for longer than busy-reply-threshold, all nodes reject most commands, as a single
// Redis server would. Otherwise, clients waiting for the script's keys would get no reply until SCRIPT KILL.

const busyName = "~busy"

// The internal command ~busy <node> <kind> <serial> carries a saga.BusyReport.
var busySpec = command.Spec{
	Name: busyName, Number: 411, Group: command.GroupScripting, Arity: 4,
	Flags: command.Internal, Route: command.RouteLocal,
}

// reportBusy tells the other nodes whether this node is running a slow script. The channel is closed when they have
// responded or the query has timed out.
func (srv *Server) reportBusy() <-chan struct{} {
	cmd, topo, report := srv.Table.Find(busyName), srv.Topology.Load(), srv.ScriptTracker.NextReport()
	peers := slices.DeleteFunc(srv.Peers(), func(n topology.MemberNumber) bool {
		return topo.LacksCommand(n, cmd.Number)
	})
	args := [][]byte{nil}
	for _, n := range []int64{int64(topo.Self), int64(report.Kind), report.Serial} {
		args = append(args, strconv.AppendInt(nil, n, 10))
	}
	done := make(chan struct{})
	srv.Query(peers, cmd, args, nil, func(peer.Replies) { close(done) })
	return done
}

func busyForPeer(srv *Server, args [][]byte, w *reply.Writer) {
	if len(args) == 4 {
		if node, ok := num.ParseInt(args[1]); ok && node > 0 && node <= topology.MaxMembers {
			kind, _ := num.ParseInt(args[2])
			serial, _ := num.ParseInt(args[3])
			report := saga.BusyReport{Kind: saga.ScriptKind(kind), Serial: serial}
			srv.ScriptTracker.SetPeerBusy(topology.MemberNumber(node), report)
		}
	}
	w.OK()
}

// WatchScripts detects scripts that have run for longer than busy-reply-threshold. Most commands are rejected until
// those scripts end. It is called a few times per second. now is in Unix milliseconds.
func (srv *Server) WatchScripts(now int64) {
	for _, slow := range srv.ScriptTracker.Tick(now, srv.Admission.Limits().BusyMillis) {
		slog.Warn("slow script detected", "client", slow.Client, "elapsed_ms", slow.Millis,
			"stop_with", slow.Kind.KillCommand())
	}
	if srv.ScriptTracker.ReportDue() {
		srv.reportBusy()
	}
	if srv.ScriptTracker.Busy() {
		for _, h := range srv.Shards.All() {
			h.RejectWaiters() // fail the commands that are waiting for the script's keys
		}
	}
}
