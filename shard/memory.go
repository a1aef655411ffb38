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

// Memory keeps a node within its maxmemory. It may be used from any goroutine. The section "Memory accounting" of
// ARCHITECTURE.md describes what counts.
type Memory struct {
	engine.Memory
	shards       []*Handle
	idleEvictors chan *evictor
	latencyHook  atomic.Pointer[func(all, longest time.Duration)]

	freeReplicas atomic.Pointer[func() (more bool)]
}

// SetReplicaCollector sets the function that frees a bounded part of the deleted values in the node's replicas, and
// reports whether calling it again can free more. The function must not block.
func (m *Memory) SetReplicaCollector(f func() (more bool)) { m.freeReplicas.Store(&f) }

// Watch makes f be told how long it took each time to evict keys, and how long the one that took longest; nil: nobody
// wants to know.
func (m *Memory) SetLatencyHook(f func(total, longest time.Duration)) {
	if f == nil {
		m.latencyHook.Store(nil)
		return
	}
	m.latencyHook.Store(&f)
}

// keptEvictors is how many evictors are kept: one for each event loop that evicts at the same time.
const maxIdleEvictors = 64

// NewMemory returns the Memory of a node without shards.
func NewMemory() *Memory { return &Memory{idleEvictors: make(chan *evictor, maxIdleEvictors)} }

// Serve sets the node's shards. Nobody may use m meanwhile.
func (m *Memory) SetShards(shards []*Handle) { m.shards = shards }

// Room tells whether a node has any.
type MemoryState uint8

const (
	// Enough: no more is in use than maxmemory allows.
	WithinLimit MemoryState = iota
	// Scarce: more is in use, and keys are being evicted or deleted values are being freed.
	Reclaiming
	// NoRoom: more is in use, and no key may be evicted.
	OutOfMemory
)

// MakeRoom evicts keys as long as the node has more in use than it may, and for a bounded time. own is the shard whose
// mailbox the caller owns, or nil.
func (m *Memory) Reclaim(locked *Handle, o *engine.Eviction) MemoryState {
	if m.OverLimit() && m.Freeing() && m.freeDeleted(locked) {
		return Reclaiming
	}
	switch {
	case !m.OverLimit():
		return WithinLimit
	case o.Policy == keyspace.NoEviction || m.NothingToEvict():
		return OutOfMemory
	}
	var v *evictor
	select {
	case v = <-m.idleEvictors:
	default:
		v = newEvictor(m)
	}
	v.locked = locked
	v.onLatency, v.longest = m.latencyHook.Load(), 0
	began := time.Now()
	result := v.run(began, evictionTimeLimit(o.Tenacity))
	if v.onLatency != nil {
		(*v.onLatency)(time.Since(began), v.longest)
	}
	v.locked, v.onLatency = nil, nil
	select {
	case m.idleEvictors <- v:
	default:
	}
	return result
}

// maxFreeTime is how long one MakeRoom may spend on freeing deleted values.
const maxFreeTime = 500 * time.Microsecond

// freeDeleted frees deleted values until the node is within its limit. It reports whether it stopped early, because time
// ran out or a shard was busy. The caller must then neither evict keys nor refuse a write, because the memory is about to
// become available. own is as in MakeRoom.
func (m *Memory) freeDeleted(locked *Handle) (unfinished bool) {
	for began := time.Now(); m.OverLimit(); {
		if time.Since(began) > maxFreeTime {
			return true
		}
		freed, busy := m.freeShards(locked)
		if f := m.freeReplicas.Load(); f != nil && m.FreeingReplicas.Load() > 0 && (*f)() {
			freed = true
		}
		if !freed {
			return busy && m.OverLimit()
		}
	}
	return false
}

var freeSome = Func(func(e *engine.Engine) { e.FreeDeleted() })

// freeShards frees a bounded part of the deleted values in each shard that is not busy.
func (m *Memory) freeShards(locked *Handle) (freed, busy bool) {
	for _, h := range m.shards {
		switch {
		case !h.Engine.Freeing.Load():
		case h == locked:
			h.Mailbox.Invoke(freeSome)
			freed = true
		case h.Mailbox.TryLockSpin():
			h.Mailbox.Invoke(freeSome)
			h.Mailbox.Unlock()
			freed = true
		default:
			busy = true
		}
	}
	return freed, busy
}

// Keep evicts keys while the node has more in use than it may, for about as long as patience says.
func (m *Memory) EnforceLimit(o *engine.Eviction, timeout time.Duration) {
	for end := time.Now().Add(timeout); m.Reclaim(nil, o) == Reclaiming && time.Now().Before(end); {
		runtime.Gosched() // event loops come first
	}
}

// evictionTime returns how long one MakeRoom may take, as Redis has it: up to 500 µs for a tenacity of 10, then 15 % more
// for each, and as long as it takes for 100.
func evictionTimeLimit(tenacity int) time.Duration {
	const usual = 10
	switch {
	case tenacity <= usual:
		return time.Duration(tenacity) * 50 * time.Microsecond
	case tenacity < 100:
		return time.Duration(500*math.Pow(1.15, float64(tenacity-usual))) * time.Microsecond
	}
	return math.MaxInt64
}

