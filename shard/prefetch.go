package shard

import (
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// MaxPrefetch is how many keys are prefetched at once.
const MaxPrefetch = keyspace.MaxPrefetch

// ColdKeys is how many keys a node must have for prefetching to be worth its cost. With
// fewer keys, most of them are in the processor's caches anyway.
const PrefetchMinKeys = 16 << 10

// Prefetcher is keyspace.Prefetcher for keys on several shards of this node, of which the
// caller owns none. It is reused, and not safe for concurrent use.
type Prefetcher struct {
	list   []lookup
	shards []*Handle     // of the keys, each once
	saga   engine.SagaID // whose tasks come next at these, 0: commands do
}

type lookup struct {
	h   *Handle
	key keyspace.Key
}

// Add adds a key, without a copy of its name. With MaxPrefetch keys it does nothing.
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

// Fetch begins to load what the lookups of the keys need, and forgets the keys. The
// caller owns no shard. Fetch leaves out keys of shards that are busy.
func (a *Prefetcher) Fetch() {
	if len(a.list) > 1 || len(a.shards) > 1 {
		a.lockShards()
		a.prefetchLookups()
		for _, h := range a.shards {
			h.Mailbox.Unlock()
		}
	}
	clear(a.list) // names are the caller's memory
	a.list, a.shards, a.saga = a.list[:0], a.shards[:0], 0
}

// acquire takes the ownership of the shards, and forgets those that are busy.
func (a *Prefetcher) lockShards() {
	for _, h := range a.shards {
		data.PrefetchLine(h.Mailbox)
		h.Engine.PrefetchFields()
	}
	all := len(a.shards)
	if a.shards = slices.DeleteFunc(a.shards, func(h *Handle) bool { return !h.Mailbox.TryLock() }); len(a.shards) < all {
		a.list = slices.DeleteFunc(a.list, func(c lookup) bool { return !slices.Contains(a.shards, c.h) })
	}
}

// follow goes one pointer further at a time, for all keys and shards, so that the waits for memory overlap.
func (a *Prefetcher) prefetchLookups() {
	for _, h := range a.shards {
		h.Engine.KS.PrefetchFields()
	}
	a.prefetchTasks(1)
	for i := range a.list {
		c := &a.list[i]
		ks := c.h.Engine.KS
		ks.KeyInSlot(&c.key, int(c.key.DB), c.key.Slot, c.key.Name)
		c.key.PrefetchTable(ks)
	}
	a.prefetchTasks(2)
	for i := range a.list {
		a.list[i].h.Engine.KS.PrefetchGroup(&a.list[i].key)
	}
	a.prefetchTasks(3)
	for i := range a.list {
		a.list[i].key.PrefetchPage(a.list[i].h.Engine.KS)
	}
	for i := range a.list {
		a.list[i].h.Engine.KS.PrefetchRecord(&a.list[i].key)
	}
}

func (a *Prefetcher) prefetchTasks(depth int) {
	if a.saga != 0 {
		for _, h := range a.shards {
			h.Engine.PrefetchTask(a.saga, depth)
		}
	}
}

// FetchWork is Add and Fetch for the first tasks of a saga that have this work, and for their keys. Work without steps
// ends the saga. It returns for how many tasks.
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
