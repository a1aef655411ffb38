package engine

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/evict"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Memory counts the bytes of data on a node, which is what maxmemory limits. It is safe for concurrent use. The section
// "Memory accounting" of ARCHITECTURE.md describes the model.
//
// While there is a limit, a shard reports its size at the end of every command. Without one it reports on every tick.
type Memory struct {
	limit       atomic.Int64 // maxmemory, 0: none
	granularity atomic.Int64 // smaller changes of a shard are not told
	// barren tells that no key can be evicted. A shard that has one again takes it back.
	nothingToEvict atomic.Bool
	_              [64]byte

	shards atomic.Int64 // bytes of the shards that this node serves
	// Replicas is the bytes of this node's replicas of other nodes' shards.
	Replicas atomic.Int64
	_        [64]byte

	// Transit is the bytes of shards and replicas that are arriving, or are no longer needed. They do not count toward
	// maxmemory, because the same keys are counted somewhere else.
	Transit atomic.Int64
	// FreeingShards and FreeingReplicas count the shards with deleted values whose memory has not been freed yet.
	FreeingShards, FreeingReplicas atomic.Int64
}

// A shard's share in the node's memory may be off by 1/grainPart of the limit, or by leastGrain bytes.
const (
	granularityDivisor = 1 << 16
	minGranularity     = 64
)

// SetLimit sets maxmemory in bytes, 0: there is none.
func (m *Memory) SetLimit(limit int64) {
	m.limit.Store(limit)
	m.granularity.Store(max(limit/granularityDivisor, minGranularity))
	m.nothingToEvict.Store(false)
}

// Limit returns what SetLimit has set.
func (m *Memory) Limit() int64 { return m.limit.Load() }

// Limited tells whether there is a limit.
func (m *Memory) Limited() bool { return m.limit.Load() > 0 }

// Used returns the bytes that count toward maxmemory.
func (m *Memory) Used() int64 { return m.shards.Load() + m.Replicas.Load() }

// Freeing reports whether Used includes deleted values whose memory has not been freed yet.
func (m *Memory) Freeing() bool { return m.FreeingShards.Load() > 0 || m.FreeingReplicas.Load() > 0 }

// Over tells whether the node has more in use than it may.
func (m *Memory) OverLimit() bool {
	limit := m.limit.Load()
	return limit > 0 && m.Used() > limit
}

// Barren tells whether no key could be evicted when somebody looked last, and no shard has got one since.
func (m *Memory) NothingToEvict() bool { return m.nothingToEvict.Load() }

// Survey begins a look at all shards. If it finds a key that can be evicted, call Found.
func (m *Memory) SetNothingToEvict() { m.nothingToEvict.Store(true) }

// Found tells that there is a key to evict.
func (m *Memory) SetEvictable() { m.nothingToEvict.Store(false) }

// weighed is what a shard has told Memory.
type memoryAccount struct {
	memory          *Memory // nil: nobody wants to know
	limited         bool    // there is a limit
	reportedBytes   int64   // its part of Memory.shards
	reportedTransit int64   // its part of Memory.Transit
	// Freeing reports whether the shard is counted in Memory.FreeingShards.
	Freeing atomic.Bool
	// Evictable is how many keys may be evicted, as of the last Tick.
	Evictable atomic.Int64
	// Utilization is data.Arena.Utilization in thousandths, as of the last Tick.
	Utilization atomic.Int64
}

// transitBytes returns the size of the data that the engine holds but does not serve: a move that is arriving, data that
// is being freed after a move, and whatever a closed shard has.
func (e *Engine) transitBytes() (n int64) {
	if e.closed {
		n += e.KS.Arena.Footprint()
	}
	if m := e.imports; m != nil && m.ks != nil {
		n += m.ks.Arena.Footprint()
	}
	for _, ks := range e.retired {
		n += ks.Arena.Footprint()
	}
	return n
}

// publish updates what others may read of the shard.
func (e *Engine) publishStats() {
	e.Resident.Store(e.KS.Arena.ResidentFootprint())
	e.Utilization.Store(int64(1000 * e.KS.Arena.Utilization()))
	keys := 0
	for db := range keyspace.Databases {
		keys += e.KS.Len(db)
	}
	e.Keys.Store(int64(keys))
	e.ChangeCount.Store(e.Changes)
	e.CommandCount.Store(e.Commands)
	if e.cfg != nil {
		e.Evictable.Store(int64(e.KS.Evictable(e.cfg.Policy)))
	}
	if e.memory != nil {
		e.reportMemory(1)
		transit := e.transitBytes()
		e.memory.Transit.Add(transit - e.reportedTransit)
		e.reportedTransit = transit
	}
}

// Weights returns the bytes of the shard that count toward maxmemory, and the same with fragmentation.
func (e *Engine) MemoryUsage() (used, resident int64) {
	return e.KS.Arena.Footprint(), e.KS.Arena.ResidentFootprint()
}

// weigh tells the node's Memory what the shard takes, if that has changed by least bytes.
func (e *Engine) reportMemory(minChange int64) {
	now, freeing := e.KS.Arena.Footprint(), e.KS.HasGarbage()
	if e.closed {
		now, freeing = 0, false
	}
	if change := now - e.reportedBytes; change >= minChange || change <= -minChange || e.reportedBytes == 0 && now != 0 {
		e.reportedBytes = now
		e.memory.shards.Add(change)
	}
	if freeing != e.Freeing.Load() {
		if e.Freeing.Store(freeing); freeing {
			e.memory.FreeingShards.Add(1)
		} else {
			e.memory.FreeingShards.Add(-1)
		}
	}
	if e.limited && e.memory.NothingToEvict() && e.KS.Evictable(e.cfg.Policy) > 0 {
		e.memory.SetEvictable()
	}
}

// Sample offers the pool some random keys of the shard. It returns false if none can be evicted.
func (e *Engine) SampleForEviction(shard int, pool *evict.Pool, next func() uint64) bool {
	if e.KS.Evictable(e.cfg.Policy) == 0 || e.closed || e.sealing {
		return false
	}
	e.KS.Sample(e.cfg.Policy, e.cfg.Samples, next, func(db int, r data.Ref, score uint64) {
		pool.Offer(evict.Candidate{Score: score, Shard: shard, DB: db, Name: e.KS.Arena.Key(r)})
	})
	return true
}

// Evict removes a key to make room, unless a saga has locked it, or it has been used since it was offered.
func (e *Engine) Evict(c *evict.Candidate) bool {
	if e.closed || e.Locked(c.DB, c.Name) {
		return false
	}
	var k keyspace.Key
	e.KS.Key(&k, c.DB, c.Name)
	if !e.KS.Evict(e.cfg.Policy, &k, c.Score) {
		return false
	}
	e.Evictable.Add(-1)
	if e.keyChanged(&k); e.feed != nil {
		e.feed.AddRemoval(&k)
	}
	if e.cfg.Notify&NotifyEvicted != 0 {
		e.notify(&k, NotifyEvicted, "evicted")
	}
	e.notifyRecorders()
	return true
}

// Free frees some of what was deleted before, and tells whether there was any.
func (e *Engine) FreeDeleted() bool {
	if !e.KS.HasGarbage() {
		return false
	}
	e.KS.Collect(collectPerTick)
	return true
}
