package scripting

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// scriptKiller implements SCRIPT KILL and FUNCTION KILL.
type scriptKiller struct{ kind saga.ScriptKind }

var scriptKill, functionKill = scriptKiller{saga.EvalScript}, scriptKiller{saga.FunctionScript}

// run kills the slow scripts on all nodes or, if no script is slow, the longest-running one.
func (k scriptKiller) run(s *session.Session, r *session.LocalCall) {
	peers := s.Server.Peers()
	if len(peers) == 0 || r.Tx != nil {
		k.killLocal(s, r)
		return
	}
	r.QueryNodes(s, peers, [][]byte{killSlow}, func(r *session.LocalCall, replies peer.Replies) {
		local := s.Server.ScriptTracker.KillSlow(k.kind)
		// oldest is the start time of the longest-running script. oldestNode is 0 while that script is on this node.
		running, slow, killed, oldest, oldestNode :=
			local.Running, local.Slow, local.Killed, local.Oldest, topology.MemberNumber(0)
		for _, peerReply := range replies {
			remote := parseKillResult(peerReply.Reply)
			running, slow, killed = running+remote.running, slow+remote.slow, killed+remote.killed
			if remote.running > 0 && (oldest == 0 || remote.oldest < oldest) {
				oldest, oldestNode = remote.oldest, peerReply.From
			}
		}
		switch {
		case running > 0 && slow == 0 && oldestNode == 0:
			k.killLocal(s, r)
		case running > 0 && slow == 0:
			r.QueryNodes(s, []topology.MemberNumber{oldestNode}, [][]byte{killOldest},
				func(r *session.LocalCall, replies peer.Replies) {
					if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
						r.Out.Error(handler.ErrUnresponsive(unresponsive, "its script may still be running"))
						return
					}
					remote := parseKillResult(replies[0].Reply)
					k.writeReply(s, r, remote.running, remote.killed)
				})
		case running == 0 && s.Server.Unresponsive(replies) != "":
			r.Out.Error(handler.ErrUnresponsive(s.Server.Unresponsive(replies), "it may be running a script"))
		default:
			k.writeReply(s, r, running, killed)
		}
	})
}

// killLocal kills scripts on this node only and writes the reply.
func (k scriptKiller) killLocal(s *session.Session, r *session.LocalCall) {
	running, killed := s.Server.ScriptTracker.Kill(k.kind)
	k.writeReply(s, r, running, killed)
}

func (k scriptKiller) writeReply(s *session.Session, r *session.LocalCall, running, killed int) {
	switch busy := s.Server.ScriptTracker.BusyWith(); {
	case running == 0 && busy != saga.NoScript && busy != k.kind:
		r.Out.Error(busy.BusyError())
	case running == 0:
		r.Out.Error(errScriptNotBusy)
	case killed == 0:
		r.Out.Error(errScriptUnkillable)
	default:
		r.Out.OK()
	}
}

// killSlow and killOldest are the peer query arguments that select which scripts to kill.
var killSlow, killOldest = []byte("slow"), []byte("oldest")

// killResult is a peer's response to a kill query. It counts scripts, except for oldest, which is the start time of the
// longest-running one in Unix milliseconds.
type killResult struct {
	running, slow, killed int
	oldest                int64
}

func parseKillResult(b []byte) (k killResult) {
	if b == nil {
		return k
	}
	var n []int64
	reply.Elements(b, func(v reply.Value) { n = append(n, v.Int) })
	return killResult{int(n[0]), int(n[1]), int(n[2]), n[3]}
}

func (k scriptKiller) forPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	var result killResult
	if len(args) == 1 && handler.EqualFold(args[0], string(killOldest)) {
		result.running, result.killed = srv.ScriptTracker.Kill(k.kind)
	} else {
		local := srv.ScriptTracker.KillSlow(k.kind)
		result = killResult{local.Running, local.Slow, local.Killed, local.Oldest}
	}
	w.Array(4)
	for _, n := range []int64{int64(result.running), int64(result.slow), int64(result.killed), result.oldest} {
		w.Int(n)
	}
}
