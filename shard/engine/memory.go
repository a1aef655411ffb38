package engine

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/evict"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Memory is what a node has in use. Its shards tell what they take while there is a limit; else, and what else there
// is, is as of the last tick.
type Memory struct {
	limit atomic.Int64 // maxmemory, 0: none
	grain atomic.Int64 // smaller changes of a shard are not told
	// barren tells that no key can be evicted. A shard that has one again takes it back.
	barren  atomic.Bool
	rest    atomic.Int64 // what the shards do not take, without copies and buffers
	copies  atomic.Int64 // of other nodes' shards
	buffers atomic.Int64 // of clients
	_       [64]byte
	shards  atomic.Int64
}

// A shard's share in the node's memory may be off by 1/grainPart of the limit, or by leastGrain bytes.
const (
	grainPart  = 1 << 16
	leastGrain = 64
)

// SetLimit sets maxmemory in bytes, 0: there is none.
func (m *Memory) SetLimit(limit int64) {
	m.limit.Store(limit)
	m.grain.Store(max(limit/grainPart, leastGrain))
	m.barren.Store(false)
}

// SetRest sets what the node has in use beside the records of its shards, in bytes.
func (m *Memory) SetRest(n int64) { m.rest.Store(n) }

// SetCopies sets how many bytes copies of other nodes' shards take, which is not in SetRest.
func (m *Memory) SetCopies(n int64) { m.copies.Store(n) }

// Copies returns what SetCopies has set.
func (m *Memory) Copies() int64 { return m.copies.Load() }

// AddBuffers adds to the bytes in clients' buffers, which are not in SetRest, and returns how many there are now.
func (m *Memory) AddBuffers(n int64) int64 { return m.buffers.Add(n) }

// Limit returns what SetLimit has set.
func (m *Memory) Limit() int64 { return m.limit.Load() }

// Limited tells whether there is a limit.
func (m *Memory) Limited() bool { return m.limit.Load() > 0 }

// Rest returns what the node has in use beside the records of its shards.
func (m *Memory) Rest() int64 { return m.rest.Load() + m.copies.Load() + m.buffers.Load() }

// Used returns what the node has in use, in bytes.
func (m *Memory) Used() int64 { return m.shards.Load() + m.Rest() }

// Over tells whether the node has more in use than it may.
func (m *Memory) Over() bool {
	limit := m.limit.Load()
	return limit > 0 && m.Used() > limit
}

// Barren tells whether no key could be evicted when somebody looked last, and no shard has got one since.
func (m *Memory) Barren() bool { return m.barren.Load() }

// Survey begins a look at all shards. If it finds a key that can be evicted, call Found.
func (m *Memory) Survey() { m.barren.Store(true) }

// Found tells that there is a key to evict.
func (m *Memory) Found() { m.barren.Store(false) }

// weighed is what a shard has told Memory.
type weighed struct {
	memory  *Memory // nil: nobody wants to know
	limited bool    // there is a limit
	told    int64
	apart   int64 // of data that arrives or is being freed, as of the last Tick
	// Evictable is how many keys may be evicted, and OnHeap how many bytes of what the shard takes are in Go's heap,
	// as of the last Tick.
	Evictable, OnHeap atomic.Int64
}

// weight returns what the records in ks take, with their places in tables.
func weight(ks *keyspace.Keyspace) int64 { return ks.Arena.Used() + data.TableBytes*ks.Arena.Records }

func onHeap(ks *keyspace.Keyspace) int64 { return ks.Arena.OnHeap + data.TableBytes*ks.Arena.Records }

func resident(ks *keyspace.Keyspace) int64 { return ks.Arena.Resident() }

// apart adds up what is measured of data that arrives, or has moved away and is being freed.
func apart(e *Engine, measure func(*keyspace.Keyspace) int64) (n int64) {
	if m := e.imports; m != nil && m.ks != nil {
		n += measure(m.ks)
	}
	for _, ks := range e.retired {
		n += measure(ks)
	}
	return n
}

// publish updates what others may read of the shard.
func publish(e *Engine) {
	e.Resident.Store(resident(e.KS) + apart(e, resident))
	keys := 0
	for db := range keyspace.Databases {
		keys += e.KS.Len(db)
	}
	e.Keys.Store(int64(keys))
	e.Changed.Store(e.Changes)
	e.Ran.Store(e.Commands)
	e.OnHeap.Store(onHeap(e.KS) + apart(e, onHeap))
	if e.cfg != nil {
		e.Evictable.Store(int64(keyspace.Evictable(e.KS, e.cfg.Policy)))
	}
	if e.apart = apart(e, weight); e.memory != nil {
		weigh(e, 1)
	}
}

// Weights returns what the records of the shard take, with their places in tables and without garbage of Go's heap, and
// what is held for them, with fragmentation.
func Weights(e *Engine) (used, held int64) {
	tables := func(ks *keyspace.Keyspace) int64 { return data.TableBytes * ks.Arena.Records }
	return weight(e.KS) + apart(e, weight), resident(e.KS) + apart(e, resident) + tables(e.KS) + apart(e, tables)
}

// weigh tells the node's Memory what the shard takes, if that has changed by least bytes.
func weigh(e *Engine, least int64) {
	now := weight(e.KS) + e.apart
	if change := now - e.told; change >= least || change <= -least {
		e.told = now
		e.memory.shards.Add(change)
	}
	if e.limited && e.memory.Barren() && keyspace.Evictable(e.KS, e.cfg.Policy) > 0 {
		e.memory.Found()
	}
}

// Sample offers the pool some random keys of the shard. It returns false if none can be evicted.
func Sample(e *Engine, shard int, pool *evict.Pool, next func() uint64) bool {
	if keyspace.Evictable(e.KS, e.cfg.Policy) == 0 || e.closed || e.sealing {
		return false
	}
	keyspace.Sample(e.KS, e.cfg.Policy, e.cfg.Samples, next, func(db int, r data.Ref, score uint64) {
		pool.Offer(evict.Candidate{Score: score, Shard: shard, DB: db, Name: e.KS.Arena.Key(r)})
	})
	return true
}

// Evict removes a key to make room, unless a saga has locked it, or it has been used since it was offered.
func Evict(e *Engine, c *evict.Candidate) bool {
	if e.closed || e.Locked(c.DB, c.Name) {
		return false
	}
	var k keyspace.Key
	e.KS.Key(&k, c.DB, c.Name)
	if !keyspace.Evict(e.KS, e.cfg.Policy, &k, c.Score) {
		return false
	}
	e.Evictable.Add(-1)
	if e.changed(&k); e.feed != nil {
		e.feed.Gone(&k)
	}
	if e.cfg.Notify&NotifyEvicted != 0 {
		e.notify(&k, NotifyEvicted, "evicted")
	}
	e.record()
	return true
}

// Free frees some of what was deleted before, and tells whether there was any.
func Free(e *Engine) bool {
	if !e.KS.Garbage() && len(e.retired) == 0 {
		return false
	}
	e.KS.Collect(collectPerTick)
	e.collectRetired()
	e.apart = apart(e, weight)
	return true
}
