package keyspace

import (
	"encoding/binary"
	"math/bits"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/zeebo/xxh3"
)

// Databases is the number of databases, Redis's default.
const Databases = 16

// Kind is the type of a value.
type Kind byte

// The kinds, numbered as in Redis's own files.
const (
	String Kind = iota
	List
	Set
	SortedSet
	Hash
	Stream
)

// kindNames are the answers of TYPE.
var kindNames = [...]string{"string", "list", "set", "zset", "hash", "stream"}

func (k Kind) String() string { return kindNames[k] }

// Encodings of strings, in a record's tag. Small collections are Raw too. For large ones see
// packed.go.
const (
	Raw    byte = iota
	Int         // the value is 8 bytes, a little-endian int64
	Edited      // raw, and changed in place: OBJECT ENCODING never reports embstr
)

const kindBits = 4

func tag(kind Kind, encoding byte) byte { return byte(kind) | encoding<<kindBits }

// Object is a large value of any kind but String. It embeds a Link.
type Object interface {
	link() *Link
	Kind() Kind
	Encoding() string // as OBJECT ENCODING names it
	Len() int         // elements
	MemBytes() int64
	// Release frees the arena memory of up to n elements, and tells whether all is freed. After
	// it, only Release may be called.
	Release(n int) bool
}

// Link has the key's record of a large value.
type Link struct {
	at        data.Ref // 0 while no key has the value
	heapBytes int64    // see SetHeapBytes
}

func (l *Link) link() *Link { return l }

// Key is a key's name, database, slot and hash. Make it with Keyspace.Key, which does not copy the
// name.
type Key struct {
	Name []byte
	Hash uint64
	Slot uint16
	DB   uint8
}

// Events takes what the keyspace does by itself.
type Events interface {
	// Expired is called after the key was removed because its time had come.
	Expired(k *Key)
}

// Keyspace is the data of one shard: the slots [first, first+count).
type Keyspace struct {
	Arena *data.Arena
	// Events may be set once, before use.
	Events Events
	// ActiveExpiryOff suspends ExpireSome, as DEBUG SET-ACTIVE-EXPIRE 0 does.
	ActiveExpiryOff bool
	// CountLookups makes Find count hits and misses. It is set for commands that only read.
	CountLookups bool
	// Untouched makes Find leave the access clock as it is. It is set for commands of clients that say so.
	NoTouch bool
	// Counted has a bit for each database whose number of keys may have changed since the
	// field was last set to zero, and BeforeCount, if not nil, is called before the first.
	DirtyCounts       uint32
	BeforeCountChange func()

	counters

	clock        uint32
	accessPolicy AccessPolicy
	// Paused suspends ExpireSome during CLIENT PAUSE. Hiding, which is set for commands that only read then, makes Peek pass over
	// a key whose time has come and leave it where it is.
	Paused, HideExpired bool
	uses                uint64 // counted with LFU, as a seed for random numbers

	first, count int
	garbage      []garbage
	hash         data.Hasher
	seed         uint64
	now          int64
	expiryCutoff int64 // keys with an expiry up to then have expired: now, but see EndBy
	journal      *Journal
	observers    []Observer
	observed     bool // there is a journal or an observer

	// Tell, if not nil, is told of each new key, and of each that Find looks for in vain (missed) and would count. It is set while
	// a command runs.
	OnNewOrMiss    func(k *Key, missed bool)
	scratchKey     Key    // a copy
	scratchElement []byte // a copy of an element
	cachedObject   Object // the large value of the last report, nil: its key may have changed
	cachedKey      Key    // of toldOf

	dbs        [Databases]db // PrefetchFields fetches all before, and the first
	objects    []Object
	objectFree []uint32
	// objectIndexBytes is what objects and objectFree have been charged with.
	objectIndexBytes int64
	expiredScratch   []data.Ref // scratch of ExpireSome
	packedScratch    []byte     // scratch of Spacious
}

type db struct {
	tables       []data.Table // by slot - first; nil until the first key
	occupied     []uint64     // bit set of the tables that are not empty
	keys         int
	volatile     data.Table  // the records that have an expiry
	expiryCursor uint64      // where ExpireSome goes on
	meanTTL      int64       // of the keys that ExpireSome has checked last, in milliseconds
	slotWeights  slotWeights // see draw
}

// New returns an empty keyspace for count slots from first on. seed is for its hash function.
func New(first, count int, seed uint64) *Keyspace {
	return &Keyspace{
		Arena: data.NewArena(),
		first: first, count: count, seed: seed,
		hash: func(key []byte) uint64 { return xxh3.HashSeed(key, seed) },
	}
}

