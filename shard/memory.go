package shard

import (
	"math"
	"runtime"
	"sort"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/evict"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Memory keeps a node's data within maxmemory. It is safe for concurrent use. See engine.Memory for what counts as
// data.
type Memory struct {
	engine.Memory
	shards       *List
	idleEvictors chan *evictor
	latencyHook  atomic.Pointer[func(all, longest time.Duration)]

	replicaCollector atomic.Pointer[func() (more bool)]
}

// SetReplicaCollector sets the function that frees deleted values in the node's replicas. Each call to f must do a
// bounded amount of work without blocking, and report whether there is more to free.
func (m *Memory) SetReplicaCollector(f func() (more bool)) { m.replicaCollector.Store(&f) }

// SetLatencyHook sets a function that is called after each round of eviction. It receives the duration of the whole
// round and the duration of the slowest single eviction. A nil f removes the hook.
func (m *Memory) SetLatencyHook(f func(total, longest time.Duration)) {
	if f == nil {
		m.latencyHook.Store(nil)
		return
	}
	m.latencyHook.Store(&f)
}

// maxIdleEvictors is the number of evictors kept for reuse. Each event loop that evicts concurrently needs its own.
const maxIdleEvictors = 64

// NewMemory returns a Memory for the given shards.
func NewMemory(shards *List) *Memory {
	return &Memory{shards: shards, idleEvictors: make(chan *evictor, maxIdleEvictors)}
}

// MemoryState describes a node's memory use relative to maxmemory.
type MemoryState uint8

const (
	// WithinLimit means that memory use does not exceed maxmemory.
	WithinLimit MemoryState = iota
	// Reclaiming means that memory use exceeds maxmemory, and that keys are being evicted or deleted values are being
	// freed.
	Reclaiming
	// OutOfMemory means that memory use exceeds maxmemory and that no key can be evicted.
	OutOfMemory
)

// Reclaim frees deleted values, and then evicts keys, until the node is within maxmemory or a time limit is reached.
// lockedShard is the shard whose mailbox lock the caller holds, or nil if it holds none.
func (m *Memory) Reclaim(lockedShard *Handle, cfg *engine.Eviction) MemoryState {
	if m.OverLimit() && m.Freeing() && m.freeDeleted(lockedShard) {
		return Reclaiming
	}
	switch {
	case !m.OverLimit():
		return WithinLimit
	case cfg.Policy == keyspace.NoEviction || m.NothingToEvict():
		return OutOfMemory
	}
	var ev *evictor
	select {
	case ev = <-m.idleEvictors:
	default:
		ev = newEvictor(m)
	}
	ev.lockedShard = lockedShard
	ev.onLatency, ev.longest = m.latencyHook.Load(), 0
	start := time.Now()
	result := ev.run(start, evictionTimeLimit(cfg.Tenacity))
	if ev.onLatency != nil {
		(*ev.onLatency)(time.Since(start), ev.longest)
	}
	ev.lockedShard, ev.onLatency = nil, nil
	select {
	case m.idleEvictors <- ev:
	default:
	}
	return result
}

// Exhausted reports whether the node is over maxmemory and has nothing left to free or evict. Unlike Reclaim, it has no
// side effects.
func (m *Memory) Exhausted(cfg *engine.Eviction) bool {
	return m.OverLimit() && !m.Freeing() && (cfg.Policy == keyspace.NoEviction || m.NothingToEvict())
}

// maxFreeTime is how long one call of Reclaim may spend freeing deleted values.
const maxFreeTime = 500 * time.Microsecond

// freeDeleted frees deleted values until the node is within its limit. It reports whether it stopped early because time
// ran out or a shard was busy. In that case the caller must neither evict keys nor reject a write, because the memory
// is about to become available. lockedShard is as in Reclaim.
func (m *Memory) freeDeleted(lockedShard *Handle) (unfinished bool) {
	for start := time.Now(); m.OverLimit() && m.Freeing(); {
		if time.Since(start) > maxFreeTime {
			return true
		}
		freed, busy := m.freeShards(lockedShard)
		if f := m.replicaCollector.Load(); f != nil && m.FreeingReplicas.Load() > 0 && (*f)() {
			freed = true
		}
		if !freed {
			return busy && m.OverLimit()
		}
	}
	return false
}

var freeDeletedBatch = operation(func(e *engine.Engine) { e.FreeDeleted() })

// freeShards frees one batch of deleted values in each shard that is not busy.
func (m *Memory) freeShards(lockedShard *Handle) (freed, busy bool) {
	for _, h := range m.shards.All() {
		switch {
		case !h.Stats().Freeing.Load():
		case h == lockedShard:
			h.mailbox.Invoke(freeDeletedBatch)
			freed = true
		case h.TryLockSpin():
			h.mailbox.Invoke(freeDeletedBatch)
			h.Unlock()
			freed = true
		default:
			busy = true
		}
	}
	return freed, busy
}

// EnforceLimit evicts keys until the node is within maxmemory, no key can be evicted, or roughly timeout has passed.
func (m *Memory) EnforceLimit(cfg *engine.Eviction, timeout time.Duration) {
	for end := time.Now().Add(timeout); m.Reclaim(nil, cfg) == Reclaiming && time.Now().Before(end); {
		runtime.Gosched() // let the event loops run first
	}
}

// evictionTimeLimit returns how long one call of Reclaim may evict keys. As in Redis, the limit grows linearly to 500
// µs at a tenacity of 10, then by 15% per step, and is unbounded at 100.
func evictionTimeLimit(tenacity int) time.Duration {
	const defaultTenacity = 10
	switch {
	case tenacity <= defaultTenacity:
		return time.Duration(tenacity) * 50 * time.Microsecond
	case tenacity < 100:
		return time.Duration(500*math.Pow(1.15, float64(tenacity-defaultTenacity))) * time.Microsecond
	}
	return math.MaxInt64
}

// evictor selects keys from all shards of a node and evicts them.
type evictor struct {
	*Memory
	lockedShard    *Handle // see Reclaim
	pool           evict.Pool
	random         func() uint64 // source of random numbers
	cumulativeKeys []int64       // running total of evictable keys, by shard
	drawsLeft      int           // pickShard calls left before cumulativeKeys is rebuilt
	shardIndex     int           // index of the shard being visited
	victim         *evict.Candidate
	progressed     bool // the last visit freed memory or found a candidate
	sampleFunc     operation
	evictFunc      operation
	onLatency      *func(all, longest time.Duration) // see SetLatencyHook
	longest        time.Duration                     // slowest single eviction of this round
}

func newEvictor(m *Memory) *evictor {
	ev := &evictor{Memory: m, random: rng.New(uint64(time.Now().UnixNano())).Uint64}
	ev.sampleFunc, ev.evictFunc = ev.sample, ev.evict
	return ev
}

const (
	// evictionsPerClockCheck is the number of evictions between two checks of the time limit.
	evictionsPerClockCheck = 16
	// maxFailedAttempts is the number of consecutive failed attempts after which the evictor samples all shards.
	maxFailedAttempts = 64
	// maxFullPasses limits how many consecutive passes over all shards may find candidates without evicting any.
	maxFullPasses = 3
	// fullPassLockAttempts is the number of attempts to lock a busy shard during a pass over all shards.
	fullPassLockAttempts = 100
	lockRetryDelay       = 50 * time.Microsecond
)

func (ev *evictor) run(start time.Time, timeout time.Duration) MemoryState {
	evicted, failures, fullPasses := 0, 0, 0
	for ev.OverLimit() {
		switch {
		case ev.evictOne():
			failures, fullPasses = 0, 0
			if evicted++; evicted%evictionsPerClockCheck == 0 && time.Since(start) > timeout {
				return Reclaiming
			}
		case failures < maxFailedAttempts:
			failures++
		case !ev.sampleAllShards():
			return OutOfMemory
		default:
			if fullPasses++; fullPasses == maxFullPasses {
				return Reclaiming // the evictable keys are locked by sagas or other goroutines
			}
		}
	}
	return WithinLimit
}

// evictOne samples the keys of one shard and evicts the best candidate in the pool. It reports whether it freed any
// memory.
func (ev *evictor) evictOne() bool {
	ev.visit(ev.pickShard(), ev.sampleFunc, 1)
	if ev.progressed {
		return true // the shard freed deleted values instead
	}
	for {
		c, ok := ev.pool.PopBest()
		if !ok {
			return false
		}
		ev.victim = c
		ev.visit(c.Shard, ev.evictFunc, 1)
		if ev.progressed {
			return true
		}
	}
}

// pickShard returns a random shard, weighted by the approximate number of evictable keys.
func (ev *evictor) pickShard() int {
	if ev.drawsLeft == 0 {
		shards := ev.shards.All()
		ev.cumulativeKeys, ev.drawsLeft = ev.cumulativeKeys[:0], len(shards)
		n := int64(0)
		for _, h := range shards {
			if h.RemotePrimary() == 0 {
				n += 1 + max(h.Stats().Evictable.Load(), 0) // the count is stale, so it may be too low or even negative
			}
			ev.cumulativeKeys = append(ev.cumulativeKeys, n)
		}
	}
	ev.drawsLeft--
	target := int64(ev.random() >> 1 % uint64(max(ev.cumulativeKeys[len(ev.cumulativeKeys)-1], 1)))
	return min(sort.Search(len(ev.cumulativeKeys), func(i int) bool { return ev.cumulativeKeys[i] > target }),
		len(ev.cumulativeKeys)-1)
}

// visit runs f on a shard and reports whether it did. It gives up if the shard is on another node or is still busy
// after the given number of tries.
func (ev *evictor) visit(index int, f operation, tries int) (visited bool) {
	ev.shardIndex, ev.progressed = index, false
	h := ev.shards.Get(index)
	switch {
	case h == ev.lockedShard:
	case h.RemotePrimary() != 0 || !tryLock(h, tries):
		return false
	default:
		defer h.Unlock()
	}
	h.mailbox.Invoke(f)
	return true
}

// tryLock tries to lock a shard's mailbox. It sleeps between tries, because the lock holder may be waiting for a CPU.
func tryLock(h *Handle, tries int) bool {
	for ; !h.TryLock(); time.Sleep(lockRetryDelay) {
		if tries--; tries == 0 {
			return false
		}
	}
	return true
}

func (ev *evictor) sample(e *engine.Engine) {
	if ev.progressed = e.FreeDeleted(); !ev.progressed {
		e.SampleForEviction(ev.shardIndex, &ev.pool, ev.random)
	}
}

func (ev *evictor) evict(e *engine.Engine) {
	if ev.onLatency == nil {
		ev.progressed = e.Evict(ev.victim)
		return
	}
	start := time.Now()
	ev.progressed = e.Evict(ev.victim)
	ev.longest = max(ev.longest, time.Since(start))
}

// sampleAllShards samples the shards in turn and reports whether any of them has an evictable key. It records the
// answer for NothingToEvict.
func (ev *evictor) sampleAllShards() bool {
	ev.SetNothingToEvict()
	for i, h := range ev.shards.All() {
		if !ev.visit(i, func(e *engine.Engine) {
			ev.progressed = e.SampleForEviction(i, &ev.pool, ev.random)
		}, fullPassLockAttempts) {
			ev.progressed = h.RemotePrimary() == 0 && h.Stats().Evictable.Load() > 0
		}
		if ev.progressed {
			ev.SetEvictable()
			return true
		}
	}
	return false
}
