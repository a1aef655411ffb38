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
func (srv *Server) RecordPanic(p any) {
	slog.Error("command panicked", "panic", p, "stack", string(debug.Stack()))
	srv.Stats.Recovered.Add(1)
}

// spot is where the reply of the running command belongs.
type replyPosition struct {
	start  int    // where it begins, or noCommand
	ticket uint64 // of the next reply that will be awaited
}

// spot returns where the reply of the next command belongs.
func (r *Replies) position() replyPosition { return replyPosition{len(r.out().Buf), r.nextTicket()} }

// panicked answers the command that has panicked, whose reply belongs at this spot. Without a command
// the input cannot be trusted, and the connection is closed after an error. If the command was sent
// elsewhere before it panicked, or has paused the connection, a second reply might come: then the
// connection is closed at once.
func (s *Session) handlePanic(p any, at replyPosition) {
	s.Server.RecordPanic(p)
	switch {
	case s.Conn.Paused() || at.start != noCommand && s.Replies.nextTicket() != at.ticket,
		at.start == noCommand && s.Replies.len() > 0:
		s.router.unlockShard()
		s.Conn.Close()
	case at.start == noCommand:
		s.router.replaceWithError(&s.Conn.W, len(s.Conn.W.Buf), reply.ErrInternal)
		s.Conn.CloseAfterReply()
	default:
		out := s.Replies.out()
		s.router.replaceWithError(out, at.start, reply.ErrInternal)
		s.w.countErrors(s.last, out.Buf[at.start:], 1)
		s.Replies.applyReplyMode()
		s.Replies.markImmediate()
	}
}

// failedIn replaces what a handler that panicked has written by an error.
func (r *router) replaceWithError(out *reply.Writer, start int, reason reply.Error) {
	r.unlockShard()
	out.EndLimit()
	out.Buf = out.Buf[:start]
	out.Error(reason)
}
