package keyspace

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/slot"
)

// A lookup waits for memory up to three times: for its slot's table, a group of that,
// and the record. In a large keyspace that is most of a short command's time. A caller
// with many keys to look up prefetches for all of them first, so that the waits overlap.

const (
	// MaxPrefetch is how many keys are prefetched at once.
	MaxPrefetch = 16
	// prefetchFrom is how many keys a database must have. Fewer keys are in the processor's
	// caches anyway.
	prefetchMinKeys = 64
)

// Prefetcher loads into the processor's cache what lookups of keys need. The caller owns
// their keyspaces. It is reused, and not safe for concurrent use.
type Prefetcher struct {
	list [MaxPrefetch]lookup
	n    int
}

type lookup struct {
	ks  *Keyspace
	key Key
}

// Add adds a key, without a copy of its name. With MaxPrefetch keys it does nothing.
func (a *Prefetcher) Add(ks *Keyspace, db int, in uint16, name []byte) {
	if a.n == MaxPrefetch || ks.dbs[db].keys < prefetchMinKeys {
		return
	}
	c := &a.list[a.n]
	c.ks = ks
	ks.KeyInSlot(&c.key, db, in, name)
	c.key.PrefetchTable(ks)
	a.n++
}

// Prefetch adds the key of the first of these operations, which are for m.
func (a *Prefetcher) AddFirstOp(m *Import, ops []byte) {
	data.PrefetchSlice(m.puts)
	data.PrefetchSlice(m.ks.dbs[0].occupied)
	in, ks := opReader{rest: ops}, m.ks
	if op := in.byte(); op != opPut && op != opDelete && op != opOpen && op != opExpire && op != opPatch {
		return
	}
	db, name := in.index(Databases-1), in.text()
	if of := slot.Of(name); !in.bad && int(of) >= ks.first && int(of) < ks.first+ks.count {
		a.Add(ks, db, of, name)
	}
}

// Fetch begins to load what the lookups of the keys need, and forgets the keys.
func (a *Prefetcher) Fetch() {
	list := a.list[:a.n]
	if len(list) > 1 {
		for i := range list {
			list[i].ks.PrefetchGroup(&list[i].key)
		}
		for i := range list {
			list[i].key.PrefetchPage(list[i].ks)
		}
		for i := range list {
			list[i].ks.PrefetchRecord(&list[i].key)
		}
	}
	clear(list) // names are the caller's memory
	a.n = 0
}

// PrefetchFields begins to load what every command reads of the keyspace itself, which PrefetchTable reads too.
func (ks *Keyspace) PrefetchFields() { data.PrefetchFields(ks, &ks.dbs[0].expiryCursor) }

// PrefetchWrite begins to load what a change needs besides its key's record. Call it some time after PrefetchFields.
func (ks *Keyspace) PrefetchWrite() {
	data.PrefetchSlice(ks.observers)
	data.PrefetchSlice(ks.scratchKey.Name)
	data.PrefetchSlice(ks.dbs[0].occupied)
}

// Prefetch begins to load the memory for the journal's first entry.
func (j *Journal) Prefetch() {
	data.PrefetchSlice(j.undo)
	if data.PrefetchSlice(j.bytes); cap(j.bytes) > lineBytes {
		data.PrefetchSlice(j.bytes[lineBytes:lineBytes])
	}
}

const lineBytes = 64

// PrefetchTable begins to load the table of the key's slot, which PrefetchGroup reads.
func (k *Key) PrefetchTable(ks *Keyspace) {
	if d := &ks.dbs[k.DB]; d.keys > 0 {
		data.PrefetchAll(d.table(ks, k))
		ks.Arena.PrefetchMetadata()
	}
}

// PrefetchPage begins to load what PrefetchRecord reads besides the group. Call it some time after PrefetchGroup.
func (k *Key) PrefetchPage(ks *Keyspace) {
	if d := &ks.dbs[k.DB]; d.keys > 0 {
		d.table(ks, k).PrefetchPage(ks.Arena, k.Hash)
	}
}

// PrefetchGroup begins to load the group of the key's table; false: there is none.
func (ks *Keyspace) PrefetchGroup(k *Key) bool {
	d := &ks.dbs[k.DB]
	return d.keys > 0 && d.table(ks, k).PrefetchGroup(k.Hash)
}

// PrefetchRecord begins to load the key's record. Call it some time after PrefetchGroup.
func (ks *Keyspace) PrefetchRecord(k *Key) {
	if d := &ks.dbs[k.DB]; d.keys > 0 {
		d.table(ks, k).PrefetchRecord(ks.Arena, k.Hash)
	}
}
