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

// Prefetcher is like keyspace.Prefetcher, but for keys on several shards of this node, none of which the caller has
// locked. It can be reused, and is not safe for concurrent use.
type Prefetcher struct {
	list   []lookup
	shards []*Handle     // distinct shards of the keys
	saga   engine.SagaID // the saga whose tasks run next, or 0 for plain commands
}

type lookup struct {
	h   *Handle
	key keyspace.Key
}

// Add queues a key for the next Fetch without copying its name. It does nothing if MaxPrefetch keys are already queued.
func (a *Prefetcher) Add(h *Handle, db int, in uint16, name []byte) {
	if len(a.list) == MaxPrefetch {
		return
	}
	a.list = append(a.list, lookup{h: h, key: keyspace.Key{Name: name, Slot: in, DB: uint8(db)}})
	if !slices.Contains(a.shards, h) {
		data.PrefetchLine(h)
		a.shards = append(a.shards, h)
	}
}

// Fetch starts loading the memory that lookups of the queued keys will read, and empties the queue. It skips keys on
// busy shards. The caller must not hold any mailbox lock.
func (a *Prefetcher) Fetch() {
	if len(a.list) > 1 || len(a.shards) > 1 {
		a.lockShards()
		a.prefetchLookups()
		for _, h := range a.shards {
			h.Unlock()
		}
	}
	clear(a.list) // the names point into the caller's memory
	a.list, a.shards, a.saga = a.list[:0], a.shards[:0], 0
}

// lockShards locks the shards' mailboxes and drops the shards that are busy, along with their keys.
func (a *Prefetcher) lockShards() {
	for _, h := range a.shards {
		data.PrefetchLine(h.mailbox)
		h.engine.PrefetchFields()
	}
	all := len(a.shards)
	if a.shards = slices.DeleteFunc(a.shards, func(h *Handle) bool { return !h.TryLock() }); len(a.shards) < all {
		a.list = slices.DeleteFunc(a.list, func(c lookup) bool { return !slices.Contains(a.shards, c.h) })
	}
}

// prefetchLookups follows one level of pointers at a time for all keys and shards, so that the cache misses overlap.
func (a *Prefetcher) prefetchLookups() {
	for _, h := range a.shards {
		h.engine.KS.PrefetchFields()
	}
	a.prefetchTasks(1)
	for i := range a.list {
		c := &a.list[i]
		ks := c.h.engine.KS
		ks.KeyInSlot(&c.key, int(c.key.DB), c.key.Slot, c.key.Name)
		c.key.PrefetchTable(ks)
	}
	a.prefetchTasks(2)
	for i := range a.list {
		a.list[i].h.engine.KS.PrefetchGroup(&a.list[i].key)
	}
	a.prefetchTasks(3)
	for i := range a.list {
		a.list[i].key.PrefetchPage(a.list[i].h.engine.KS)
	}
	for i := range a.list {
		a.list[i].h.engine.KS.PrefetchRecord(&a.list[i].key)
	}
}

func (a *Prefetcher) prefetchTasks(depth int) {
	if a.saga != 0 {
		for _, h := range a.shards {
			h.engine.PrefetchTask(a.saga, depth)
		}
	}
}

// FetchWork prefetches for the first few tasks of a saga and for their keys, and returns the number of tasks that it
// covered. An element of work that has no steps represents a task that ends the saga.
func (a *Prefetcher) FetchWork(shards []*Handle, saga engine.SagaID, work []engine.Work) (n int) {
	for n < min(len(work), MaxPrefetch) && (n == 0 || len(a.list)+len(work[n].Steps) <= MaxPrefetch) {
		w := &work[n]
		h := shards[w.Shard]
		data.PrefetchLine(h)
		a.shards = append(a.shards, h)
		for i := range w.Steps {
			if s := &w.Steps[i]; s.Key > 0 && s.Each == nil && len(w.Steps) <= engine.SmallTaskSteps {
				a.Add(h, s.DB, slot.Of(s.Args[s.Key]), s.Args[s.Key])
			}
		}
		n++
	}
	a.saga = saga
	a.Fetch()
	return n
}
