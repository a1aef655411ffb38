package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// A transaction holds locks on its keys, so its commands must not wait for other nodes. Commands that involve the
// clients, scripts or counters of the whole cluster (those with a ForPeer handler) are therefore postponed. They run in
// order immediately after the other commands, whose replies do not depend on them, and before the client receives the
// reply to EXEC.

// postponed is a postponed command and its index in the transaction.
type postponed struct {
	index int
	call  LocalCall
}

// isClusterWide reports whether a command involves all nodes.
func (srv *Server) isClusterWide(cmd *command.Info, args [][]byte) bool {
	c := &srv.commands[cmd.ID]
	return c.ForPeer != nil && (c.ClusterWide == nil || c.ClusterWide(args))
}

// postpone returns the commands of a transaction that involve all nodes and must run after it.
func (t *transaction) postpone(queue []saga.Queued) (postponedCmds []postponed) {
	s := t.s
	for i := range queue {
		if q := &queue[i]; q.Cmd.Route == command.RouteLocal && s.Server.isClusterWide(q.Cmd, q.Args) {
			postponedCmds = append(postponedCmds,
				postponed{i, LocalCall{Cmd: q.Cmd, Args: argbuf.Clone(q.Args), DB: &s.DB}})
		}
	}
	t.postponing = len(postponedCmds) > 0
	return postponedCmds
}

// splice runs the postponed commands and inserts their replies into exec, the reply to EXEC.
func (t *transaction) splice(exec []byte, postponedCmds []postponed) {
	t.postponing = false
	v, rest := reply.Parse(exec)
	if v.Kind != '*' || v.Null() {
		t.s.Conn.W.Raw(exec)
		return
	}
	head := append([]byte(nil), exec[:len(exec)-len(rest)]...)
	parts := make([][]byte, v.Len)
	for i := range parts {
		next := reply.SkipValue(rest)
		parts[i] = append([]byte(nil), rest[:len(rest)-len(next)]...)
		rest = next
	}
	t.runPostponed(postponedCmds, parts, func() {
		out := head
		for _, p := range parts {
			out = append(out, p...)
		}
		t.s.replyAndResume(&reply.Writer{Buf: out})
	})
}

// runPostponed runs the commands sequentially while the connection is paused, and then calls done. parts holds the
// elements of the reply to EXEC, in which each command's reply replaces its placeholder.
func (t *transaction) runPostponed(postponedCmds []postponed, parts [][]byte, done func()) {
	s := t.s
	s.Conn.Pause()
	for i := range postponedCmds {
		p := &postponedCmds[i]
		owned := p.call
		storeReply := func(out *reply.Writer) {
			parts[p.index] = out.Buf
			if out.Errs > 0 {
				s.stats.CountErrors(owned.Cmd, out.Buf, out.Errs)
			}
		}
		owned.Out = &reply.Writer{Proto: s.Conn.W.Proto}
		owned.done = func(out *reply.Writer) {
			storeReply(out)
			t.runPostponed(postponedCmds[i+1:], parts, done)
		}
		s.Server.commands[owned.Cmd.ID].Run(s, &owned)
		if owned.async {
			return
		}
		storeReply(owned.Out)
	}
	done()
}
