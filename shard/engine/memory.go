package engine

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/evict"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Memory counts the bytes of data on a node, which is what maxmemory limits. Data means the shards that the node serves
// and its replicas of other nodes' shards. Memory is safe for concurrent use.
//
// If maxmemory is set, each shard reports its size at the end of every command. Otherwise it reports on every tick.
type Memory struct {
	limit       atomic.Int64 // maxmemory, or 0 for no limit
	granularity atomic.Int64 // smallest size change that a shard reports, in bytes
	// nothingToEvict is set if no key can be evicted. A shard clears it as soon as it has an evictable key again.
	nothingToEvict atomic.Bool
	_              [64]byte

	shards atomic.Int64 // bytes of the shards that this node serves
	// Replicas is the size in bytes of this node's replicas of other nodes' shards.
	Replicas atomic.Int64
	_        [64]byte

	// Transit is the size in bytes of shards and replicas that are being imported or are waiting to be freed. They do
	// not count toward maxmemory, because the same keys are counted elsewhere.
	Transit atomic.Int64
	// FreeingShards and FreeingReplicas count the shards with deleted values whose memory has not been freed yet.
	FreeingShards, FreeingReplicas atomic.Int64

	// callOverhead and callGrowth are the sums of the fields of branchMemory.
	callOverhead, callGrowth atomic.Int64
	// Backlogs holds the changes that wait for the backup archive. They do not count toward maxmemory either.
	Backlogs backlog.Pool
}

// A shard's reported size may be off by 1/granularityDivisor of the limit or by minGranularity bytes, whichever is
// more.
const (
	granularityDivisor = 1 << 16
	minGranularity     = 64
)

// SetLimit sets maxmemory in bytes. Zero means no limit.
func (m *Memory) SetLimit(limit int64) {
	m.limit.Store(limit)
	m.granularity.Store(max(limit/granularityDivisor, minGranularity))
	m.nothingToEvict.Store(false)
}

// Limit returns maxmemory in bytes, or 0 if there is no limit.
func (m *Memory) Limit() int64 { return m.limit.Load() }

// Limited reports whether maxmemory is set.
func (m *Memory) Limited() bool { return m.limit.Load() > 0 }

// Used returns the bytes that count toward maxmemory.
func (m *Memory) Used() int64 { return m.shards.Load() + m.Replicas.Load() }

// Freeing reports whether Used includes deleted values whose memory has not been freed yet.
func (m *Memory) Freeing() bool { return m.FreeingShards.Load() > 0 || m.FreeingReplicas.Load() > 0 }

// OverLimit reports whether the node's data exceeds maxmemory.
func (m *Memory) OverLimit() bool {
	limit := m.limit.Load()
	return limit > 0 && m.Used() > limit
}

// NothingToEvict reports whether the last pass over all shards found no evictable key, and no shard has gained one
// since.
func (m *Memory) NothingToEvict() bool { return m.nothingToEvict.Load() }

// SetNothingToEvict records that no key can be evicted. It is called before a pass over all shards; if the pass then
// finds an evictable key, the caller must call SetEvictable.
func (m *Memory) SetNothingToEvict() { m.nothingToEvict.Store(true) }

// SetEvictable records that some key can be evicted.
func (m *Memory) SetEvictable() { m.nothingToEvict.Store(false) }

// memoryAccount holds what a shard has reported to the node's Memory.
type memoryAccount struct {
	node    *Memory // nil if the shard's memory is not accounted for
	limited bool    // maxmemory is set
	bytes   int64   // the shard's contribution to Memory.shards
	transit int64   // the shard's contribution to Memory.Transit
}

// setBytes reports the size of the data that the shard serves, if it has changed by at least minChange bytes.
func (a *memoryAccount) setBytes(n, minChange int64) {
	if change := n - a.bytes; change >= minChange || change <= -minChange || a.bytes == 0 && n != 0 {
		a.bytes = n
		a.node.shards.Add(change)
	}
}

// setTransit reports the size of the data that the shard holds but does not serve.
func (a *memoryAccount) setTransit(n int64) {
	a.node.Transit.Add(n - a.transit)
	a.transit = n
}

