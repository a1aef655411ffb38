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
const ColdKeys = 16 << 10

// Prefetcher is keyspace.Prefetcher for keys on several shards of this node, of which the
// caller owns none. It is reused, and not safe for concurrent use.
type Prefetcher struct {
	list  [MaxPrefetch]lookup
	n     int
	owned []*Handle // by Fetch, until its end
}

type lookup struct {
	h     *Handle
	key   keyspace.Key
	found bool // Fetch owns the shard, and the key may be there
}

// Add adds a key, without a copy of its name. With MaxPrefetch keys it does nothing.
func (a *Prefetcher) Add(h *Handle, db int, in uint16, name []byte) {
	if a.n < MaxPrefetch {
		a.list[a.n] = lookup{h: h, key: keyspace.Key{Name: name, Slot: in, DB: uint8(db)}}
		a.n++
	}
}

// Fetch begins to load what the lookups of the keys need, and forgets the keys. The
// caller owns no shard. Fetch leaves out keys of shards that are busy.
func (a *Prefetcher) Fetch() {
	list := a.list[:a.n]
	if len(list) > 1 {
		for i := range list {
			data.PrefetchLine(list[i].h.Mailbox)
			engine.Prefetch(list[i].h.Engine)
		}
		for i := range list {
			if c := &list[i]; a.own(c.h) {
				ks := c.h.Engine.KS
				ks.KeyInSlot(&c.key, int(c.key.DB), c.key.Slot, c.key.Name)
				c.key.PrefetchTable(ks)
				c.found = true
			}
		}
		for i := range list {
			if c := &list[i]; c.found {
				c.found = c.h.Engine.KS.PrefetchGroup(&c.key)
			}
		}
		for i := range list {
			if c := &list[i]; c.found {
				c.h.Engine.KS.PrefetchRecord(&c.key)
			}
		}
		for _, h := range a.owned {
			h.Mailbox.Release()
		}
		a.owned = a.owned[:0]
	}
	clear(list) // names are the caller's memory
	a.n = 0
}

// FetchWork is Add and Fetch for the first keys that steps of the work name. It returns for how many shards.
func (a *Prefetcher) FetchWork(shards []*Handle, work []engine.Work) (n int) {
	for n < len(work) && (n == 0 || a.n+len(work[n].Steps) <= MaxPrefetch) {
		w := &work[n]
		for i := range w.Steps {
			if s := &w.Steps[i]; s.Key > 0 && s.Each == nil && len(w.Steps) <= engine.FewSteps {
				a.Add(shards[w.Shard], s.DB, slot.Of(s.Args[s.Key]), s.Args[s.Key])
			}
		}
		n++
	}
	a.Fetch()
	return n
}

// own makes Fetch the owner of the shard until its end; false: the shard is busy.
func (a *Prefetcher) own(h *Handle) bool {
	if slices.Contains(a.owned, h) {
		return true
	}
	if !h.Mailbox.TryAcquire() {
		return false
	}
	a.owned = append(a.owned, h)
	return true
}
