package keyspace

import (
	"github.com/troupedb/troupe/shard/data"
)

// expiryIndex holds the records of one database that have an expiry, or those that have expiring fields. All slots
// share it, so it also holds the records that Narrow has dropped until Collect frees them. Code that iterates over it
// must skip those; see isDropped.
type expiryIndex struct {
	table   data.Table
	bySlot  []uint32 // number of records, indexed like db.tables; nil until the first record is added
	dropped int      // number of records in dropped slots
}

// Len returns the number of records that have not been dropped. x may be nil.
func (x *expiryIndex) Len() int {
	if x == nil {
		return 0
	}
	return x.table.Len() - x.dropped
}

func (x *expiryIndex) insert(ks *Keyspace, k *Key, r data.Ref) {
	if x.bySlot == nil {
		x.bySlot = make([]uint32, ks.count)
	}
	x.bySlot[int(k.Slot)-ks.first]++
	x.table.Insert(ks.Arena, ks.hash, k.Hash, r)
}

func (x *expiryIndex) remove(ks *Keyspace, k *Key, r data.Ref) {
	x.bySlot[int(k.Slot)-ks.first]--
	x.table.Remove(ks.Arena, ks.hash, k.Hash, r)
}

// clear empties the index without freeing its records.
func (x *expiryIndex) clear(ks *Keyspace) {
	x.table.Clear(ks.Arena)
	*x = expiryIndex{}
}

// narrow marks the records beyond the first count slots as dropped.
func (x *expiryIndex) narrow(count int) {
	if x.bySlot == nil {
		return
	}
	for _, n := range x.bySlot[count:] {
		x.dropped += int(n)
	}
	x.bySlot = x.bySlot[:count]
}

// isDropped reports whether Narrow has dropped a record of the index.
func (x *expiryIndex) isDropped(ks *Keyspace, r data.Ref) bool {
	return x.dropped > 0 && !ks.Covers(ks.SlotOf(ks.Arena.Key(r)))
}

// removeDropped removes a dropped record of the index that is about to be freed. It does nothing if the index has been
// cleared.
func (x *expiryIndex) removeDropped(ks *Keyspace, r data.Ref) {
	if x.dropped > 0 {
		x.table.Remove(ks.Arena, ks.hash, ks.HashOf(ks.Arena.Key(r)), r)
		x.dropped--
	}
}
