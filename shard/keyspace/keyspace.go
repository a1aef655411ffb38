package keyspace

import (
	"encoding/binary"
	"math/bits"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/zeebo/xxh3"
)

// Databases is the number of databases, which matches Redis's default.
const Databases = 16

// Kind is the type of a value.
type Kind byte

// The kinds that several packages use. Any other data type declares its kind in its own package; see package types. The
// values are encoded in operations, and so must never change.
const (
	String Kind = iota
	List
	Set
	SortedSet
	Hash
	Stream
)

// MaxKinds is the number of kinds that a record's tag can distinguish.
const MaxKinds = 1 << kindBits

// String encodings, which are stored in a record's tag. Small collections are also tagged Raw. Byte values are
// tagged Edited, and large values have the separate encoding named linked.
const (
	Raw    byte = iota
	Int         // the value is 8 bytes, a little-endian int64
	Edited      // raw and modified in place, so OBJECT ENCODING never reports embstr
)

const kindBits = 4

func tag(kind Kind, encoding byte) byte { return byte(kind) | encoding<<kindBits }

// Object is a large value of any kind except String. Implementations embed a Link.
type Object interface {
	link() *Link
	Kind() Kind
	Encoding() string // as reported by OBJECT ENCODING
	Len() int         // number of elements
	MemBytes() int64
	// Release frees the arena memory of up to n elements and reports whether everything has been freed. After the first
	// call to Release, no other method may be called.
	Release(n int) bool
}

// Link points from a large value back to the record of its key.
type Link struct {
	ref       data.Ref // 0 while the value is not stored under a key
	kind      Kind     // used only by Dict, which would otherwise grow by a size class
	cell      sizeCell // where the value is counted; see SetLen
	heapBytes int64    // see SetHeapBytes
}

func (l *Link) link() *Link { return l }

// Key holds a key's name, database, slot and hash. Build it with Keyspace.Key, which does not copy the name.
type Key struct {
	Name []byte
	Hash uint64
	Slot uint16
	DB   uint8
}

// Events is notified of changes that the keyspace makes on its own, such as removing expired keys.
type Events interface {
	// Expired is called after an expired key has been removed.
	Expired(k *Key)
	// HashExpired is called after a hash has been removed because all of its fields had expired. fields is their
	// number. names is nil unless NeedsFieldNames returns true, because a large hash takes long to list.
	HashExpired(k *Key, fields int, names [][]byte)
	NeedsFieldNames() bool
	// FieldsExpired is called after expired fields have been removed from a hash that has other fields. changes is the
	// number of reports that each Observer has received for the removal.
	FieldsExpired(k *Key, names [][]byte, changes int)
}

