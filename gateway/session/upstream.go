package session

import (
	"context"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// LinkCopy returns a copy of the session's Link, or the zero value if it has none.
func (s *Session) LinkCopy() Link {
	if s.Link == nil {
		return Link{}
	}
	return *s.Link
}

const (
	errReadOnly    reply.Error = "READONLY You can't write against a read only replica."
	errMasterDown  reply.Error = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
	errStaleScript reply.Error = "ERR Can not execute the command on a stale replica"
	errImporting   reply.Error = "LOADING Redis is loading the dataset in memory"
	errDemoted     reply.Error = "UNBLOCKED force unblock from blocking operation, instance state changed (master -> " +
		"replica?)"
)

// writesForbidden reports whether the session must not write because the cluster is importing from an upstream server.
func (s *Session) writesForbidden() bool {
	l := s.input.settings
	return l.Upstream != nil && l.ReadOnly && !s.Link.Is(RoleUpstream)
}

// hidesExpired returns engine.Client.HidesExpired for the running command. A command that may write sees expired keys,
// because its reads and writes would otherwise disagree about which keys exist.
func (s *Session) hidesExpired() bool {
	l := s.input.settings
	return l.Upstream != nil && !s.Link.Is(RoleUpstream) && (l.ReadOnly || s.last != nil && s.last.CannotWrite())
}

// upstreamDown reports whether the session must not read because the upstream link is down and the data may be stale.
func (s *Session) upstreamDown() bool {
	l := s.input.settings
	return l.Upstream != nil && !l.ServeStale && !s.Link.Is(RoleUpstream) &&
		l.Upstream.EffectiveState(s.Server.Topology.Load()) != admission.UpstreamUp
}

// checkImport returns an error if the session must not run the command during an import, and "" otherwise.
func (s *Session) checkImport(info *command.Info, args [][]byte) reply.Error {
	l := s.input.settings
	if l.Upstream == nil || s.Link.Is(RoleUpstream) {
		return ""
	}
	switch flags := s.Server.env.FlagsOf(info, args); {
	case l.ReadOnly && flags&command.Write != 0:
		return errReadOnly
	case s.upstreamDown() && flags&command.Stale == 0:
		return errMasterDown
	case l.Upstream.State == admission.UpstreamLoading &&
		(len(info.Keys) > 0 || info.Flags&command.ReadOnly != 0 && info.Flags&command.Loading == 0):
		return errImporting
	}
	return ""
}

// UnblockForImport unblocks all blocked clients with an error, because they would otherwise consume elements written by
// the upstream server.
func (srv *Server) UnblockForImport() {
	w := reply.Writer{}
	w.Error(errDemoted)
	for _, b := range srv.Clients.blocked() {
		if b.claim() {
			b.reply(w.Buf)
		}
	}
}

// UpstreamOpener returns the eventloop.Opener for the in-process connection that delivers the upstream server's
// commands.
func (srv *Server) UpstreamOpener(remote string) eventloop.Opener {
	return func(c *eventloop.Conn, w any) eventloop.Session {
		c.Remote = remote
		s := newSession(&Port{server: srv, Number: srv.Ports.Main.Number}, c, w.(*worker))
		s.User, s.Authed, s.NoEvict, s.Link = acl.Node, true, true, &Link{Role: RoleUpstream}
		s.UpdateInfo(0)
		srv.Clients.add(s)
		return s
	}
}

// RunProgram runs a program as a message-driven saga and returns its error reply, if any. It blocks, so it must not be
// called on an event loop. If ctx is done first, the saga may still be using args after RunProgram returns.
func (srv *Server) RunProgram(ctx context.Context, name string, args ...[]byte) error {
	_, err := srv.CallProgram(ctx, name, args...)
	return err
}

// CallProgram is like RunProgram, but also returns the program's reply.
func (srv *Server) CallProgram(ctx context.Context, name string, args ...[]byte) (reply.Value, error) {
	call := &saga.Call{
		Cmd: srv.Table.Find(name), Args: append([][]byte{nil}, args...), Now: srv.Clock.UnixMilli(),
		Out: &reply.Writer{Proto: reply.RESP2}, Post: func(f func()) { go f() },
	}
	done := make(chan struct{})
	srv.Sagas.Submit(nil, call, func() { close(done) })
	select {
	case <-done:
	case <-ctx.Done():
		return reply.Value{}, context.Cause(ctx)
	}
	v, _ := reply.Parse(call.Out.Buf)
	if v.IsError() {
		return reply.Value{}, reply.Error(v.Bulk)
	}
	return v, nil
}
