package stats

import (
	"bytes"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// CommandStats holds the statistics that INFO commandstats reports for one command.
type CommandStats struct {
	Info                    *command.Info
	Calls, Rejected, Failed uint64
	Nanos                   uint64 // total time; an estimate, because fast commands are sampled
	Latency                 LatencyHistogram
	Slow                    SlowTotals
}

type commandCounter struct {
	calls, rejected, failed, nanos atomic.Uint64
	histogram                      atomic.Pointer[atomicHistogram] // nil until a call has been timed
	slow                           slowCounter
}

// recordLatency records the given number of calls, each with duration took. It updates the histogram only if tracking
// (the latency-tracking setting) is true.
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
	clock      *clock.Clock
	table      *command.Table
	byID       []commandCounter
	fast       []bool // result of isFast, indexed by command ID
	SlowLog    CommandLog
	slow       slowCounter // the sum over all commands
	HotKeys    HotKeys
	HotTracker HotTracker
	Latency    LatencyMonitor

	LargeRequests, LargeReplies CommandLog
	// unreported returns the totals that the results of Loop.Unmetered share.
	unreported func() (*Counters, *CommandMetrics)

	mu     sync.Mutex
	errors map[string]uint64 // counts by error code
}

// NewCommandMetrics returns empty statistics for the commands in table.
func NewCommandMetrics(table *command.Table, c *clock.Clock) *CommandMetrics {
	m := &CommandMetrics{
		table: table, byID: make([]commandCounter, table.Len()), fast: make([]bool, table.Len()),
		errors: map[string]uint64{}, clock: c, Latency: LatencyMonitor{clock: c},
	}
	m.unreported = sync.OnceValues(func() (*Counters, *CommandMetrics) {
		return &Counters{}, NewCommandMetrics(table, c)
	})
	for _, info := range table.All() {
		m.fast[info.ID] = isFast(info)
	}
	return m
}

// TotalTime returns the estimated time that all commands have taken.
func (m *CommandMetrics) TotalTime() (sum time.Duration) {
	for id := range m.byID {
		sum += time.Duration(m.byID[id].nanos.Load())
	}
	return sum
}

// average returns the mean duration of a call.
func (c *commandCounter) average() time.Duration {
	return time.Duration(c.nanos.Load() / max(c.calls.Load(), 1))
}

// countErrors counts the errors in replies by error code.
func (m *CommandMetrics) countErrors(replies []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(replies) > 0 {
		var v reply.Value
		if v, replies = reply.Parse(replies); !v.IsError() {
			continue
		}
		code := errorCode(v.Bulk)
		_, hasKind := errorKinds[code] // A script must not be able to hide an outage by using up the limit.
		if _, known := m.errors[code]; known || hasKind || len(m.errors) < maxErrorCodes {
			m.errors[code]++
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
func (m *CommandMetrics) List() (list []CommandStats) {
	for id := range m.byID {
		c := &m.byID[id]
		entry := CommandStats{
			Info: m.table.ByID(id), Calls: c.calls.Load(),
			Rejected: c.rejected.Load(), Failed: c.failed.Load(), Nanos: c.nanos.Load(), Slow: c.slow.load(),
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

// LatencyCounts returns the call counts of all commands combined, grouped into the buckets of a Histogram.
func (m *CommandMetrics) LatencyCounts() (n [NumBuckets]uint64) {
	for id := range m.byID {
		if h := m.byID[id].histogram.Load(); h != nil {
			for bucket := range h {
				n[BucketOf(bucketEstimate(bucket))] += h[bucket].Load()
			}
		}
	}
	return n
}

// readCount returns the total number of calls of read-only commands.
func (m *CommandMetrics) readCount() (n uint64) {
	for _, info := range m.table.All() {
		if info.Flags&command.ReadOnly != 0 {
			n += m.byID[info.ID].calls.Load()
		}
	}
	return n
}

// Errors returns the number of error replies by error code.
func (m *CommandMetrics) Errors() map[string]uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.errors)
}

// Reset clears the per-command statistics and the error counts. Counts that event loops have not yet flushed are added
// after the reset.
func (m *CommandMetrics) Reset() {
	m.mu.Lock()
	clear(m.errors)
	m.mu.Unlock()
	m.slow.reset()
	for id := range m.byID {
		c := &m.byID[id]
		c.histogram.Store(nil)
		c.calls.Store(0)
		c.rejected.Store(0)
		c.failed.Store(0)
		c.nanos.Store(0)
		c.slow.reset()
	}
}

// CountScriptCalls counts the commands called by a script. The calls are not timed; each is assumed to have taken its
// command's average time. It returns the number of errors, which the caller must add to Counters.Errors.
func (m *CommandMetrics) CountScriptCalls(calls []saga.ScriptCall, tracking bool) (errors uint64) {
	batched := uint64(0) // consecutive calls of the same command are counted together
	for i := range calls {
		if calls[i].Error != nil {
			errors++
			m.countErrors(calls[i].Error)
		}
		if calls[i].Cmd == nil {
			continue
		}
		c := &m.byID[calls[i].Cmd.ID]
		if calls[i].Rejected {
			c.rejected.Add(1)
			continue
		}
		if batched++; i+1 == len(calls) || calls[i+1].Cmd != calls[i].Cmd || calls[i+1].Rejected {
			c.recordLatency(c.average(), batched, tracking)
			c.calls.Add(batched)
			batched = 0
		}
		if calls[i].Failed {
			c.failed.Add(1)
		}
	}
	return errors
}
