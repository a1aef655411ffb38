package conn

import (
	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// killer is SCRIPT KILL or FUNCTION KILL.
type killer struct{ kind saga.ScriptKind }

var scriptKill, functionKill = killer{saga.EvalScript}, killer{saga.FunctionScript}

// run ends the slow scripts of all nodes, or if none is slow, the one that
// runs for the longest.
func (k killer) run(s *session.Session, r *session.LocalCall) {
	others := s.Server.Others()
	if len(others) == 0 || r.Tx != nil {
		k.alone(s, r)
		return
	}
	r.AskNodes(s, others, [][]byte{killSlow}, func(r *session.LocalCall, a session.Answers) {
		mine := s.Server.Env.ScriptTracker.KillSlow(k.kind)
		running, slow, ended, oldest, at := mine.Running, mine.Slow, mine.Killed, mine.Oldest, directory.MemberNumber(0)
		for _, t := range a {
			there := readKilling(t.Reply)
			running, slow, ended = running+there.running, slow+there.slow, ended+there.killed
			if there.running > 0 && (oldest == 0 || there.oldest < oldest) {
				oldest, at = there.oldest, t.From
			}
		}
		switch {
		case running > 0 && slow == 0 && at == 0:
			k.alone(s, r)
		case running > 0 && slow == 0:
			r.AskNodes(s, []directory.MemberNumber{at}, [][]byte{killOldest}, func(r *session.LocalCall, a session.Answers) {
				if silent := s.Server.Silent(a); silent != "" {
					r.Out.Error(errSilent(silent, "its script may still be running"))
					return
				}
				there := readKilling(a[0].Reply)
				k.answer(s, r, there.running, there.killed)
			})
		case running == 0 && s.Server.Silent(a) != "":
			r.Out.Error(errSilent(s.Server.Silent(a), "whether it runs scripts is not known"))
		default:
			k.answer(s, r, running, ended)
		}
	})
}

// alone ends scripts of this node.
func (k killer) alone(s *session.Session, r *session.LocalCall) {
	running, killed := s.Server.Env.ScriptTracker.Kill(k.kind)
	k.answer(s, r, running, killed)
}

func (k killer) answer(s *session.Session, r *session.LocalCall, running, killed int) {
	switch busy := s.Server.Env.ScriptTracker.BusyWith(); {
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

// What another node is asked to kill, and its answer.
var killSlow, killOldest = []byte("slow"), []byte("oldest")

type killing struct {
	running, slow, killed int
	oldest                int64
}

func readKilling(b []byte) (k killing) {
	if b == nil {
		return k
	}
	var n []int64
	reply.Elements(b, func(v reply.Value) { n = append(n, v.Int) })
	return killing{int(n[0]), int(n[1]), int(n[2]), n[3]}
}

func (k killer) here(srv *session.Server, args [][]byte, w *reply.Writer) {
	var found killing
	if len(args) == 1 && sameWord(args[0], string(killOldest)) {
		found.running, found.killed = srv.Env.ScriptTracker.Kill(k.kind)
	} else {
		mine := srv.Env.ScriptTracker.KillSlow(k.kind)
		found = killing{mine.Running, mine.Slow, mine.Killed, mine.Oldest}
	}
	w.Array(4)
	for _, n := range []int64{int64(found.running), int64(found.slow), int64(found.killed), found.oldest} {
		w.Int(n)
	}
}
