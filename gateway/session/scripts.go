package session

import (
	"strings"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// A script that this node lacks may have been loaded or evaluated on another node. Before it runs EVALSHA, or an EXEC
// that contains one, the session therefore queries the other nodes for missing scripts. A running saga cannot do this,
// because it holds locks on its keys.

// scriptBodyName is the name of the internal command that requests a script from a peer.
const scriptBodyName = "~scriptbody"

// The internal command ~scriptbody <sha1> replies with the body of a script, or with null.
var scriptBodySpec = command.Spec{
	Name: scriptBodyName, Number: 297, Group: command.GroupScripting, Arity: 2,
	Flags: command.Internal, Route: command.RouteLocal,
}

func scriptBodyForPeer(srv *Server, args [][]byte, w *reply.Writer) {
	if len(args) == 2 {
		if body, _, ok := srv.Scripts.Script(args[1]); ok {
			w.BulkString(body)
			return
		}
	}
	w.Null()
}

// fetchScripts queries the other nodes for scripts that the command needs and this node lacks. It returns true if the
// command is waiting for them and will be dispatched again. queue holds the queued commands if the command is EXEC.
func (s *Session) fetchScripts(cmd *command.Info, args [][]byte, queue []saga.Queued) bool {
	// If commands are in flight, canPipeline has already verified that this node has the script.
	if s.current.scriptsFetched || queue == nil && cmd.Flags&command.BySHA == 0 || s.Replies.Len() > 0 {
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
	s.Server.fetchScripts(missing, func() { s.poster.PostIfOpen(func() { s.redispatch(cmd, owned) }) })
	return true
}

// HasScript reports whether this node has a script, either in its cache or in the catalog. A script that is only in the
// catalog is added to the cache.
func (srv *Server) HasScript(sha []byte) bool {
	if _, _, ok := srv.Scripts.Script(sha); ok {
		return true
	}
	store := srv.Membership.Cluster()
	if store == nil || len(sha) != script.SHALength {
		return false
	}
	generation := srv.Scripts.Generation()
	body, ok := store.Script(strings.ToLower(string(sha)))
	return ok && srv.Scripts.AddFromPeer([]byte(body), generation, true)
}

// HasScriptFor reports whether this node has the script needed by a call from a peer. It returns true for calls that
// need none. A missing script is fetched in the background for the next call.
func (srv *Server) HasScriptFor(cmd *command.Info, args [][]byte) bool {
	if cmd.Flags&command.BySHA == 0 || srv.HasScript(args[1]) {
		return true
	}
	if len(args[1]) == script.SHALength {
		srv.fetchScripts(map[string]bool{string(args[1]): true}, func() {})
	}
	return false
}

// fetchScripts queries the other nodes for scripts, and calls done once every script has been found or all nodes have
// responded. The scripts are not cached if the cache has been flushed in the meantime.
func (srv *Server) fetchScripts(shas map[string]bool, done func()) {
	var remaining atomic.Int64
	remaining.Store(int64(len(shas)))
	generation, cmd := srv.Scripts.Generation(), srv.Table.Find(scriptBodyName)
	found := func(v reply.Value) bool { return v.Kind == '$' && !v.Null() }
	for sha := range shas {
		srv.Query(srv.Peers(), cmd, [][]byte{nil, []byte(sha)}, found, func(replies peer.Replies) {
			for i := range replies {
				if replies[i].Reply == nil {
					continue
				}
				if v, _ := reply.Parse(replies[i].Reply); found(v) {
					srv.Scripts.AddFromPeer(v.Bulk, generation, false)
					break
				}
			}
			if remaining.Add(-1) == 0 {
				done()
			}
		})
	}
}

// redispatch runs a command that was waiting for its scripts.
func (s *Session) redispatch(cmd *command.Info, args [][]byte) {
	w := &s.Conn.W
	s.Conn.Resume()
	start, errs := len(w.Buf), w.Errs
	s.Replies.ProtectOutput()
	s.current.scriptsFetched = true
	s.dispatch(cmd, args)
	s.current.scriptsFetched = false
	if s.Replies.Len() > 0 {
		s.Replies.PauseUntilDrained() // as at the end of Data
	}
	if w.Errs > errs {
		s.stats.CountErrors(cmd, w.Buf[start:], w.Errs-errs)
	}
	s.Replies.CountOutput(max(0, len(w.Buf)-start))
	s.router.UnlockShard()
	if !s.Conn.Paused() {
		s.Replies.ApplyMode()
	}
	s.endIteration()
}