// evictor chooses keys of all shards of a node, and evicts them.
type evictor struct {
	*Memory
	locked         *Handle // see MakeRoom
	pool           evict.Pool
	random         func() uint64 // random numbers
	cumulativeKeys []int64       // how many keys can be evicted in a shard and all before it
	drawsLeft      int           // how often to draw a shard until they are counted again
	current        int           // the shard that is being visited
	victim         *evict.Candidate
	progressed     bool // the last visit has freed memory, or found something
	sampleFunc     Func
	evictFunc      Func
	onLatency      *func(all, longest time.Duration) // see Watch
	longest        time.Duration                     // that it took to remove a key
}

func newEvictor(m *Memory) *evictor {
	v := &evictor{Memory: m, random: rng.New(uint64(time.Now().UnixNano())).Uint64}
	v.sampleFunc, v.evictFunc = v.sample, v.evict
	return v
}

const (
	// evictionsPerLook is after how many keys the evictor looks at the clock.
	evictionsPerClockCheck = 16
	// maxInVain is how often it tries in vain before it looks at all shards.
	maxFailedAttempts = 64
	// maxSurveys is how often it does that while it can evict none of the keys that it finds.
	maxFullPasses = 3
	// surveyTries is how often it then tries to own a busy shard.
	fullPassLockAttempts = 100
	lockRetryDelay       = 50 * time.Microsecond
)

func (v *evictor) run(began time.Time, timeout time.Duration) MemoryState {
	evicted, failures, fullPasses := 0, 0, 0
	for v.OverLimit() {
		switch {
		case v.evictOne():
			failures, fullPasses = 0, 0
			if evicted++; evicted%evictionsPerClockCheck == 0 && time.Since(began) > timeout {
				return Reclaiming
			}
		case failures < maxFailedAttempts:
			failures++
		case !v.sampleAllShards():
			return OutOfMemory
		default:
			if fullPasses++; fullPasses == maxFullPasses {
				return Reclaiming // sagas, or other goroutines, hold what can be evicted
			}
		}
	}
	return WithinLimit
}

// one samples keys of one shard, and evicts the best of those that are known.
func (v *evictor) evictOne() bool {
	if v.visit(v.pickShard(), v.sampleFunc, 1); v.progressed {
		return true // it had something to free
	}
	for {
		c, ok := v.pool.PopBest()
		if !ok {
			return false
		}
		v.victim = c
		if v.visit(c.Shard, v.evictFunc, 1); v.progressed {
			return true
		}
	}
}

// draw returns a shard, each about as often as it has keys to evict.
func (v *evictor) pickShard() int {
	if v.drawsLeft == 0 {
		v.cumulativeKeys, v.drawsLeft = v.cumulativeKeys[:0], len(v.shards)
		n := int64(0)
		for _, h := range v.shards {
			if h.RemotePrimary() == 0 {
				n += 1 + max(h.Engine.Evictable.Load(), 0) // which is old: it may have got some, and lost more than it had
			}
			v.cumulativeKeys = append(v.cumulativeKeys, n)
		}
	}
	v.drawsLeft--
	at := int64(v.random() >> 1 % uint64(max(v.cumulativeKeys[len(v.cumulativeKeys)-1], 1)))
	return min(sort.Search(len(v.cumulativeKeys), func(i int) bool { return v.cumulativeKeys[i] > at }), len(v.shards)-1)
}

// visit runs f on a shard, unless that is not on this node, or busy each time that it tries.
func (v *evictor) visit(at int, f Func, tries int) (visited bool) {
	v.current, v.progressed = at, false
	h := v.shards[at]
	switch {
	case h == v.locked:
	case h.RemotePrimary() != 0 || !tryLock(h, tries):
		return false
	default:
		defer h.Mailbox.Unlock()
	}
	h.Mailbox.Invoke(f)
	return true
}

// acquire takes the ownership of a shard's mailbox. Between two tries it sleeps, as the owner may wait for a processor.
func tryLock(h *Handle, tries int) bool {
	for ; !h.Mailbox.TryLock(); time.Sleep(lockRetryDelay) {
		if tries--; tries == 0 {
			return false
		}
	}
	return true
}

func (v *evictor) sample(e *engine.Engine) {
	if v.progressed = e.FreeDeleted(); !v.progressed {
		e.SampleForEviction(v.current, &v.pool, v.random)
	}
}

func (v *evictor) evict(e *engine.Engine) {
	if v.onLatency == nil {
		v.progressed = e.Evict(v.victim)
		return
	}
	began := time.Now()
	v.progressed = e.Evict(v.victim)
	v.longest = max(v.longest, time.Since(began))
}

// survey looks at all shards, and tells whether there is anything to evict.
func (v *evictor) sampleAllShards() bool {
	v.SetNothingToEvict()
	for i, h := range v.shards {
		if !v.visit(i, func(e *engine.Engine) { v.progressed = e.SampleForEviction(i, &v.pool, v.random) }, fullPassLockAttempts) {
			v.progressed = h.RemotePrimary() == 0 && h.Engine.Evictable.Load() > 0
		}
		if v.progressed {
			v.SetEvictable()
			return true
		}
	}
	return false
}
