package stats

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/slot"
)

// HotTracker implements HOTKEYS for the clients of one node. While a tracking period is in progress, sessions measure
// the time and the traffic of sampled commands, and the tracker divides them evenly among each command's keys. Outside
// a period, it costs one atomic load per command. It is safe for concurrent use.
type HotTracker struct {
	sampleRatio atomic.Int64 // that of the period in progress, or 0

	mu     sync.Mutex
	period *hotPeriod // the current or last period; nil after Reset
}

// HotOptions holds the options of HOTKEYS START.
type HotOptions struct {
	CPU, Net    bool          // the metrics by which keys are ranked
	Count       int           // the number of keys to report for each metric
	SampleRatio int64         // the average number of commands per sample; at least 1
	Duration    time.Duration // 0 means until Stop
	Slots       []uint16      // the selected slots in ascending order, or nil for all slots
	// KeyPatterns determines which keys the selected slots hold.
	KeyPatterns *topology.KeyPatterns
}

// HotCost is what some commands have cost. Time runs until the reply is ready, as in the slow log, and Bytes includes
// requests and replies.
type HotCost struct {
	Time  time.Duration
	Bytes int64
}

// Add adds other to c.
func (c *HotCost) Add(other HotCost) { c.Time, c.Bytes = c.Time+other.Time, c.Bytes+other.Bytes }

// HotSample is a sampled command.
type HotSample struct {
	Keys argbuf.Packed
	HotCost
}

// HotReport holds the results of a tracking period.
type HotReport struct {
	HotOptions
	Active  bool
	Began   time.Time
	Elapsed time.Duration
	// All is the cost of all sampled commands, and Selected is the cost of those whose first key is in Slots.
	All, Selected HotCost
	// User and System are the CPU times of the process. Overhead is the time that the tracker has spent on ranking.
	User, System, Overhead time.Duration
	// ByTime ranks keys by nanoseconds, and ByBytes by bytes. They may have more than Count entries.
	ByTime, ByBytes []RankedKey
}

// RankedKey is a key with a lower bound on its share of a metric. The name is not a string, because JSON would corrupt
// a binary one.
type RankedKey struct {
	Name   []byte
	Amount int64
}

// hotPeriod is a tracking period. Until it ends, User and System hold the CPU times at its start.
type hotPeriod struct {
	HotReport
	byTime, byBytes Top
}

const (
	// candidatesPerKey is the number of keys that are counted for each one that is reported. Counting more keys makes
	// the ranking more accurate, and every sample slower.
	candidatesPerKey = 4
	// MaxHotKeyLength is the length in bytes of the longest key that a HotTracker ranks.
	MaxHotKeyLength = 1 << 10
)

// ShouldSample reports whether the next command must be measured and passed to Record.
func (t *HotTracker) ShouldSample() bool {
	ratio := t.sampleRatio.Load()
	return ratio != 0 && rand.Int64N(ratio) == 0
}

// Start begins a period and discards the previous results. It returns false if a period is already in progress.
func (t *HotTracker) Start(o HotOptions) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.active(now) {
		return false
	}
	empty := Top{maxKeys: max(topKeys, candidatesPerKey*o.Count), maxKeyLength: MaxHotKeyLength}
	t.period = &hotPeriod{HotReport{HotOptions: o, Active: true, Began: now}, empty, empty}
	t.period.System, t.period.User = CPUTimes()
	t.sampleRatio.Store(o.SampleRatio)
	return true
}

// Active reports whether a period is in progress.
func (t *HotTracker) Active() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.active(time.Now())
}

// active implements Active, and ends a period whose duration has passed. The caller must hold t.mu.
func (t *HotTracker) active(now time.Time) bool {
	p := t.period
	if p != nil && p.Active && p.Duration > 0 && now.Sub(p.Began) >= p.Duration {
		t.end(p.Began.Add(p.Duration))
	}
	return p != nil && p.Active
}

func (t *HotTracker) end(at time.Time) {
	t.sampleRatio.Store(0)
	t.period.measureUntil(at)
	t.period.Active = false
}

// measureUntil sets the elapsed time and the CPU times of a report that has been active until now.
func (r *HotReport) measureUntil(now time.Time) {
	system, user := CPUTimes()
	r.Elapsed, r.System, r.User = now.Sub(r.Began), system-r.System, user-r.User
}

// Stop ends the period and keeps its results. It returns false if no period is in progress.
func (t *HotTracker) Stop() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if !t.active(now) {
		return false
	}
	t.end(now)
	return true
}

// Reset discards the results of the last measurement. It returns false and does nothing while a measurement is running.
func (t *HotTracker) Reset() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active(time.Now()) {
		return false
	}
	t.period = nil
	return true
}

// Record counts a sampled command that has finished.
func (t *HotTracker) Record(s *HotSample) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := time.Now(); t.active(now) {
		t.period.add(s)
		t.period.Overhead += time.Since(now)
	}
}

func (p *hotPeriod) add(s *HotSample) {
	p.All.Add(s.HotCost)
	var scratch [4][]byte
	keys := scratch[:0]
	for key, rest := []byte(nil), s.Keys; len(rest) > 0; keys = append(keys, key) {
		key, rest = rest.Next()
	}
	if len(keys) == 0 || !p.selects(keys[0]) {
		return
	}
	p.Selected.Add(s.HotCost)
	for _, key := range keys {
		if p.CPU {
			p.byTime.Add(key, float64(s.Time)/float64(len(keys)), 1)
		}
		if p.Net {
			p.byBytes.Add(key, float64(s.Bytes)/float64(len(keys)), 1)
		}
	}
}

func (o *HotOptions) selects(key []byte) bool {
	if o.Slots == nil {
		return true
	}
	_, found := slices.BinarySearch(o.Slots, slot.Under(o.KeyPatterns, key))
	return found
}

// Report returns the results so far. ok is false if there has been no period since the last Reset.
func (t *HotTracker) Report() (r HotReport, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	active := t.active(now)
	if t.period == nil {
		return r, false
	}
	if r = t.period.HotReport; active {
		r.measureUntil(now)
	}
	r.ByTime, r.ByBytes = t.period.byTime.ranking(), t.period.byBytes.ranking()
	return r, true
}

// Add adds the results of another node.
func (r *HotReport) Add(other *HotReport) {
	r.All.Add(other.All)
	r.Selected.Add(other.Selected)
	r.User, r.System = r.User+other.User, r.System+other.System
	r.ByTime = mergeRankings(append(r.ByTime, other.ByTime...))
	r.ByBytes = mergeRankings(append(r.ByBytes, other.ByBytes...))
}
