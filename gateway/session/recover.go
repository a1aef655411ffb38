package session

import (
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/reply"
)

// A panic is a bug that must affect at most one client. It is logged and counted, and the event loop continues to serve
// its other clients.

// noCommand is the value of replyPosition.start while no command is running.
const noCommand = -1

// replyPosition identifies where the reply of the running command belongs.
type replyPosition struct {
	start  int    // offset in the output, or noCommand
	ticket uint64 // the next ticket at the time the command started
}

// handlePanic replies with an error, at the given position, to the command that panicked. If no command was running,
// the input cannot be trusted, so the connection is closed after the error. If the command was already sent elsewhere
// or has paused the connection, a second reply could follow, so the connection is closed immediately.
func (s *Session) handlePanic(p any, pos replyPosition) {
	s.Server.Stats.RecordPanic(p)
	switch {
	case s.Conn.Paused() || pos.start != noCommand && s.Replies.NextTicket() != pos.ticket,
		pos.start == noCommand && s.Replies.Len() > 0:
		s.router.UnlockShard()
		s.Conn.Close()
	case pos.start == noCommand:
		s.router.ReplaceWithError(&s.Conn.W, len(s.Conn.W.Buf), reply.ErrInternal)
		s.Conn.CloseAfterReply()
	default:
		out := s.Replies.Out()
		s.router.ReplaceWithError(out, pos.start, reply.ErrInternal)
		s.stats.CountErrors(s.last, out.Buf[pos.start:], 1)
		s.Replies.ApplyMode()
		s.Replies.MarkImmediate()
	}
}

// Abandon implements eventloop.Disposable. It releases the shard lock and the prefetched commands, which Data would
// have released had it returned normally.
func (s *Session) Abandon() {
	s.router.UnlockShard()
	s.w.lookahead.reset()
}

var _ eventloop.Disposable = (*Session)(nil)