// Keyspace holds the data of one shard: the keys in the slots [first, first+count). It is not safe for concurrent use.
type Keyspace struct {
	// The fields that most commands write come first, up to the hits and misses in counters. They share one cache line,
	// because each such line has to move whenever another event loop runs a command on the shard.

	// The engine sets the next four fields and OnNewOrMiss for each command.

	// CountLookups makes Find count hits and misses. It is set for read-only commands.
	CountLookups bool
	// NoTouch makes Find leave the access clock unchanged. It is set for clients that use CLIENT NO-TOUCH.
	NoTouch bool
	// HideExpired makes Peek treat an expired key as missing without removing it. It is set for read-only commands
	// while Paused is set.
	HideExpired bool
	// HideKept extends HideExpired to the keys and fields that AccessPolicy.NoExpiry keeps.
	HideKept bool

	clock    uint32 // the access clock that a key gets when it is used now
	now      int64  // in Unix milliseconds
	callTime int64  // see CallTime
	journal  *Journal
	observed bool // there is a journal or an observer
	// Indexed is set by IndexSource while it observes the keyspace. Otherwise it has no writers and no backfill.
	Indexed bool

	// OnNewOrMiss, if not nil, is called with missed false for each key that is created, and with missed true for each
	// miss that Find counts. It is set only while a command is running.
	OnNewOrMiss func(k *Key, missed bool)

	counters counters // for INFO

	Arena *data.Arena
	// Events may be set once, before use.
	Events Events

	// ActiveExpiryOff suspends ExpireSome, as DEBUG SET-ACTIVE-EXPIRE 0 does.
	ActiveExpiryOff bool
	// Paused suspends ExpireSome during CLIENT PAUSE.
	Paused bool

	// DirtyCounts has a bit for each database whose key count may have changed since the field was last cleared.
	// BeforeCountChange, if not nil, is called before the first such change.
	DirtyCounts       uint32
	BeforeCountChange func()

	// Only Narrow changes the slot range. The hash function never changes.
	first, count int
	seed         uint64
	hash         data.Hasher
	patterns     *topology.KeyPatterns // see SetKeyPatterns

	frozen bool // see Freeze

	// Access statistics, for eviction.
	accessPolicy AccessPolicy
	uses         uint64 // number of LFU accesses; seeds the probabilistic increment
	edit         packedEdit

	// The observers, and buffers for reporting changes to them.
	observers      []Observer
	scratchKey     Key    // copy of the key being reported
	scratchElement []byte // copy of the element being reported
	cachedObject   Object // the large value most recently reported; nil if its key may have changed
	cachedKey      Key    // the key of cachedObject

	// Writer is the ID of the saga whose branch is changing the keyspace. It is 0 for all other changes.
	Writer uint64

	// The data. PrefetchFields covers everything up to the first database, so rarely used fields belong after dbs.
	garbage          []garbage    // deleted data that Collect has yet to free
	dropped          []*flushedDB // slots that Narrow has dropped and Collect has yet to free
	dbs              [Databases]db
	objects          []Object // the large values
	objectFree       []uint32 // unused indexes of objects
	objectIndexBytes int64    // the amount currently charged to the arena for objects and objectFree

	expiredScratch []data.Ref // scratch for ExpireSome
	packedScratch  []byte     // scratch for GrowPacked
	compaction     compaction

	// Txns holds the shard's transaction tables. They are kept here so that they go wherever the keys go. Journals and
	// observers do not see their changes; see AppendTxnOps.
	Txns *txn.Tables
	// Backlog holds the shard's changes that are not in the backup archive yet. It also goes wherever the keys go.
	Backlog *backlog.Backlog
	// IndexSource is nil unless the keyspace has been attached to an Indexer.
	IndexSource IndexSource

	standbyPosition string       // see SetStandbyPosition
	definitions     *Definitions // see SetDefinitions
}

type db struct {
	tables       []data.Table // indexed by slot - first; nil until the first key is added
	occupied     []uint64     // bit set of the tables that are not empty
	keys         int
	sizes        *SizeHistogram // nil while tables is nil
	volatile     *expiryIndex   // nil while tables is nil
	expiryCursor uint64         // where the next ExpireSome continues
	meanTTL      int64          // in milliseconds, over the keys that ExpireSome checked last
	slotWeights  slotWeights    // see pickTable
	fieldIndex   *expiryIndex   // the hashes with expiring fields; nil while tables is nil
	fieldCursor  uint64         // like expiryCursor, for fieldIndex
	labels       *labelIndex    // nil until a value with labels is added
}

// New returns an empty keyspace for the slots [first, first+count). seed is the seed of its hash function.
func New(first, count int, seed uint64) *Keyspace {
	return &Keyspace{
		Arena: data.NewArena(), Txns: &txn.Tables{}, Backlog: &backlog.Backlog{},
		first: first, count: count, seed: seed,
		hash: func(key []byte) uint64 { return xxh3.HashSeed(key, seed) },
	}
}

// Close frees the keyspace's memory.
func (ks *Keyspace) Close() {
	ks.DetachIndexes()
	ks.Backlog.Close()
	ks.Arena.Close()
}

// Hasher returns the keyspace's hash function, which the tables of its large values also use.
func (ks *Keyspace) Hasher() data.Hasher { return ks.hash }

// HashOf returns the hash of a name. Unlike a call through Hasher, it does not make name escape to the heap.
func (ks *Keyspace) HashOf(name []byte) uint64 { return xxh3.HashSeed(name, ks.seed) }

// Seed returns the seed of HashOf.
func (ks *Keyspace) Seed() uint64 { return ks.seed }

// Covers reports whether a slot belongs to the keyspace. Keys in other slots must not be looked up.
func (ks *Keyspace) Covers(keySlot uint16) bool { return uint(int(keySlot)-ks.first) < uint(ks.count) }

// Key initializes k for the given name in database db.
func (ks *Keyspace) Key(k *Key, db int, name []byte) {
	ks.KeyInSlot(k, db, ks.SlotOf(name), name)
}

// KeyInSlot initializes k for the given name in database db, using a slot that the caller has already computed.
func (ks *Keyspace) KeyInSlot(k *Key, db int, keySlot uint16, name []byte) {
	k.Name, k.DB, k.Slot = name, uint8(db), keySlot
	k.Hash = ks.HashOf(name)
}