// Close gives the memory back.
func (ks *Keyspace) Close() { ks.Arena.Close() }

// Hasher returns the shard's hash function, which the tables of its large values use too.
func (ks *Keyspace) Hasher() data.Hasher { return ks.hash }

// HashOf returns the hash of a name. Unlike with Hasher, the compiler sees that name does not
// escape.
func (ks *Keyspace) HashOf(name []byte) uint64 { return xxh3.HashSeed(name, ks.seed) }

// Key fills k for name in database db.
func (ks *Keyspace) Key(k *Key, db int, name []byte) {
	ks.KeyInSlot(k, db, slot.Of(name), name)
}

// KeyInSlot is Key when the slot is known already.
func (ks *Keyspace) KeyInSlot(k *Key, db int, in uint16, name []byte) {
	k.Name, k.DB, k.Slot = name, uint8(db), in
	k.Hash = ks.HashOf(name)
}

// Advance sets the time, in Unix milliseconds. Time never goes back.
func (ks *Keyspace) Advance(now int64) {
	if now > ks.now {
		ks.now, ks.expiryCutoff = now, now
		ks.clock = uint32(now/1000) & data.ClockMask
	}
}

// Now returns the time of the last Advance.
func (ks *Keyspace) Now() int64 { return ks.now }

func (d *db) table(ks *Keyspace, k *Key) *data.Table {
	return &d.tables[int(k.Slot)-ks.first]
}

// Peek returns the record of the key, or 0. It does not count as an access.
func (ks *Keyspace) Peek(k *Key) data.Ref {
	d := &ks.dbs[k.DB]
	if d.keys == 0 {
		return 0
	}
	r := d.table(ks, k).Find(ks.Arena, k.Hash, k.Name)
	if r == 0 {
		return 0
	}
	if at := ks.Arena.Expiry(r); at != 0 && at <= ks.expiryCutoff && !ks.accessPolicy.NoExpiry {
		if !ks.HideExpired {
			ks.expire(k, r)
		}
		return 0
	}
	return r
}

// Stored returns the record of the key, also if it has expired, or 0. It changes nothing.
func (ks *Keyspace) PeekIncludingExpired(k *Key) data.Ref { return ks.lookup(k) }

// Due tells whether the key exists and has expired.
func (ks *Keyspace) IsExpired(k *Key) bool {
	r := ks.lookup(k)
	if r == 0 {
		return false
	}
	at := ks.Arena.Expiry(r)
	return at != 0 && at <= ks.expiryCutoff && !ks.accessPolicy.NoExpiry
}

