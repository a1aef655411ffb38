package shard

import (
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// MaxPrefetch is the maximum number of keys that are prefetched together.
const MaxPrefetch = keyspace.MaxPrefetch

// PrefetchMinKeys is the number of keys that a node must hold for prefetching to pay off. With fewer keys, most of them
// are already in the CPU caches.
const PrefetchMinKeys = 16 << 10

// Prefetcher loads the memory for upcoming key lookups into the CPU cache. Unlike keyspace.Prefetcher, it locks the
// keys' shards itself, so the caller must not hold their locks. It can be reused, but is not safe for concurrent use.
type Prefetcher struct {
	lookups []lookup
	shards  []*Handle     // distinct shards of the keys
	saga    engine.SagaID // the saga whose tasks run next, or 0 for plain commands
}

type lookup struct {
	h   *Handle
	key keyspace.Key
}

// Add queues a key for the next Fetch without copying its name. It does nothing if MaxPrefetch keys are already queued.
func (p *Prefetcher) Add(h *Handle, db int, keySlot uint16, name []byte) {
	if len(p.lookups) == MaxPrefetch {
		return
	}
	p.lookups = append(p.lookups, lookup{h: h, key: keyspace.Key{Name: name, Slot: keySlot, DB: uint8(db)}})
	if !slices.Contains(p.shards, h) {
		data.PrefetchLine(h)
		p.shards = append(p.shards, h)
	}
}

// Fetch starts loading the memory that lookups of the queued keys will read, and empties the queue. It skips keys on
// busy shards. The caller must not hold any mailbox lock.
func (p *Prefetcher) Fetch() {
	if len(p.lookups) > 1 || len(p.shards) > 1 {
		p.lockShards()
		p.prefetchLookups()
		for _, h := range p.shards {
			h.Unlock()
		}
	}
	clear(p.lookups) // the names point into the caller's memory
	p.lookups, p.shards, p.saga = p.lookups[:0], p.shards[:0], 0
}

// lockShards locks the shards' mailboxes and drops the shards that are busy, along with their keys.
func (p *Prefetcher) lockShards() {
	for _, h := range p.shards {
		data.PrefetchForWrite(h.mailbox)
		h.engine.PrefetchFields()
	}
	total := len(p.shards)
	if p.shards = slices.DeleteFunc(p.shards, func(h *Handle) bool { return !h.TryLock() }); len(p.shards) < total {
		p.lookups = slices.DeleteFunc(p.lookups, func(c lookup) bool { return !slices.Contains(p.shards, c.h) })
	}
}

// prefetchLookups follows one level of pointers at a time for all keys and shards, so that the cache misses overlap.
func (p *Prefetcher) prefetchLookups() {
	for _, h := range p.shards {
		h.engine.KS.PrefetchFields()
	}
	p.prefetchTasks(1)
	for i := range p.lookups {
		l := &p.lookups[i]
		ks := l.h.engine.KS
		if p.saga != 0 && ks.KeyPatterns() != nil { // FetchWork cannot read the patterns before the shard is locked.
			l.key.Slot = ks.SlotOf(l.key.Name)
		}
		if !ks.Covers(l.key.Slot) {
			return // The key was routed with another topology than its shard has.
		}
	}
	for i := range p.lookups {
		l := &p.lookups[i]
		ks := l.h.engine.KS
		ks.KeyInSlot(&l.key, int(l.key.DB), l.key.Slot, l.key.Name)
		l.key.PrefetchTable(ks)
	}
	p.prefetchTasks(2)
	for i := range p.lookups {
		p.lookups[i].h.engine.KS.PrefetchGroup(&p.lookups[i].key)
	}
	p.prefetchTasks(3)
	for i := range p.lookups {
		p.lookups[i].key.PrefetchPage(p.lookups[i].h.engine.KS)
	}
	for i := range p.lookups {
		p.lookups[i].h.engine.KS.PrefetchRecord(&p.lookups[i].key)
	}
}

func (p *Prefetcher) prefetchTasks(depth int) {
	if p.saga != 0 {
		for _, h := range p.shards {
			h.engine.PrefetchTask(p.saga, depth)
		}
	}
}

// FetchWork prefetches the memory needed by the first few elements of work, including their keys, and returns the
// number of elements covered. Each element is one task of the given saga; an element without steps is a task that ends
// the saga.
func (p *Prefetcher) FetchWork(shards []*Handle, saga engine.SagaID, work []engine.Work) (n int) {
	for n < min(len(work), MaxPrefetch) && (n == 0 || len(p.lookups)+len(work[n].Steps) <= MaxPrefetch) {
		w := &work[n]
		if w.Shard >= len(shards) { // The sender knows of a split that this node does not.
			n++
			continue
		}
		h := shards[w.Shard]
		data.PrefetchLine(h)
		p.shards = append(p.shards, h)
		for i := range w.Steps {
			if s := &w.Steps[i]; s.Key > 0 && s.Each == nil && len(w.Steps) <= engine.SmallTaskSteps {
				p.Add(h, s.DB, slot.Of(s.Args[s.Key]), s.Args[s.Key])
			}
		}
		n++
	}
	p.saga = saga
	p.Fetch()
	return n
}
