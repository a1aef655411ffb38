package engine

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/evict"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/ledger"
)

// Memory is a node's ledger, along with the memory that does not count toward maxmemory. It is safe for concurrent use.
//
// If maxmemory is set, each shard reports its size at the end of every command. Otherwise it reports on every tick.
type Memory struct {
	granularity atomic.Int64 // smallest size change that a shard reports, in bytes
	// nothingToEvict is set if no key can be evicted. A shard clears it as soon as it has an evictable key again.
	nothingToEvict atomic.Bool
	// machine is the argument of SetMachineMemory, and maxServed that of SetMaxServed.
	machine, maxServed atomic.Int64
	// EvictsForRepairs is set while the catalog's leader lets nodes evict keys to make room for missing replicas.
	EvictsForRepairs atomic.Bool

	ledger.Ledger
	// FreeingShards and FreeingReplicas count the shards with deleted values whose memory has not been freed yet.
	FreeingShards, FreeingReplicas atomic.Int64

	// callOverhead and callGrowth are the sums of the fields of branchMemory.
	callOverhead, callGrowth atomic.Int64
	// Backlogs holds the changes that wait for the backup archive. They do not count toward maxmemory.
	Backlogs backlog.Pool
	cache    data.ReadCache
}

// A shard's reported size may be off by 1/granularityDivisor of the limit or by minGranularity bytes, whichever is
// more.
const (
	granularityDivisor = 1 << 16
	minGranularity     = 64
)

// SetLimit sets maxmemory in bytes. Zero means no limit.
func (m *Memory) SetLimit(limit int64) {
	m.Ledger.SetLimit(limit)
	m.granularity.Store(max(limit/granularityDivisor, minGranularity))
	m.nothingToEvict.Store(false)
}

// SetMachineMemory sets the bytes that Fits allows a node without maxmemory. Zero means no limit.
func (m *Memory) SetMachineMemory(bytes int64) { m.machine.Store(bytes) }

// SetMaxServed sets the size in bytes to which the node's shards can grow before one of their replicas runs out of
// memory. Zero means no limit.
func (m *Memory) SetMaxServed(bytes int64) { m.maxServed.Store(bytes) }

// One allocation may take the node over maxmemory by 1/overshootDivisor of the limit or by minOvershoot bytes,
// whichever is more, because Redis also lets a write exceed the limit and evicts afterwards.
const (
	overshootDivisor = 4
	minOvershoot     = 16 << 20
)

// Fits reports whether the node and its replicas have room for n more bytes in one of its shards. It reserves nothing.
func (m *Memory) Fits(n int64) bool {
	if most := m.maxServed.Load(); most > 0 && n > minOvershoot && m.Used()-m.Replicas.Load()+n > most {
		return false
	}
	most := m.machine.Load()
	if limit := m.Limit(); limit > 0 {
		most = limit + max(limit/overshootDivisor, minOvershoot)
	}
	return most <= 0 || m.Total()+n <= most
}

// Freeing reports whether Used includes deleted values whose memory has not been freed yet.
func (m *Memory) Freeing() bool { return m.FreeingShards.Load() > 0 || m.FreeingReplicas.Load() > 0 }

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
	// padded is set from a call of MayPad until the next tick. The shard then reports as if maxmemory were set.
	padded bool
	// current is charged with the shard's keyspace, and arriving with that of an import.
	current, arriving ledger.Account
	retired           int64 // the size of the keyspaces that wait to be freed, which is a part of Memory.Transit
}

// reportTransfers reports the data that the shard holds besides its keyspace.
func (a *memoryAccount) reportTransfers(t *transfers) {
	if imp := t.incoming; imp != nil && imp.ks != nil {
		a.arriving.Charge(&a.node.Ledger, ledger.CopyOf(imp.ks, ledger.Idle))
	} else {
		a.arriving.Close()
	}
	var retired int64
	for _, ks := range t.retired {
		retired += ks.Arena.Footprint()
	}
	a.node.Transit.Add(retired - a.retired)
	a.retired = retired
}

// MemoryUsage returns the shard's size as counted toward maxmemory, and its resident size, which includes
// fragmentation. Both are in bytes.
func (e *Engine) MemoryUsage() (used, resident int64) {
	return e.KS.Arena.Footprint(), e.KS.Arena.ResidentFootprint()
}

// reportMemory reports the shard's size to the node's Memory if it has changed by at least minChange bytes.
func (e *Engine) reportMemory(minChange int64) {
	kind, freeing := ledger.Primary, e.KS.HasGarbage()
	if e.assignment.closed {
		kind, freeing = ledger.Idle, false
	}
	if c := ledger.CopyOf(e.KS, kind); c.Differs(e.memory.current.Charged(), minChange) {
		e.memory.current.Charge(&e.memory.node.Ledger, c)
	}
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