// Find is Peek that counts as an access.
func (ks *Keyspace) Find(k *Key) data.Ref {
	r := ks.Peek(k)
	if r != 0 {
		switch {
		case ks.NoTouch:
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

// IsInt tells whether the string in record r is kept as an integer.
func (ks *Keyspace) IsInt(r data.Ref) bool { return ks.Arena.Tag(r) == tag(String, Int) }

// StringEncoding returns how the string in record r is kept: Raw, Int or Edited.
func (ks *Keyspace) StringEncoding(r data.Ref) byte { return ks.Arena.Tag(r) >> kindBits }

// IsEdited tells whether the string in record r was changed in place.
func (ks *Keyspace) IsEdited(r data.Ref) bool { return ks.Arena.Tag(r) == tag(String, Edited) }

// Object returns the large value of record r, nil if it has none.
func (ks *Keyspace) Object(r data.Ref) Object {
	if !ks.isLinked(r) {
		return nil
	}
	return ks.objects[binary.LittleEndian.Uint32(ks.Arena.Val(r))]
}

// Expiry returns the record's expiry in Unix milliseconds, 0 if it has none.
func (ks *Keyspace) Expiry(r data.Ref) int64 { return ks.Arena.Expiry(r) }

// willCount is called before the number of a database's keys changes.
func (ks *Keyspace) willChangeCount(db int) {
	if ks.DirtyCounts == 0 && ks.BeforeCountChange != nil {
		ks.BeforeCountChange()
	}
	ks.DirtyCounts |= 1 << db
}

// insert adds a record for a key that has none.
func (ks *Keyspace) insert(k *Key, t byte, vlen int, expiry int64) data.Ref {
	d := &ks.dbs[k.DB]
	if d.tables == nil {
		d.tables = make([]data.Table, ks.count)
		d.occupied = make([]uint64, (ks.count+63)/64)
	}
	r := ks.Arena.Alloc(t, k.Name, vlen, expiry)
	ks.Arena.SetClock(r, ks.newClock())
	d.table(ks, k).Insert(ks.Arena, ks.hash, k.Hash, r)
	i := int(k.Slot) - ks.first
	d.occupied[i/64] |= 1 << (i % 64)
	ks.willChangeCount(int(k.DB))
	d.keys++
	if expiry != 0 {
		d.volatile.Insert(ks.Arena, ks.hash, k.Hash, r)
	}
	return r
}

// drop removes the record from its tables and frees it, without its large value.
func (ks *Keyspace) drop(k *Key, r data.Ref) {
	d := &ks.dbs[k.DB]
	if ks.Arena.Expiry(r) != 0 {
		d.volatile.Remove(ks.Arena, ks.hash, k.Hash, r)
	}
	t := d.table(ks, k)
	t.Remove(ks.Arena, ks.hash, k.Hash, r)
	if t.Len() == 0 {
		i := int(k.Slot) - ks.first
		d.occupied[i/64] &^= 1 << (i % 64)
	}
	ks.willChangeCount(int(k.DB))
	d.keys--
	ks.Arena.Free(r)
}

// moved tells the tables that record r of the key is now at to.
func (ks *Keyspace) updateRef(k *Key, r, to data.Ref, wasVolatile bool) {
	if r == to {
		return
	}
	d := &ks.dbs[k.DB]
	d.table(ks, k).Replace(k.Hash, r, to)
	if wasVolatile {
		d.volatile.Replace(k.Hash, r, to)
	}
}

// addObject adds a large value, whose key has record r, and returns its number.
func (ks *Keyspace) addObject(o Object, r data.Ref) uint32 {
	l := o.link()
	l.at = r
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

// takeObject removes the object of record r from the list of objects.
func (ks *Keyspace) detachObject(r data.Ref) Object {
	i := binary.LittleEndian.Uint32(ks.Arena.Val(r))
	o := ks.objects[i]
	l := o.link()
	l.at, ks.cachedObject = 0, nil
	ks.Arena.AddHeapBytes(-l.heapBytes)
	ks.objects[i] = nil
	ks.objectFree = append(ks.objectFree, i)
	if len(ks.objectFree) > maxIdleObjectSlots {
		ks.releaseIdleObjectIndex()
	}
	ks.chargeObjectIndex()
	return o
}

// Len returns the number of keys in a database. Like Redis, it counts expired keys that still use
// memory.
func (ks *Keyspace) Len(db int) int { return ks.dbs[db].keys }

// Volatile returns the number of keys in a database that have an expiry.
func (ks *Keyspace) Volatile(db int) int { return ks.dbs[db].volatile.Len() }

// SlotLen returns the number of keys of a database in a slot.
func (ks *Keyspace) SlotLen(db int, in uint16) int {
	if d := &ks.dbs[db]; d.tables != nil {
		return d.tables[int(in)-ks.first].Len()
	}
	return 0
}

// Swap exchanges two databases.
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

// Random returns the record of a random key, 0 if there is none. Every key is equally likely. It
// removes expired keys that it finds. next returns random numbers.
func (ks *Keyspace) Random(db int, next func() uint64) data.Ref {
	d := &ks.dbs[db]
	for d.keys > 0 {
		at := int(next() % uint64(d.keys))
		r := d.nth(at, next)
		expiry := ks.Arena.Expiry(r)
		if expiry == 0 || expiry > ks.now || ks.accessPolicy.NoExpiry {
			return r
		}
		k := ks.keyOf(db, r)
		ks.expire(&k, r)
	}
	return 0
}

// nth returns a random record of the slot that holds key number at.
func (d *db) nth(at int, next func() uint64) data.Ref {
	for word, set := range d.occupied {
		for ; set != 0; set &= set - 1 {
			t := &d.tables[word*64+bits.TrailingZeros64(set)]
			if at < t.Len() {
				return t.Random(next)
			}
			at -= t.Len()
		}
	}
	panic("keyspace: fewer keys in the slots than counted")
}

// keyOf makes the Key of a record, with a copy of its name.
func (ks *Keyspace) keyOf(db int, r data.Ref) Key {
	var k Key
	ks.Key(&k, db, append([]byte(nil), ks.Arena.Key(r)...))
	return k
}

// ScanEnd is the position past the last slot.
const ScanEnd = uint64(slot.Count) << data.ScanBits

// Scan calls f with about want records of a database from position pos on, or fewer at the end of
// the shard's slots, and returns the next position. It skips expired keys. f must not change the
// keyspace.
func (ks *Keyspace) Scan(db int, pos uint64, want int, f func(data.Ref)) (next uint64) {
	return ks.dbs[db].scan(ks, pos, want, func(r data.Ref) {
		if e := ks.Arena.Expiry(r); e == 0 || e > ks.now {
			f(r)
		}
	})
}

// scan is Scan with expired keys.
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
