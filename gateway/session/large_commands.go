package session

import (
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
)

// This file feeds COMMANDLOG's logs of large requests and large replies.

// logLargeRequest logs a command of size bytes. It must be called before the command runs, because a shard may take
// ownership of large arguments.
func (s *Session) logLargeRequest(info *command.Info, args [][]byte, size int) {
	limits, m := &s.input.settings.Slow, s.Server.Metrics
	m.LogLarge(&m.LargeRequests, &limits.LargeRequests, s, size, limits.AppendLoggedArgs(nil, info, args))
}

// logLargeInlineReply logs a command that has just written a reply of size bytes.
func (s *Session) logLargeInlineReply(info *command.Info, args [][]byte, size int) {
	if len(s.input.extents) > 0 { // A shard may have taken ownership of the large arguments.
		args = args[:1]
	}
	s.logLargeReply(s.input.settings.Slow.AppendLoggedArgs(nil, info, args), size)
}

// checkLateReply logs a command whose reply of size bytes has arrived asynchronously, if the reply is large. The
// arguments are known only if timing has kept them for the slow log. Otherwise the entry has just the command's name,
// because copying the arguments of every forwarded command would be too expensive.
func (s *Session) checkLateReply(info *command.Info, timing *stats.Timing, size int) {
	switch {
	case !s.input.settings.Slow.LargeReplies.ExceededBy(size):
	case timing != nil && len(timing.Args) > 0:
		s.logLargeReply(timing.Args, size)
	default:
		s.logLargeReply(argbuf.Packed(nil).Add([]byte(info.FullName)), size)
	}
}

func (s *Session) logLargeReply(args argbuf.Packed, size int) {
	m := s.Server.Metrics
	m.LogLarge(&m.LargeReplies, &s.input.settings.Slow.LargeReplies, s, size, args)
}
