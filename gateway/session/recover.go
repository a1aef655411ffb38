package session

import (
	"log/slog"
	"runtime/debug"

	"github.com/troupedb/troupe/shard/reply"
)

// A panic is a defect that at most one client may notice: it is logged and counted, and the loop goes
// on with its other clients.

// noCommand is the start of the reply while no command runs.
const noCommand = -1

// Recovered records a panic: its trace goes to the log, the count to INFO.
func (srv *Server) Recovered(p any) {
	slog.Error("command panicked", "panic", p, "stack", string(debug.Stack()))
	srv.Stats.Recovered.Add(1)
}

// spot is where the reply of the running command belongs.
type spot struct {
	start  int    // where it begins, or noCommand
	ticket uint64 // of the next reply that will be awaited
}

// spot returns where the reply of the next command belongs.
func (r *Replies) spot() spot { return spot{len(r.out().Buf), r.next()} }

// panicked answers the command that has panicked, whose reply belongs at this spot. Without a command
// the input cannot be trusted, and the connection is closed after an error. If the command was sent
// elsewhere before it panicked, or has paused the connection, a second reply might come: then the
// connection is closed at once.
func (s *Session) panicked(p any, at spot) {
	s.Server.Recovered(p)
	switch {
	case s.Conn.Paused() || at.start != noCommand && s.Replies.next() != at.ticket,
		at.start == noCommand && s.Replies.len() > 0:
		s.router.unlockShard()
		s.Conn.Close()
	case at.start == noCommand:
		s.router.failedIn(&s.Conn.W, len(s.Conn.W.Buf), reply.ErrInternal)
		s.Conn.CloseAfterReply()
	default:
		out := s.Replies.out()
		s.router.failedIn(out, at.start, reply.ErrInternal)
		s.w.erred(s.last, out.Buf[at.start:], 1)
		s.Replies.settle()
		s.Replies.follow()
	}
}

// failedIn replaces what a handler that panicked has written by an error.
func (r *router) failedIn(out *reply.Writer, start int, why reply.Error) {
	r.unlockShard()
	out.EndLimit()
	out.Buf = out.Buf[:start]
	out.Error(why)
}
