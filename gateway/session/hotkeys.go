package session

import (
	"time"

	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
)

// runSampled runs a command whose request had size bytes, and measures it for HOTKEYS. If the reply is pending, the
// command's timing completes the sample.
func (s *Session) runSampled(info *command.Info, args [][]byte, size int) {
	// The keys are copied first, because a shard may take ownership of large arguments.
	sample := &stats.HotSample{Keys: s.appendKeys(nil, info, args)}
	if q := s.tx.queue; q != nil && info.Spec == &execSpec {
		for i := range q.commands {
			sample.Keys = s.appendKeys(sample.Keys, q.commands[i].Cmd, q.commands[i].Args)
		}
	}
	out := s.Replies.Out()
	ticket, replyStart, start := s.Replies.NextTicket(), len(out.Buf), time.Now()
	if s.Server.env.Monitored.Load() {
		s.runMonitored(info, args)
	} else {
		s.run(info, args)
	}
	sample.Time, sample.Bytes = time.Since(start), int64(size+max(len(out.Buf)-replyStart, 0))
	if t := s.pendingTiming(ticket, start); t != nil {
		t.Hot = sample
	} else {
		s.Server.Metrics.HotTracker.Record(sample)
	}
}

// appendKeys appends a command's keys to dst, except for those that are too long to be ranked.
func (s *Session) appendKeys(dst argbuf.Packed, info *command.Info, args [][]byte) argbuf.Packed {
	keys, err := command.Keys(info, args, s.w.keys[:0])
	if err != nil {
		return dst
	}
	for _, k := range keys {
		if len(args[k.Pos]) <= stats.MaxHotKeyLength {
			dst = dst.Add(args[k.Pos])
		}
	}
	return dst
}

// measureLateReply passes the size of a reply that has arrived asynchronously to COMMANDLOG and HOTKEYS, and notes
// whether it is a refusal. timing may be nil.
func (s *Session) measureLateReply(info *command.Info, timing *stats.Timing, out []byte) {
	size := len(out)
	if timing != nil {
		timing.Refused = stats.IsRefusal(out)
	}
	s.checkLateReply(info, timing, size)
	if timing != nil && timing.Hot != nil {
		timing.Hot.Bytes += int64(size)
	}
}
