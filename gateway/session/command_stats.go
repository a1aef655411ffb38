package session

import (
	"bytes"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// This file collects per-command statistics. Each event loop counts in non-atomic variables and adds them to the node's
// totals once per iteration. For fast commands, only the first call in each iteration is timed, and its duration is
// used for the rest, because reading the clock twice per command would reduce pipelined throughput by about 10%.

// CommandStats holds the statistics that INFO commandstats reports for one command.
type CommandStats struct {
	Info                    *command.Info
	Calls, Rejected, Failed uint64
	Nanos                   uint64 // total time; an estimate, because fast commands are sampled
	Latency                 Histogram
}

type commandCounter struct {
	calls, rejected, failed, nanos atomic.Uint64
	histogram                      atomic.Pointer[atomicHistogram] // nil until a call has been timed
}

// recordLatency records a number of calls that each took the given time. It updates the histogram only if tracking is
// true.
func (c *commandCounter) recordLatency(took time.Duration, calls uint64, tracking bool) {
	c.nanos.Add(uint64(took) * calls)
	if !tracking {
		return
	}
	h := c.histogram.Load()
	if h == nil {
		c.histogram.CompareAndSwap(nil, &atomicHistogram{})
		h = c.histogram.Load()
	}
	h[bucketIndex(took)].Add(calls)
}

// Scripts can return arbitrary errors, so both the number of distinct error codes and their length in bytes are
// limited.
const (
	maxErrorCodes      = 128
	maxErrorCodeLength = 30
)

// CommandMetrics holds the node's command statistics, slow log, hot keys and latency history.
type CommandMetrics struct {
	byID    []commandCounter
	fast    []bool // result of isFast, indexed by command ID
	SlowLog SlowLog
	HotKeys HotKeys
	Latency LatencyMonitor

	mu     sync.Mutex
	errors map[string]uint64 // counts by error code
}

// init allocates the counters for the commands in table.
func (s *CommandMetrics) init(table *command.Table) {
	s.byID, s.fast, s.errors = make([]commandCounter, table.Len()), make([]bool, table.Len()), map[string]uint64{}
	for _, info := range table.All() {
		s.fast[info.ID] = isFast(info)
	}
}

// loopMetrics holds an event loop's per-command counters for the current iteration.
type loopMetrics struct {
	byID    []loopCounter
	touched []int // IDs of the non-zero counters
	pending []pendingSample
	free    freeList[*timing]
}

// loopCounter counts the calls of one command in the current iteration. It is kept small because, with the portable
// driver, each connection has one for every command.
type loopCounter struct {
	calls, rejected, failed uint32
	timedIndividually       uint32 // number of calls whose latency was recorded individually
	nanos                   int64  // duration of the sampled call that represents the rest, or 0 if none
}

// pendingSample is a sampled call that did not complete immediately.
type pendingSample struct {
	id int // command ID
	*timing
}

// pendingTiming returns the timing of a command's pending sample, or nil if there is none.
func (t *loopMetrics) pendingTiming(id int) *timing {
	for i := range t.pending {
		if t.pending[i].id == id {
			return t.pending[i].timing
		}
	}
	return nil
}

// average returns the mean duration of a call.
func (c *commandCounter) average() time.Duration {
	return time.Duration(c.nanos.Load() / max(c.calls.Load(), 1))
}

// counter returns the counter of a command and marks it as touched.
func (t *loopMetrics) counter(info *command.Info) *loopCounter {
	c := &t.byID[info.ID]
	if c.calls|c.rejected|c.failed == 0 {
		t.touched = append(t.touched, info.ID)
	}
	return c
}

// merge adds an event loop's counters to the totals and resets them.
func (s *CommandMetrics) merge(t *loopMetrics, tracking bool) {
	for _, id := range t.touched {
		from, to := &t.byID[id], &s.byID[id]
		took, batched := time.Duration(from.nanos), uint64(from.calls-from.timedIndividually)
		if took == 0 {
			took = to.average()
		}
		switch late := t.pendingTiming(id); {
		case late != nil && late.took == 0:
			late.calls = batched
		case late != nil:
			to.recordLatency(late.took, batched, tracking)
			t.free.put(late)
		case batched > 0:
			to.recordLatency(took, batched, tracking)
		}
		to.calls.Add(uint64(from.calls))
		if from.rejected|from.failed != 0 {
			to.rejected.Add(uint64(from.rejected))
			to.failed.Add(uint64(from.failed))
		}
		*from = loopCounter{}
	}
	clear(t.pending)
	t.touched, t.pending = t.touched[:0], t.pending[:0]
}

// run queues the command if a transaction is open. Otherwise it dispatches and counts the command.
func (s *Session) run(info *command.Info, args [][]byte) {
	s.last = info
	if s.tx.queue != nil && info.Flags&command.Immediate == 0 {
		s.tx.queue.add(info, args)
		s.Conn.W.Simple("QUEUED")
		return
	}
	c, slow := &s.w.metrics.byID[info.ID], &s.input.settings.Slow
	timeEach := slow.timesEveryCall(s.w.srv.Metrics.fast[info.ID], len(args))
	if !timeEach {
		if s.w.hot.untilNextSample--; s.w.hot.untilNextSample < 0 {
			s.w.hot.sampleFast(info, args)
		}
	}
	if c.nanos > 0 && !timeEach {
		s.router.dispatch(info, args)
		s.w.count(info)
		return
	}
	var loggedArgs argbuf.Packed // copied first, because a shard may take ownership of large arguments
	if timeEach && len(s.input.extents) > 0 {
		loggedArgs = appendLoggedArgs(nil, info, args)
	}
	ticket, start := s.Replies.nextTicket(), time.Now()
	s.w.lastTimedStart = start
	s.router.dispatch(info, args)
	took := max(time.Since(start), 1)
	s.w.count(info)
	s.router.recordSample(info, ticket, took, timeEach)
	if timeEach {
		s.w.hot.sampleTimed(info, args, took)
	}
	if timeEach && info.Flags&command.SkipSlowlog == 0 {
		s.router.submitSlowlog(ticket, start, took, func(to argbuf.Packed) argbuf.Packed {
			if loggedArgs != nil {
				return append(to, loggedArgs...)
			}
			return appendLoggedArgs(to, info, args)
		})
	}
}

// recordSample records the duration of a dispatched command. If the reply is still pending, the duration is recorded
// when it arrives. If individual is true, the sample represents only this call. Otherwise it represents all calls of
// the command in this iteration that are not timed individually.
func (r *router) recordSample(info *command.Info, ticket uint64, took time.Duration, individual bool) {
	w := r.s.w
	c, t := &w.metrics.byID[info.ID], r.pendingTiming(ticket, w.lastTimedStart)
	if t != nil {
		t.info = info
	}
	switch {
	case !individual:
		if c.nanos = int64(took); t != nil {
			w.metrics.pending = append(w.metrics.pending, pendingSample{info.ID, t})
		}
		return
	case t != nil:
		t.calls = 1
	default:
		w.srv.Metrics.byID[info.ID].recordLatency(took, 1, r.s.input.settings.Slow.Tracking)
	}
	c.timedIndividually++
}

// count counts a call. It is called after the command has run, so that INFO does not count itself.
func (w *worker) count(info *command.Info) *loopCounter {
	w.commands++
	c := w.metrics.counter(info)
	c.calls++
	return c
}

// countErrors counts the n errors in replies. info is the command that produced them, or nil if they are not attributed
// to a command.
func (w *worker) countErrors(info *command.Info, replies []byte, n uint64) {
	w.errors += n
	w.srv.Metrics.countErrors(replies)
	if info != nil && len(replies) > 0 && replies[0] == '-' {
		w.metrics.counter(info).failed++
	}
}

// countErrors counts the errors in replies by error code.
func (s *CommandMetrics) countErrors(replies []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(replies) > 0 {
		var v reply.Value
		if v, replies = reply.Parse(replies); !v.IsError() {
			continue
		}
		code := errorCode(v.Bulk)
		if _, known := s.errors[code]; known || len(s.errors) < maxErrorCodes {
			s.errors[code]++
		}
	}
}

// errorCode returns the first word of an error's text. As in Redis, the code is ERR if that word is too long or is the
// whole text.
func errorCode(text []byte) string {
	if i := bytes.IndexByte(text[:min(len(text), maxErrorCodeLength+1)], ' '); i >= 0 {
		return string(text[:i])
	}
	return "ERR"
}

// List returns the statistics of every command that has been called or rejected, in ID order.
func (s *CommandMetrics) List(table *command.Table) (list []CommandStats) {
	for id := range s.byID {
		c := &s.byID[id]
		entry := CommandStats{
			Info: table.ByID(id), Calls: c.calls.Load(),
			Rejected: c.rejected.Load(), Failed: c.failed.Load(), Nanos: c.nanos.Load(),
		}
		if h := c.histogram.Load(); h != nil {
			entry.Latency = h.load()
		}
		if entry.Calls|entry.Rejected|entry.Failed != 0 {
			list = append(list, entry)
		}
	}
	return list
}

// LatencyCounts returns the number of calls in each latency class of stats.Histogram.
func (s *CommandMetrics) LatencyCounts() (n [stats.NumBuckets]uint64) {
	for id := range s.byID {
		if h := s.byID[id].histogram.Load(); h != nil {
			for bucket := range h {
				n[stats.BucketOf(bucketEstimate(bucket))] += h[bucket].Load()
			}
		}
	}
	return n
}

// readCount returns the total number of calls of read-only commands.
func (s *CommandMetrics) readCount(table *command.Table) (n uint64) {
	for _, info := range table.All() {
		if info.Flags&command.ReadOnly != 0 {
			n += s.byID[info.ID].calls.Load()
		}
	}
	return n
}

// Errors returns the number of error replies by error code.
func (s *CommandMetrics) Errors() map[string]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.errors)
}

// FlushStats adds the counters of this session's event loop to the node's totals.
func (s *Session) FlushStats() { s.Server.flushStats(s.w) }

// ResetStats resets the counters reported by INFO. Counts that event loops have not yet flushed are added after the
// reset.
func (srv *Server) ResetStats() {
	srv.Metrics.mu.Lock()
	clear(srv.Metrics.errors)
	srv.Metrics.mu.Unlock()
	st := &srv.Stats
	reset := []*atomic.Uint64{
		&st.Connections, &st.Rejected, &st.Commands, &st.Errors, &st.Inline, &st.Messages, &st.Posted,
		&st.NetIn, &st.NetOut, &st.OutputDisconnects, &st.QueryDisconnects, &st.EvictedClients,
	}
	for id := range srv.Metrics.byID {
		c := &srv.Metrics.byID[id]
		c.histogram.Store(nil)
		reset = append(reset, &c.calls, &c.rejected, &c.failed, &c.nanos)
	}
	for _, c := range reset {
		c.Store(0)
	}
}
