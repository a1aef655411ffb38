package stats

import (
	"time"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
)

// Timing tracks the duration of a command whose reply is pending.
type Timing struct {
	Start   time.Time
	Args    argbuf.Packed // the arguments for SLOWLOG, or empty if the command is not logged
	Logged  *command.Info // the command to which Args belong
	Hot     *HotSample    // nil unless HOTKEYS has sampled the command
	Blocked time.Duration // time spent blocked, which does not count toward the duration
	Refused bool          // see IsRefusal

	info  *command.Info // nil if the duration is not recorded in the command statistics
	calls uint64        // number of calls represented; 0 until the iteration ends and the number is known
	took  time.Duration // set if the reply arrived before calls was known
}

// SlowClient is the client that sent a timed command.
type SlowClient interface {
	// SlowLogOrigin returns the ID for a new slow log entry, and the client's address and name. It is called only for
	// commands that are logged.
	SlowLogOrigin() (id uint64, address, name string)
}

// maxFreeTimings limits the number of timings that a Loop keeps for reuse. It covers the calls that a loop
// may have in batches. maxFreeArgBytes limits the memory that each keeps for arguments.
const (
	maxFreeTimings  = 1024
	maxFreeArgBytes = 2 << 10
)

// ShouldTimeEveryCall reports whether every call of a command with this number of arguments is timed.
func (l *Loop) ShouldTimeEveryCall(limits *SlowLimits, info *command.Info, args int) bool {
	return limits.Enabled() &&
		(!l.fast[info.ID] || args > maxFastArgs || limits.Micros >= 0 && limits.Micros < fineGrainedMicros)
}

// AlreadySampled reports whether the command already has its timing sample for this iteration.
func (l *Loop) AlreadySampled(info *command.Info) bool { return l.counterOf(info).nanos > 0 }

// StartTimer reads the clock at the start of a timed command.
func (l *Loop) StartTimer() time.Time {
	l.lastStart = time.Now()
	if l.firstStart.IsZero() {
		l.firstStart = l.lastStart
	}
	return l.lastStart
}

// LastStart returns the most recent result of StartTimer.
func (l *Loop) LastStart() time.Time { return l.lastStart }

// NewTiming returns a timing for a command that began at start. It must be passed to FinishTiming at most once.
func (l *Loop) NewTiming(start time.Time) *Timing {
	n := len(l.free) - 1
	if n < 0 {
		return &Timing{Start: start}
	}
	t := l.free[n]
	l.free = l.free[:n]
	*t = Timing{Start: start, Args: t.Args[:0]}
	return t
}

func (l *Loop) recycle(t *Timing) {
	if len(l.free) < maxFreeTimings {
		if cap(t.Args) > maxFreeArgBytes {
			t.Args = nil
		}
		l.free = append(l.free, t)
	}
}

// RecordSample records a command's timing sample for this iteration. The sample stands in for all of the command's
// calls that are not timed individually. If pending is not nil, the reply has not arrived yet, and FinishTiming
// supplies the duration later.
func (l *Loop) RecordSample(info *command.Info, took time.Duration, pending *Timing) {
	l.counterOf(info).nanos = int64(took)
	if pending != nil {
		pending.info = info
		l.pending = append(l.pending, pendingSample{info.ID, pending})
	}
}

// RecordCall records the duration of an individually timed call. If pending is not nil, the reply has not arrived yet,
// and FinishTiming supplies the duration later.
func (l *Loop) RecordCall(limits *SlowLimits, info *command.Info, took time.Duration, pending *Timing) {
	if pending != nil {
		pending.info, pending.calls = info, 1
	} else if l.timed = append(l.timed, timedCall{info.ID, took}); len(l.timed) == maxTimedCalls {
		l.flushTimed(limits.Tracking)
	}
	l.counterOf(info).timedIndividually++
}

// IsRefusal reports whether an encoded reply says that the cluster could not serve a command. Such a command does not
// count toward latency, because an outage would otherwise look like an improvement.
func IsRefusal(encoded []byte) bool {
	return len(encoded) > 0 && encoded[0] == '-' && isRefusalText(encoded[1:])
}

func isRefusalText(text []byte) bool {
	kind := errorKinds[errorCode(text)]
	return kind == UnavailableErrors || kind == MemoryErrors
}

// SkipTiming leaves a call that has been counted out of the latencies.
func (l *Loop) SkipTiming(info *command.Info) { l.counterOf(info).timedIndividually++ }

// timedCall is the duration of one call.
type timedCall struct {
	id   int // command ID
	took time.Duration
}

// maxTimedCalls is the number of durations that a Loop collects before it adds them to the node's metrics. Adding them
// one by one would move the metrics' cache lines between cores for every call.
const maxTimedCalls = 128

func (l *Loop) flushTimed(tracking bool) {
	for _, c := range l.timed {
		l.metrics.byID[c.id].recordLatency(c.took, 1, tracking)
	}
	l.timed = l.timed[:0]
}

// FinishTiming records the duration of a command whose reply has arrived. The caller must not use t afterwards.
func (l *Loop) FinishTiming(limits *SlowLimits, t *Timing, client SlowClient) {
	took := max(time.Since(t.Start)-t.Blocked, 1)
	if t.Hot != nil {
		t.Hot.Time = took
		l.logs.HotTracker.Record(t.Hot)
	}
	if len(t.Args) > 0 && l.logs.ObserveLatency(limits, took) {
		l.logs.LogSlow(limits, client, t.Logged, t.Start, took, t.Args)
	}
	if t.info != nil && t.calls == 0 {
		t.took = took // flushCommands records it
		return
	}
	if t.info != nil && !t.Refused {
		l.metrics.byID[t.info.ID].recordLatency(took, t.calls, limits.Tracking)
	}
	l.recycle(t)
}

// ObserveLatency passes a command's duration to the latency monitor, and reports whether the command belongs in the
// slow log.
func (m *CommandMetrics) ObserveLatency(limits *SlowLimits, took time.Duration) (slow bool) {
	m.Latency.Record(CommandEvent, took, limits.SpikeMillis)
	return limits.Micros >= 0 && took.Microseconds() >= limits.Micros
}

// LogSlow adds a command to the slow log. It copies args, which come from AppendLoggedArgs.
func (m *CommandMetrics) LogSlow(
	limits *SlowLimits, client SlowClient, info *command.Info, start time.Time, took time.Duration, args argbuf.Packed,
) {
	if limits.Entries == 0 { // As in Redis, this disables the log and keeps the existing entries.
		return
	}
	m.slow.add(took)
	m.byID[info.ID].slow.add(took)
	c := LoggedCommand{Began: m.clock.WallAt(start).UnixMicro(), Took: took.Microseconds(), Args: args}
	c.ID, c.Client, c.Name = client.SlowLogOrigin()
	m.SlowLog.add(c, limits.Entries)
}
