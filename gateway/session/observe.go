package session

import "github.com/troupedb/troupe/shard/reply"

// MayStillTakeEffect ends the error reply to a local command whose outcome is unknown.
const MayStillTakeEffect = "The request may still take effect."

// Observer is called on the session's event loop before the handler of a local command. It returns a function that
// receives the command's reply, or nil. That function must not retain the reply or use the session, because it is
// called even if the client has disconnected.
//
// The reply is empty if the handler has returned without one, after calling ReplyLater. In a transaction, the function
// is called once that has committed, and not for the preliminary run of a command with AlsoInTx.
type Observer func(s *Session, r *LocalCall) (replied func(reply []byte))

// Observe adds an observer to the local command with the given full name, such as "config|set". It costs other commands
// nothing. It must be called after Register, and before the first connection is opened.
func (srv *Server) Observe(name string, observe Observer) {
	c := &srv.commands[srv.Table.ByFullName([]byte(name)).ID]
	run := c.Run
	c.Run = func(s *Session, r *LocalCall) {
		if replied := observe(s, r); replied != nil {
			s.runObserved(run, r, replied)
		} else {
			run(s, r)
		}
	}
}

// runObserved runs a handler, and passes its reply to replied; see Observer.
func (s *Session) runObserved(run LocalHandler, r *LocalCall, replied func([]byte)) {
	send, start := r.done, len(r.Out.Buf)
	if send == nil {
		send = s.replyAndResume
	}
	r.done = func(out *reply.Writer) {
		replied(out.Buf)
		send(out)
	}
	run(s, r)
	switch {
	case r.async:
	case r.Tx == nil:
		replied(r.Out.Buf[start:])
	case len(r.Out.Buf) > start:
		out := append([]byte(nil), r.Out.Buf[start:]...)
		r.Tx.Defer(func() { replied(out) })
	}
}
