package ledger

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
)

// Ledger holds a node's totals, in bytes. The zero value is empty and has no limit. It is safe for concurrent use.
type Ledger struct {
	limit        atomic.Int64
	limitsGrowth atomic.Bool // see LimitGrowth
	_            [64]byte

	total, reserved atomic.Int64
	growthLeft      atomic.Int64 // counts only while limitsGrowth is set
	// Replicas is the part of Used that belongs to the shards of other nodes. Only the Ledger changes it.
	Replicas atomic.Int64
	_        [64]byte

	// Transit is the memory that copies occupy beyond Used. Callers add the temporary copies that have no Account.
	Transit atomic.Int64

	mu      sync.Mutex // precedes the lock of an entry
	entries []*entry
	bySlot  map[int]*entry
	placed  bool // Place has been called
}

// SetLimit sets maxmemory. Zero means no limit.
func (l *Ledger) SetLimit(limit int64) {
	if l.limit.Swap(limit) == limit {
		return
	}
	l.LimitGrowth(0, false) // The limits of the replicas have probably changed too.
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries { // The grant is renewed if it fits within the new limit.
		e.update(func() {
			l.total.Add(-e.counted.reserved)
			l.reserved.Add(-e.counted.reserved)
			e.counted.reserved = 0
		})
	}
}

// Limit returns maxmemory, or 0 if there is no limit.
func (l *Ledger) Limit() int64 { return l.limit.Load() }

// Limited reports whether maxmemory is set.
func (l *Ledger) Limited() bool { return l.limit.Load() > 0 }

// Used returns the size of the node's data, which is the shards that it serves or replicates.
func (l *Ledger) Used() int64 { return l.total.Load() - l.reserved.Load() }

// Reserved returns the memory that has been granted to reservations and idle copies.
func (l *Ledger) Reserved() int64 { return l.reserved.Load() }

// Total returns all that counts toward maxmemory. It is one counter, so that nobody sees bytes twice while they are
// being converted.
func (l *Ledger) Total() int64 { return l.total.Load() }

// OverLimit reports whether Total exceeds maxmemory, or the shards have grown by more than LimitGrowth allows.
func (l *Ledger) OverLimit() bool {
	limit := l.limit.Load()
	return limit > 0 && (l.Total() > limit || l.limitsGrowth.Load() && l.growthLeft.Load() < 0)
}

// LimitGrowth lets the shards that the node serves grow by bytes from now on, or without a limit if limited is false. A
// shard that arrives or leaves does not count. An earlier excess is forgiven only if bytes is positive, because the
// shards would otherwise grow by one write with each call.
func (l *Ledger) LimitGrowth(bytes int64, limited bool) {
	if bytes <= 0 && limited {
		bytes = min(bytes, l.growthLeft.Load())
	}
	l.growthLeft.Store(bytes)
	l.limitsGrowth.Store(limited)
}

// Overdraft returns by how much a node may exceed its limit to take back data that the cluster has held before. A full
// node is usually above its limit, because its replicas grow until their own primaries are full.
func Overdraft(limit int64) int64 { return max(limit/8, min(limit/4, 16<<20)) }

// Overdrawn reports whether the node's data exceeds maxmemory by more than its overdraft.
func (l *Ledger) Overdrawn() bool {
	limit := l.limit.Load()
	return limit > 0 && l.Used()-limit > Overdraft(limit)
}

// Place tells the ledger which slots each shard has, and which shards belong on the node. It must be called before the
// node's shards apply topo.
func (l *Ledger) Place(topo *topology.Topology) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.placed = true
	for i := range topo.Assignments { // The parent of a split precedes its child, so their keys never count twice.
		first, count := topo.Range(i)
		e := l.entryLocked(first)
		e.update(func() { e.slots, e.role = count, roleIn(&topo.Assignments[i], topo.Self) })
	}
}

// SetReservations replaces all reservations. bytes holds the full size of each expected shard, by first slot.
func (l *Ledger) SetReservations(bytes map[int]int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for first := range bytes { // iteration order does not matter
		l.entryLocked(first)
	}
	for _, e := range l.entries {
		e.update(func() { e.reservation = bytes[e.first] })
	}
}

// Reserve sets the reservation of one shard, until the next SetReservations.
func (l *Ledger) Reserve(first int, bytes int64) {
	e := l.entry(first)
	e.update(func() { e.reservation = bytes })
}

// Counted returns a shard's part of Total.
func (l *Ledger) Counted(first int) int64 {
	e := l.entry(first)
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.counted.total()
}

// Waiting returns by how much the reservations exceed the memory that they have been granted.
func (l *Ledger) Waiting() (bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		e.mu.Lock()
		bytes += max(0, e.reservation-e.counted.total())
		e.mu.Unlock()
	}
	return bytes
}

func (l *Ledger) entry(first int) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entryLocked(first)
}

// entryLocked returns the entry of a shard, which it creates if necessary. There is at most one for each slot.
func (l *Ledger) entryLocked(first int) *entry {
	e := l.bySlot[first]
	if e != nil {
		return e
	}
	e = &entry{ledger: l, first: first}
	if !l.placed {
		e.slots = topology.SlotCount
	}
	if l.bySlot == nil {
		l.bySlot = map[int]*entry{}
	}
	l.entries, l.bySlot[first] = append(l.entries, e), e
	return e
}
