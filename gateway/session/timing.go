package session

import (
	"time"

	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
)

// runTimed dispatches a command that is timed individually, and submits it to SLOWLOG.
func (s *Session) runTimed(info *command.Info, args [][]byte) {
	var loggedArgs argbuf.Packed // copied first, because a shard may take ownership of large arguments
	if len(s.input.extents) > 0 {
		loggedArgs = s.input.settings.Slow.AppendLoggedArgs(nil, info, args)
	}
	loop := s.stats
	ticket, start := s.Replies.NextTicket(), loop.StartTimer()
	refused := s.dispatchTimed(info, args)
	took := max(time.Since(start), 1)
	loop.Count(info)
	if refused {
		loop.SkipTiming(info)
	} else {
		loop.RecordCall(&s.input.settings.Slow, info, took, s.pendingTiming(ticket, start))
		loop.SampleTimedKey(info, args, took)
	}
	if info.Flags&command.SkipSlowlog != 0 {
		return
	}
	s.submitSlowlog(info, ticket, start, took, func(dst argbuf.Packed) argbuf.Packed {
		if loggedArgs != nil {
			return append(dst, loggedArgs...)
		}
		return s.input.settings.Slow.AppendLoggedArgs(dst, info, args)
	})
}

// dispatchTimed is dispatch for a call that is timed. It reports whether the call was refused at once.
func (s *Session) dispatchTimed(info *command.Info, args [][]byte) (refused bool) {
	out := s.Replies.Out()
	start, errs := len(out.Buf), out.Errs
	s.dispatch(info, args)
	return out.Errs > errs && start < len(out.Buf) && stats.IsRefusal(out.Buf[start:])
}

// pendingTiming returns the timing of a dispatched command that has not completed, and nil otherwise. Such a command
// has either reserved a place in the reply queue, which ticket identifies, or paused the connection.
func (s *Session) pendingTiming(ticket uint64, start time.Time) *stats.Timing {
	t := &s.timing
	if pending := s.Replies.Find(ticket); pending != nil {
		t = &pending.Timing
	} else if !s.Conn.Paused() {
		return nil
	}
	if *t == nil {
		*t = s.stats.NewTiming(start)
	}
	return *t
}

// submitSlowlog submits a dispatched command to SLOWLOG, either now or when it completes. appendArgs appends its
// arguments in the form in which they are logged.
func (s *Session) submitSlowlog(
	info *command.Info, ticket uint64, start time.Time, took time.Duration,
	appendArgs func(argbuf.Packed) argbuf.Packed,
) {
	if t := s.pendingTiming(ticket, start); t != nil {
		t.Logged, t.Args = info, appendArgs(t.Args[:0])
	} else {
		s.logIfSlow(info, start, took, appendArgs)
	}
}

// logIfSlow is submitSlowlog for a command that has completed.
func (s *Session) logIfSlow(
	info *command.Info, start time.Time, took time.Duration, appendArgs func(argbuf.Packed) argbuf.Packed,
) {
	if limits := &s.Server.Admission.Limits().Slow; s.Server.Metrics.ObserveLatency(limits, took) {
		s.Server.Metrics.LogSlow(limits, s, info, start, took, appendArgs(nil))
	}
}

// excludeBlockedTime subtracts a wait that has just ended from the duration of the client's current command.
func (s *Session) excludeBlockedTime(began time.Time) {
	if s.timing != nil {
		s.timing.Blocked += time.Since(began)
	}
}

// finishTiming records the duration of a command that completed asynchronously. It does nothing if t is nil.
func (s *Session) finishTiming(t *stats.Timing) {
	if t != nil {
		s.stats.FinishTiming(&s.Server.Admission.Limits().Slow, t, s)
	}
}

// SlowLogOrigin implements stats.SlowClient. The ID identifies the slow log entry, not the client. It comes from the
// same counter as client IDs, which makes it unique across the cluster.
func (s *Session) SlowLogOrigin() (id uint64, address, name string) {
	return s.Server.newUniqueID(), s.Conn.Remote, s.Name
}

// FlushStats adds the counters of this session's event loop to the node's totals.
func (s *Session) FlushStats() { s.w.stats.Flush(&s.Server.Admission.Limits().Slow) }