func (d *db) table(ks *Keyspace, k *Key) *data.Table {
	return &d.tables[int(k.Slot)-ks.first]
}

// Peek returns the key's record, or 0 if the key does not exist or has expired. It removes an expired key unless
// HideExpired is set. It does not count as an access.
func (ks *Keyspace) Peek(k *Key) data.Ref {
	d := &ks.dbs[k.DB]
	if d.keys == 0 {
		return 0
	}
	r := d.table(ks, k).Find(ks.Arena, k.Hash, k.Name)
	if r == 0 {
		return 0
	}
	if (hasPassed(ks.Arena.Expiry(r), ks.callTime) ||
		ks.HasExpiringFields(r) && ks.allFieldsExpired(r, ks.callTime)) && !ks.showsExpired() {
		if !ks.HideExpired {
			ks.expire(k, r)
		}
		return 0
	}
	return r
}

// showsExpired reports whether the running command sees expired keys and fields.
func (ks *Keyspace) showsExpired() bool {
	return ks.accessPolicy.NoExpiry && !(ks.HideKept && ks.HideExpired)
}

// PeekIncludingExpired returns the key's record even if the key has expired, or 0 if there is none. It changes nothing.
func (ks *Keyspace) PeekIncludingExpired(k *Key) data.Ref { return ks.lookup(k) }

// IsExpired reports whether the key, or one of its fields, is still stored but has expired. If so, even a read may
// change the key.
func (ks *Keyspace) IsExpired(k *Key) bool {
	r := ks.lookup(k)
	if r == 0 || ks.accessPolicy.NoExpiry {
		return false
	}
	return hasPassed(ks.Arena.Expiry(r), ks.callTime) ||
		ks.HasExpiringFields(r) && hasPassed(ks.FirstFieldExpiry(r), ks.callTime)
}

// Find returns the key's record, or 0 if the key does not exist or has expired. Unlike Peek, it counts as an access.
func (ks *Keyspace) Find(k *Key) data.Ref {
	r := ks.Peek(k)
	if r != 0 {
		switch {
		case ks.NoTouch, ks.accessPolicy.LRM:
		case ks.accessPolicy.LFU:
			ks.countUse(r)
		default:
			ks.Arena.SetClock(r, ks.clock)
		}
	}
	if ks.CountLookups {
		ks.countLookup(r)
		if r == 0 && ks.OnNewOrMiss != nil {
			ks.OnNewOrMiss(k, true)
		}
	}
	return r
}

// Kind returns the type of the record's value.
func (ks *Keyspace) Kind(r data.Ref) Kind { return Kind(ks.Arena.Tag(r) & (1<<kindBits - 1)) }

// IsInt reports whether the string in record r is integer-encoded.
func (ks *Keyspace) IsInt(r data.Ref) bool { return ks.Arena.Tag(r) == tag(String, Int) }

// StringEncoding returns the encoding of the string in record r: Raw, Int or Edited.
func (ks *Keyspace) StringEncoding(r data.Ref) byte { return ks.Arena.Tag(r) >> kindBits }

// IsEdited reports whether the string in record r has been modified in place.
func (ks *Keyspace) IsEdited(r data.Ref) bool { return ks.Arena.Tag(r) == tag(String, Edited) }

// Object returns the large value of record r, or nil if it has none.
func (ks *Keyspace) Object(r data.Ref) Object {
	if !ks.isLinked(r) {
		return nil
	}
	return ks.objects[binary.LittleEndian.Uint32(ks.Arena.Val(r))]
}

// Expiry returns the record's expiry in Unix milliseconds, or 0 if it has none.
func (ks *Keyspace) Expiry(r data.Ref) int64 { return ks.Arena.Expiry(r) }

// willChangeCount must be called before the number of keys in a database changes.
func (ks *Keyspace) willChangeCount(db int) {
	if ks.DirtyCounts == 0 && ks.BeforeCountChange != nil {
		ks.BeforeCountChange()
	}
	ks.DirtyCounts |= 1 << db
}

