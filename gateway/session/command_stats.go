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

// Statistics by command. A loop counts in plain numbers and adds them to the node's totals once a
// turn. Of quick commands only the first call in a turn is timed, and taken for all of them: to read the
// clock twice for every command would cost a pipeline a tenth of its speed.

// CallStats is what INFO commandstats shows of a command.
type CommandStats struct {
	Info                    *command.Info
	Calls, Rejected, Failed uint64
	Nanos                   uint64 // estimated, see above
	Latency                 Histogram
}

type commandCounter struct {
	calls, rejected, failed, nanos atomic.Uint64
	histogram                      atomic.Pointer[atomicHistogram] // nil: no call was timed
}

// note notes how long each of so many calls has taken. Without tracks the histogram does not have them.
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

// Scripts can return any error, so both the number of counted error codes and their length in bytes are limited.
const (
	maxErrorCodes      = 128
	maxErrorCodeLength = 30
)

// Calls are the node's totals.
type CommandMetrics struct {
	byID    []commandCounter
	fast    []bool // which commands are, by ID
	SlowLog SlowLog
	HotKeys HotKeys
	Latency LatencyMonitor

	mu     sync.Mutex
	errors map[string]uint64 // by code
}

// prepare makes room for the commands of a table.
func (s *CommandMetrics) init(table *command.Table) {
	s.byID, s.fast, s.errors = make([]commandCounter, table.Len()), make([]bool, table.Len()), map[string]uint64{}
	for _, info := range table.All() {
		s.fast[info.ID] = isFast(info)
	}
}

// turnCalls are one loop's counters of this turn.
type loopMetrics struct {
	byID    []loopCounter
	touched []int // IDs of the counters that are not zero
	pending []pendingSample
	free    freeList[*timing]
}

// turnCounter is small, as with the portable driver each connection has one for every command.
type loopCounter struct {
	calls, rejected, failed uint32
	timedIndividually       uint32 // of the calls, whose times were noted one by one
	nanos                   int64  // of the first of the others, 0: none of them was timed
}

// lateCall is that first call of a command, if it was not answered at once.
type pendingSample struct {
	id int // the command's
	*timing
}

// takeLate returns the late call of a command, nil if there is none.
func (t *loopMetrics) pendingTiming(id int) *timing {
	for i := range t.pending {
		if t.pending[i].id == id {
			return t.pending[i].timing
		}
	}
	return nil
}

// average returns how long a call has taken on average.
func (c *commandCounter) average() time.Duration {
	return time.Duration(c.nanos.Load() / max(c.calls.Load(), 1))
}

// of returns the counter of a command.
func (t *loopMetrics) counter(info *command.Info) *loopCounter {
	c := &t.byID[info.ID]
	if c.calls|c.rejected|c.failed == 0 {
		t.touched = append(t.touched, info.ID)
	}
	return c
}

// add adds a loop's counters, and clears them.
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

// run queues the command, or dispatches and counts it.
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
	var loggedArgs argbuf.Packed // a shard may take over large words, so that they are gone when the command has ended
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

// sample notes how long a command has taken that was dispatched. If it is answered later, that is done then. alone: it
// stands for itself, else for all calls of its turn that do not.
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

// count counts a call after it was made, so that INFO does not count itself.
func (w *worker) count(info *command.Info) *loopCounter {
	w.commands++
	c := w.metrics.counter(info)
	c.calls++
	return c
}

// erred counts the n errors in replies. info is the command that was answered, nil if there is no such
// command.
func (w *worker) countErrors(info *command.Info, replies []byte, n uint64) {
	w.errors += n
	w.srv.Metrics.countErrors(replies)
	if info != nil && len(replies) > 0 && replies[0] == '-' {
		w.metrics.counter(info).failed++
	}
}

// countErrors counts the errors in replies by their codes.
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

// List returns the figures of the commands that were called or refused, in the order of their IDs.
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

// Took returns how many commands there were in each class of figures.Took.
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

// reads returns how many calls there were of commands that only read.
func (s *CommandMetrics) readCount(table *command.Table) (n uint64) {
	for _, info := range table.All() {
		if info.Flags&command.ReadOnly != 0 {
			n += s.byID[info.ID].calls.Load()
		}
	}
	return n
}

// Errors returns how many errors of each code were sent.
func (s *CommandMetrics) Errors() map[string]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.errors)
}

// FlushStats adds the counters of this session's loop to the totals.
func (s *Session) FlushStats() { s.Server.flushStats(s.w) }

// ResetStats sets the counters of INFO to zero. Loops add the counters of their current turns later.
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
