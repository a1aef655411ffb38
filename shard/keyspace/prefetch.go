package keyspace

import (
	"github.com/troupedb/troupe/shard/data"
)

// A lookup can miss the CPU cache up to three times: on the slot's table, on a group in that table, and on the record.
// In a large keyspace, those misses take most of a short command's time. A caller with many keys to look up prefetches
// all of them first, so that the misses overlap.

const (
	// MaxPrefetch is the maximum number of keys that are prefetched together.
	MaxPrefetch = 16
	// prefetchMinKeys is the number of keys that a database must hold for prefetching to pay off. A smaller database
	// fits in the CPU caches anyway.
	prefetchMinKeys = 64
)

// Prefetcher loads the memory that key lookups will need into the CPU cache. The caller must have exclusive access to
// the keyspaces. A Prefetcher can be reused, and is not safe for concurrent use.
type Prefetcher struct {
	list [MaxPrefetch]lookup
	n    int
}

type lookup struct {
	ks  *Keyspace
	key Key
}

// Add queues a key for the next Fetch without copying its name. It does nothing if MaxPrefetch keys are already queued,
// if the database has fewer than prefetchMinKeys keys, or if the keyspace lacks the slot.
func (p *Prefetcher) Add(ks *Keyspace, db int, keySlot uint16, name []byte) {
	if p.n == MaxPrefetch || ks.dbs[db].keys < prefetchMinKeys || !ks.Covers(keySlot) {
		return
	}
	l := &p.list[p.n]
	l.ks = ks
	ks.KeyInSlot(&l.key, db, keySlot, name)
	l.key.PrefetchTable(ks)
	p.n++
}

// AddFirstOp queues the key of the first operation in ops, which imp is about to apply.
func (p *Prefetcher) AddFirstOp(imp *Import, ops []byte) {
	data.PrefetchSlice(imp.puts)
	data.PrefetchSlice(imp.ks.dbs[0].occupied)
	in, ks := opReader{rest: ops}, imp.ks
	if op := in.byte(); op != opPut && op != opDelete && op != opOpen && op != opExpire && op != opPatch {
		return
	}
	db, name := in.index(Databases-1), in.byteString()
	if keySlot := ks.SlotOf(name); !in.failed && int(keySlot) >= ks.first && int(keySlot) < ks.first+ks.count {
		p.Add(ks, db, keySlot, name)
	}
}

// Fetch starts loading the memory that lookups of the queued keys will read, and empties the queue.
func (p *Prefetcher) Fetch() {
	list := p.list[:p.n]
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
	clear(list) // the names point into the caller's memory
	p.n = 0
}

// PrefetchFields starts loading the Keyspace fields that every command reads. PrefetchTable depends on these fields.
func (ks *Keyspace) PrefetchFields() {
	data.PrefetchForWrite(ks)
	data.PrefetchFields(&ks.Arena, &ks.dbs[0].expiryCursor)
}

// PrefetchWrite starts loading the memory that a write needs in addition to its key's record. Call it some time after
// PrefetchFields.
func (ks *Keyspace) PrefetchWrite() {
	data.PrefetchSlice(ks.observers)
	data.PrefetchSlice(ks.scratchKey.Name)
	data.PrefetchSlice(ks.dbs[0].occupied)
}

// Prefetch starts loading the memory for the journal's first entry.
func (j *Journal) Prefetch() {
	data.PrefetchSlice(j.undo)
	data.PrefetchSlice(j.bytes)
	if cap(j.bytes) > lineBytes {
		data.PrefetchSlice(j.bytes[lineBytes:lineBytes])
	}
}

const lineBytes = 64

// PrefetchTable starts loading the table of the key's slot, which PrefetchGroup reads.
func (k *Key) PrefetchTable(ks *Keyspace) {
	if d := &ks.dbs[k.DB]; d.keys > 0 {
		data.PrefetchAll(d.table(ks, k))
		ks.Arena.PrefetchMetadata()
	}
}

// PrefetchPage starts loading the memory that PrefetchRecord reads in addition to the group. Call it some time after
// PrefetchGroup.
func (k *Key) PrefetchPage(ks *Keyspace) {
	if d := &ks.dbs[k.DB]; d.keys > 0 {
		d.table(ks, k).PrefetchPage(ks.Arena, k.Hash)
	}
}

// PrefetchGroup starts loading the key's group in its table. It returns false if there is no such group.
func (ks *Keyspace) PrefetchGroup(k *Key) bool {
	d := &ks.dbs[k.DB]
	return d.keys > 0 && d.table(ks, k).PrefetchGroup(k.Hash)
}

// PrefetchRecord starts loading the key's record. Call it some time after PrefetchGroup.
func (ks *Keyspace) PrefetchRecord(k *Key) {
	if d := &ks.dbs[k.DB]; d.keys > 0 {
		d.table(ks, k).PrefetchRecord(ks.Arena, k.Hash)
	}
}