// insert adds a record for a key that does not exist, and counts it in the given cell.
func (ks *Keyspace) insert(k *Key, t byte, vlen int, cell sizeCell, expiry int64) data.Ref {
	d := &ks.dbs[k.DB]
	if d.tables == nil {
		d.tables = make([]data.Table, ks.count)
		d.occupied = make([]uint64, (ks.count+63)/64)
		d.volatile, d.fieldIndex, d.sizes = &expiryIndex{}, &expiryIndex{}, &SizeHistogram{}
	}
	r := ks.Arena.Alloc(t, k.Name, vlen, expiry)
	ks.Arena.SetClock(r, ks.newClock())
	d.table(ks, k).Insert(ks.Arena, ks.hash, k.Hash, r)
	i := int(k.Slot) - ks.first
	d.occupied[i/64] |= 1 << (i % 64)
	ks.willChangeCount(int(k.DB))
	d.keys++
	d.sizes[cell]++
	if expiry != 0 {
		d.volatile.insert(ks, k, r)
	}
	if t&expiringTag != 0 {
		d.fieldIndex.insert(ks, k, r)
	}
	return r
}

// drop removes the record, which is counted in the given cell, from its tables and frees it. It does not free the
// record's large value.
func (ks *Keyspace) drop(k *Key, r data.Ref, cell sizeCell) {
	d := &ks.dbs[k.DB]
	if ks.Arena.Expiry(r) != 0 {
		d.volatile.remove(ks, k, r)
	}
	if ks.HasExpiringFields(r) {
		d.fieldIndex.remove(ks, k, r)
	}
	t := d.table(ks, k)
	t.Remove(ks.Arena, ks.hash, k.Hash, r)
	if t.Len() == 0 {
		i := int(k.Slot) - ks.first
		d.occupied[i/64] &^= 1 << (i % 64)
	}
	ks.willChangeCount(int(k.DB))
	d.keys--
	d.sizes[cell]--
	ks.Arena.Free(r)
}

// updateRef updates the tables after the key's record has moved from r to newRef.
func (ks *Keyspace) updateRef(k *Key, r, newRef data.Ref, wasVolatile bool) {
	if r == newRef {
		return
	}
	d := &ks.dbs[k.DB]
	d.table(ks, k).Replace(k.Hash, r, newRef)
	if wasVolatile {
		d.volatile.table.Replace(k.Hash, r, newRef)
	}
	if ks.HasExpiringFields(newRef) {
		d.fieldIndex.table.Replace(k.Hash, r, newRef)
	}
}

// addObject registers a large value whose key has record r, and returns its index in ks.objects.
func (ks *Keyspace) addObject(o Object, r data.Ref) uint32 {
	l := o.link()
	l.ref, l.cell = r, cellOf(o.Kind(), o.Len())
	ks.Arena.AddHeapBytes(l.heapBytes)
	if n := len(ks.objectFree); n > 0 {
		i := ks.objectFree[n-1]
		ks.objectFree = ks.objectFree[:n-1]
		ks.objects[i] = o
		return i
	}
	ks.objects = append(ks.objects, o)
	ks.chargeObjectIndex()
	return uint32(len(ks.objects) - 1)
}

// detachObject unregisters and returns the large value of record r.
func (ks *Keyspace) detachObject(r data.Ref) Object {
	i := binary.LittleEndian.Uint32(ks.Arena.Val(r))
	o := ks.objects[i]
	l := o.link()
	l.ref, ks.cachedObject = 0, nil
	ks.Arena.AddHeapBytes(-l.heapBytes)
	if labeled, ok := o.(LabeledObject); ok {
		ks.unindexLabels(labeled.labeledLink())
	}
	ks.objects[i] = nil
	ks.objectFree = append(ks.objectFree, i)
	if len(ks.objectFree) > maxIdleObjectSlots {
		ks.releaseIdleObjectIndex()
	}
	ks.chargeObjectIndex()
	return o
}

// Len returns the number of keys in a database. As in Redis, this includes expired keys that have not been removed yet.
func (ks *Keyspace) Len(db int) int { return ks.dbs[db].keys }

// Volatile returns the number of keys in a database that have an expiry.
func (ks *Keyspace) Volatile(db int) int { return ks.dbs[db].volatile.Len() }

// SlotLen returns the number of keys that a database has in the given slot.
func (ks *Keyspace) SlotLen(db int, keySlot uint16) int {
	if d := &ks.dbs[db]; d.tables != nil {
		return d.tables[int(keySlot)-ks.first].Len()
	}
	return 0
}

// Swap swaps two databases.
func (ks *Keyspace) Swap(a, b int) {
	if ks.journal != nil {
		ks.AddUndo(func() { ks.Swap(a, b) })
	}
	ks.cachedObject = nil
	for _, o := range ks.observers {
		o.Swapped(a, b)
	}
	ks.willChangeCount(a)
	ks.willChangeCount(b)
	ks.dbs[a], ks.dbs[b] = ks.dbs[b], ks.dbs[a]
}

