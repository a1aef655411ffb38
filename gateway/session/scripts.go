package session

import (
	"strings"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// A script that this node does not know may have been loaded or evaluated on another one. So before
// EVALSHA, or an EXEC with one, the session asks the other nodes for missing scripts. A running saga
// does not, as it has its keys locked.

// scriptBodyName is the command that asks a node for a script.
const scriptBodyName = "~scriptbody"

// ~scriptbody <sha1> replies with the text of a script, or null.
var scriptBodySpec = command.Spec{
	Name: scriptBodyName, Number: 297, Group: command.GroupScripting, Arity: 2,
	Flags: command.Internal, Route: command.RouteLocal,
}

func scriptBodyForPeer(srv *Server, args [][]byte, w *reply.Writer) {
	if len(args) == 2 {
		if body, _, ok := srv.Env.Scripts.Script(args[1]); ok {
			w.BulkString(body)
			return
		}
	}
	w.Null()
}

// fetchScripts asks other nodes for scripts that the command needs and this node does not know. It is
// true if the command waits for them, and will be run again. queue is EXEC's.
func (r *router) fetchScripts(cmd *command.Info, args [][]byte, queue []saga.Queued) bool {
	s := r.s
	if r.scriptsFetched || queue == nil && cmd.Flags&command.BySHA == 0 || s.Replies.len() > 0 { // behind others it was known a moment ago
		return false
	}
	var missing map[string]bool
	check := func(cmd *command.Info, args [][]byte) {
		if cmd.Flags&command.BySHA == 0 || s.Server.HasScript(args[1]) || len(args[1]) != script.SHALength {
			return
		}
		if missing == nil {
			missing = map[string]bool{}
		}
		missing[string(args[1])] = true
	}
	check(cmd, args)
	for i := range queue {
		check(queue[i].Cmd, queue[i].Args)
	}
	if len(missing) == 0 || len(s.Server.Peers()) == 0 {
		return false
	}
	s.Conn.Pause()
	owned := argbuf.Clone(args)
	s.Server.fetchScripts(missing, func() { s.poster.postIfOpen(func() { r.redispatch(cmd, owned) }) })
	return true
}

// KnowsScript tells whether this node has a script, in its cache or in the catalog.
func (srv *Server) HasScript(sha []byte) bool {
	if _, _, ok := srv.Env.Scripts.Script(sha); ok {
		return true
	}
	lib, ok := srv.Cluster.(ScriptStore)
	if !ok || len(sha) != script.SHALength {
		return false
	}
	generation := srv.Env.Scripts.Generation()
	body, ok := lib.Script(strings.ToLower(string(sha)))
	return ok && srv.Env.Scripts.AddFromPeer([]byte(body), generation, true)
}

// KnowsCall tells whether this node has the script of a call that another node has sent, if it is a
// call of one. A missing script is fetched for the next call.
func (srv *Server) HasScriptFor(cmd *command.Info, args [][]byte) bool {
	if cmd.Flags&command.BySHA == 0 || srv.HasScript(args[1]) {
		return true
	}
	if len(args[1]) == script.SHALength {
		srv.fetchScripts(map[string]bool{string(args[1]): true}, func() {})
	}
	return false
}

// fetchScripts asks the other nodes for scripts, and calls done when all have been found or all nodes
// have answered. Scripts that were flushed meanwhile are not kept.
func (srv *Server) fetchScripts(shas map[string]bool, done func()) {
	var left atomic.Int64
	left.Store(int64(len(shas)))
	generation, cmd := srv.Env.Scripts.Generation(), srv.Env.Find(scriptBodyName)
	found := func(v reply.Value) bool { return v.Kind == '$' && !v.Null() }
	for sha := range shas {
		srv.Query(srv.Peers(), cmd, [][]byte{nil, []byte(sha)}, found, func(a PeerReplies) {
			for i := range a {
				if a[i].Reply == nil {
					continue
				}
				if v, _ := reply.Parse(a[i].Reply); found(v) {
					srv.Env.Scripts.AddFromPeer(v.Bulk, generation, false)
					break
				}
			}
			if left.Add(-1) == 0 {
				done()
			}
		})
	}
}

// redo runs a command that has waited for its scripts.
func (r *router) redispatch(cmd *command.Info, args [][]byte) {
	s, w := r.s, &r.s.Conn.W
	s.Conn.Resume()
	start, errs := len(w.Buf), w.Errs
	s.Replies.start, r.scriptsFetched = start, true
	r.dispatch(cmd, args)
	r.scriptsFetched = false
	if w.Errs > errs {
		s.w.countErrors(cmd, w.Buf[start:], w.Errs-errs)
	}
	s.w.netOut += uint64(max(0, len(w.Buf)-start))
	r.unlockShard()
	if !s.Conn.Paused() {
		s.Replies.applyReplyMode()
	}
	s.endIteration()
}
