package stats

import (
	"time"

	"github.com/troupedb/troupe/shard/command"
)

// Loop collects the statistics of one event loop, and must be used only on that loop. It counts in non-atomic variables
// and adds them to the node's totals once per iteration.
//
// Reading the clock twice per command would reduce pipelined throughput by about 10%. For each fast command (see
// isFast), Loop therefore times only the first call in an iteration, and assumes the same duration for the other calls.
type Loop struct {
	// CommandsRunInline, NetIn, NetOut and Pipelines are added to the Counters of the same names by Flush.
	CommandsRunInline, NetIn, NetOut, Pipelines uint64
	CombinedReads                               uint64 // likewise
	Reads, Writes                               uint64 // added to Thread by Flush
	commands, errors                            uint64

	Number int // in order of creation
	Thread *ThreadCounters

	totals    *Counters
	metrics   *CommandMetrics
	logs      *CommandMetrics // has the slow log; the same as metrics, except in the result of Unmetered
	unmetered *Loop           // nil until Unmetered is called

	fast       []bool         // result of isFast, indexed by command ID
	byID       []*loopCounter // indexed by command ID; see counterOf
	touched    []int          // IDs of the non-zero counters
	pending    []pendingSample
	timed      []timedCall // individually timed calls that have not been added to metrics
	free       []*Timing   // finished timings, kept for reuse
	hot        hotKeySampler
	lastStart  time.Time // start time of the most recently timed command
	firstStart time.Time // start time of the first command of this iteration, or zero if there is none
}

// NewLoop returns a Loop that flushes its counts to totals and metrics.
func NewLoop(totals *Counters, metrics *CommandMetrics) *Loop {
	number := int(totals.loops.Add(1) - 1)
	return &Loop{
		Number: number, Thread: &totals.threads[number%MaxThreads],
		totals: totals, metrics: metrics, logs: metrics,
		fast: metrics.fast, byID: make([]*loopCounter, len(metrics.byID)),
	}
}

// Unmetered returns a Loop for the same event loop whose counts are never reported. Its slow commands are still logged.
// It is flushed together with l.
func (l *Loop) Unmetered() *Loop {
	if l.unmetered == nil {
		l.unmetered = NewLoop(l.metrics.unreported())
		l.unmetered.logs = l.logs
	}
	return l.unmetered
}

// Count counts a call. It is called after the command has run, so that INFO does not count itself.
func (l *Loop) Count(info *command.Info) {
	l.commands++
	l.counter(info).calls++
}

// CountScriptCall counts a successful call that a script has made; see CommandMetrics.CountScriptCalls.
func (l *Loop) CountScriptCall(info *command.Info) { l.counter(info).calls++ }

// CountRejected counts a call that was rejected before it ran.
func (l *Loop) CountRejected(info *command.Info) { l.counter(info).rejected++ }

// CountFailed counts a call that ran and replied with an error.
func (l *Loop) CountFailed(info *command.Info) { l.counter(info).failed++ }

// CountErrors counts the n errors in replies. info is the command that produced them, or nil if they are not attributed
// to a command.
func (l *Loop) CountErrors(info *command.Info, replies []byte, n uint64) {
	l.errors += n
	l.metrics.countErrors(replies)
	if info != nil && len(replies) > 0 && replies[0] == '-' {
		l.CountFailed(info)
	}
}

// Dirty reports whether a command or an error has been counted since the last Flush.
func (l *Loop) Dirty() bool {
	return l.commands > 0 || l.errors > 0 || l.CombinedReads > 0 || l.unmetered != nil && l.unmetered.commands > 0
}

// Flush adds the loop's counts to the node's totals and resets them.
func (l *Loop) Flush(limits *SlowLimits) {
	if l.unmetered != nil && l.unmetered.commands > 0 {
		l.unmetered.Flush(limits)
	}
	l.totals.Commands.Add(l.commands)
	l.totals.CommandsRunInline.Add(l.CommandsRunInline)
	l.totals.NetIn.Add(l.NetIn)
	l.totals.NetOut.Add(l.NetOut)
	l.totals.Pipelines.Add(l.Pipelines)
	l.Thread.Reads.Add(l.Reads)
	l.Thread.Writes.Add(l.Writes)
	l.Reads, l.Writes = 0, 0
	if l.CombinedReads > 0 {
		l.totals.CombinedReads.Add(l.CombinedReads)
		l.CombinedReads = 0
	}
	if l.errors > 0 {
		l.totals.Errors.Add(l.errors)
	}
	l.commands, l.errors, l.CommandsRunInline, l.NetIn, l.NetOut, l.Pipelines = 0, 0, 0, 0, 0, 0
	l.flushTimed(limits.Tracking)
	l.flushCommands(limits.Tracking)
	if len(l.hot.samples) > 0 {
		l.hot.aggregate(l.metrics, l.lastStart)
	}
}

// EndIteration counts an iteration of the event loop, if it has run a command.
func (l *Loop) EndIteration() {
	if !l.firstStart.IsZero() {
		l.totals.Iterations.Add(1)
		l.totals.IterationNanos.Add(uint64(time.Since(l.firstStart)))
		l.firstStart = time.Time{}
	}
}

// loopCounter counts the calls of one command in the current iteration. It must stay small, because the portable event
// loop driver gives every connection its own Loop, with one loopCounter per command.
type loopCounter struct {
	calls, rejected, failed uint32
	timedIndividually       uint32 // number of calls whose latency was recorded individually
	nanos                   int64  // duration of the sampled call that represents the rest, or 0 if none
}

// pendingSample is a sampled call that did not complete immediately.
type pendingSample struct {
	id int // command ID
	*Timing
}

// pendingTiming returns the timing of a command's pending sample, or nil if there is none.
func (l *Loop) pendingTiming(id int) *Timing {
	for i := range l.pending {
		if l.pending[i].id == id {
			return l.pending[i].Timing
		}
	}
	return nil
}

// counterOf returns the counter of a command. It is allocated on first use, because the portable driver has a Loop for
// each connection.
func (l *Loop) counterOf(info *command.Info) *loopCounter {
	if l.byID[info.ID] == nil {
		l.byID[info.ID] = new(loopCounter)
	}
	return l.byID[info.ID]
}

// counter returns the counter of a command and marks it as touched.
func (l *Loop) counter(info *command.Info) *loopCounter {
	c := l.counterOf(info)
	if c.calls|c.rejected|c.failed == 0 {
		l.touched = append(l.touched, info.ID)
	}
	return c
}

// flushCommands adds the per-command counters to the totals and resets them.
func (l *Loop) flushCommands(tracking bool) {
	for _, id := range l.touched {
		local, total := l.byID[id], &l.metrics.byID[id]
		took, batched := time.Duration(local.nanos), uint64(local.calls-local.timedIndividually)
		if took == 0 {
			took = total.average()
		}
		switch pending := l.pendingTiming(id); {
		case pending != nil && pending.took == 0: // the sampled call is still running; FinishTiming records the batch
			pending.calls = batched
		case pending != nil && pending.Refused:
			l.recycle(pending)
		case pending != nil:
			total.recordLatency(pending.took, batched, tracking)
			l.recycle(pending)
		case batched > 0:
			total.recordLatency(took, batched, tracking)
		}
		total.calls.Add(uint64(local.calls))
		if local.rejected|local.failed != 0 {
			total.rejected.Add(uint64(local.rejected))
			total.failed.Add(uint64(local.failed))
		}
		*local = loopCounter{}
	}
	clear(l.pending)
	l.touched, l.pending = l.touched[:0], l.pending[:0]
}