// maxHiddenPicks is the number of expired keys that RandomKey skips under HideExpired.
const maxHiddenPicks = 100

// RandomKey returns the record of a uniformly chosen key, or 0 if the database is empty. It removes any expired keys
// that it encounters. Under HideExpired it skips them instead, and like Redis returns one if it finds no other key
// soon. random supplies random numbers.
func (ks *Keyspace) RandomKey(db int, random func() uint64) data.Ref {
	d := &ks.dbs[db]
	for picks := 0; d.keys > 0; picks++ {
		switch r := d.randomRecord(int(random()%uint64(d.keys)), random); {
		case !ks.hasExpired(r), ks.showsExpired(), ks.HideExpired && picks == maxHiddenPicks:
			return r
		case !ks.HideExpired:
			k := ks.keyOf(db, r)
			ks.expire(&k, r)
		}
	}
	return 0
}

// randomRecord finds the slot that contains the database's key number at, and returns a random record from that slot.
func (d *db) randomRecord(at int, random func() uint64) data.Ref {
	for word, set := range d.occupied {
		for ; set != 0; set &= set - 1 {
			t := &d.tables[word*64+bits.TrailingZeros64(set)]
			if at < t.Len() {
				return t.Random(random)
			}
			at -= t.Len()
		}
	}
	panic("keyspace: fewer keys in the slots than counted")
}

// keyOf returns the Key of a record, with a copy of its name.
func (ks *Keyspace) keyOf(db int, r data.Ref) Key {
	var k Key
	ks.Key(&k, db, append([]byte(nil), ks.Arena.Key(r)...))
	return k
}

// ScanEnd is the position past the last slot.
const ScanEnd = uint64(slot.Count) << data.ScanBits

// Scan calls f for about want records of a database, starting at position pos, and returns the next position. It skips
// expired keys, and stops early at the end of the shard's slots. f must not modify the keyspace.
func (ks *Keyspace) Scan(db int, pos uint64, want int, f func(data.Ref)) (next uint64) {
	return ks.dbs[db].scan(ks, pos, want, func(r data.Ref) {
		if !ks.hasExpired(r) {
			f(r)
		}
	})
}

// Walk calls f for every record of a database, apart from expired keys. f must not modify the keyspace.
func (ks *Keyspace) Walk(db int, f func(data.Ref)) {
	d, visit := &ks.dbs[db], f
	if ks.MayExpire(db) {
		visit = func(r data.Ref) {
			if !ks.hasExpired(r) {
				f(r)
			}
		}
	}
	// Most slots hold few keys, so the tables of 64 slots are prefetched together to overlap their cache misses.
	for i, occupied := range d.occupied {
		table := func(mask uint64) *data.Table { return &d.tables[i*64+bits.TrailingZeros64(mask)] }
		for m := occupied; m != 0; m &= m - 1 {
			table(m).PrefetchGroup(0)
		}
		for m := occupied; m != 0; m &= m - 1 {
			table(m).PrefetchFirstRecords(ks.Arena)
		}
		for m := occupied; m != 0; m &= m - 1 {
			table(m).Walk(ks.Arena, visit)
		}
	}
}

// scan implements Keyspace.Scan, without filtering out expired keys.
func (d *db) scan(ks *Keyspace, pos uint64, want int, f func(data.Ref)) (next uint64) {
	i := int(pos>>data.ScanBits) - ks.first
	within := pos & (1<<data.ScanBits - 1)
	if i < 0 {
		i, within = 0, 0
	}
	visited := 0
	for d.keys > 0 && i < ks.count && visited < want {
		word := d.occupied[i/64] >> (i % 64)
		if word == 0 {
			i, within = (i/64+1)*64, 0
			continue
		}
		if skip := bits.TrailingZeros64(word); skip > 0 {
			i, within = i+skip, 0
		}
		at, done := d.tables[i].Scan(ks.Arena, ks.hash, within, want-visited, func(r data.Ref) {
			visited++
			f(r)
		})
		within = at
		if done {
			i, within = i+1, 0
		}
	}
	if d.keys == 0 || i >= ks.count {
		return uint64(ks.first+ks.count) << data.ScanBits
	}
	return uint64(ks.first+i)<<data.ScanBits | within
}