// MemoryUsage returns the shard's size as counted toward maxmemory, and its resident size, which includes
// fragmentation. Both are in bytes.
func (e *Engine) MemoryUsage() (used, resident int64) {
	return e.KS.Arena.Footprint(), e.KS.Arena.ResidentFootprint()
}

// arrivalGraceMillis is how long the data of a moved shard stays in transit on its new primary.
const arrivalGraceMillis = 2000

// arrival records the size in bytes of a shard that a move has just brought to this node, and the Unix time in
// milliseconds at which it arrived.
type arrival struct{ bytes, at int64 }

// expire forgets the arrival once its grace period is over, or if the clock has been set back by as much.
func (a *arrival) expire(now int64) {
	if max(now-a.at, a.at-now) >= arrivalGraceMillis {
		*a = arrival{}
	}
}

// cutoverBytes returns how many bytes of an open shard are in transit because of a move's cutover.
//
// The source and the target apply the cutover at different times, and either may hold the other's replica. Such a node
// briefly has the shard twice, which must not cause eviction. The source therefore stops counting the shard when it is
// sealed, and the target starts counting the imported data only after a grace period. The parent of a split counts
// again once it has freed the keys that it dropped, because their size is unknown until then.
func (e *Engine) cutoverBytes() int64 {
	switch {
	case !e.memory.limited || e.assignment.closed:
		return 0
	case e.assignment.sealers&SealForMove != 0, e.KS.HasDropped():
		return e.KS.Arena.Footprint()
	case e.transfers.arrival.bytes == 0:
		return 0
	}
	return min(e.transfers.arrival.bytes, e.KS.Arena.Footprint())
}

// reportMemory reports the shard's size to the node's Memory if it has changed by at least minChange bytes.
func (e *Engine) reportMemory(minChange int64) {
	size, freeing := e.KS.Arena.Footprint()-e.cutoverBytes(), e.KS.HasGarbage()
	if e.assignment.closed {
		size, freeing = 0, false
	}
	e.memory.setBytes(size, minChange)
	if freeing != e.Stats.Freeing.Load() {
		e.Stats.Freeing.Store(freeing)
		if freeing {
			e.memory.node.FreeingShards.Add(1)
		} else {
			e.memory.node.FreeingShards.Add(-1)
		}
	}
	if e.memory.limited && e.memory.node.NothingToEvict() && e.KS.Evictable(e.cfg.Policy) > 0 {
		e.memory.node.SetEvictable()
	}
}

// SampleForEviction offers a random sample of the shard's keys to pool. It returns false if none of the shard's keys
// can be evicted, which includes a shard that is closed or being sealed.
func (e *Engine) SampleForEviction(shard int, pool *evict.Pool, random func() uint64) bool {
	if e.KS.Evictable(e.cfg.Policy) == 0 || e.assignment.closed || e.assignment.sealing {
		return false
	}
	e.KS.Sample(e.cfg.Policy, e.cfg.Samples, random, func(db int, r data.Ref, score uint64) {
		pool.Offer(evict.Candidate{Score: score, Shard: shard, DB: db, Name: e.KS.Arena.Key(r)})
	})
	return true
}

// Evict removes a candidate key to free memory and reports whether it did. It skips a key that a saga has locked or
// that has been used since it was sampled.
func (e *Engine) Evict(c *evict.Candidate) bool {
	if e.assignment.closed || e.Locked(c.DB, c.Name) {
		return false
	}
	var k keyspace.Key
	e.KS.Key(&k, c.DB, c.Name)
	if !e.KS.Evict(e.cfg.Policy, &k, c.Score) {
		return false
	}
	e.Stats.Evictable.Add(-1)
	e.keyChanged(&k)
	if e.outbox.feed != nil {
		e.outbox.feed.AddRemoval(&k, e.cfg.LazyFree.Eviction)
	}
	if e.cfg.Notify&NotifyEvicted != 0 {
		e.notify(&k, "evicted")
	}
	e.notifyShadowAndScans()
	return true
}

// FreeDeleted frees one batch of deleted values and reports whether there was anything to free.
func (e *Engine) FreeDeleted() bool {
	if !e.KS.HasGarbage() {
		return false
	}
	e.KS.Collect(collectPerTick)
	return true
}
