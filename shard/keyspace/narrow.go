package keyspace

import (
	"slices"

	"github.com/troupedb/troupe/shard/data"
)

// Narrow keeps the first count slots and drops the others, which a split has given to another shard. It does nothing if
// the keyspace has no more than count slots. It takes time in proportion to the number of slots, because Collect frees
// the keys later.
//
// Running scans are closed. Other observers are not notified, and must have no pending changes. No journal may refer to
// the keyspace.
func (ks *Keyspace) Narrow(count int) {
	if count >= ks.count {
		return
	}
	ks.CloseScans()
	for n := range ks.dbs {
		if d := &ks.dbs[n]; d.tables != nil {
			ks.willChangeCount(n)
			if dropped := d.narrow(count); dropped.keys > 0 {
				ks.dropped = append(ks.dropped, &flushedDB{ks: ks, db: dropped})
			}
		}
	}
	ks.count, ks.cachedObject = count, nil
	// A split commits only while nothing is prepared, so data with a prepared transaction predates the seal and has
	// lost writes. The transaction cannot be restored, because it may name dropped keys.
	ks.Txns.DropPrepared()
	if ks.Indexed {
		ks.IndexSource.Narrowed()
	}
}

// CloseScans closes the keyspace's running snapshot scans.
func (ks *Keyspace) CloseScans() {
	for _, o := range slices.Clone(ks.observers) {
		if scan, ok := o.(scanObserver); ok {
			scan.Close()
		}
	}
}

// narrow keeps the first count slots and returns the others. Both parts share the expiry indexes and the histogram.
func (d *db) narrow(count int) (dropped db) {
	dropped = db{tables: d.tables[count:], volatile: d.volatile, fieldIndex: d.fieldIndex, sizes: d.sizes}
	for i := count; i < len(d.tables); i++ {
		dropped.keys += d.tables[i].Len()
		d.occupied[i/64] &^= 1 << (i % 64)
	}
	d.tables, d.occupied = d.tables[:count], d.occupied[:(count+63)/64]
	d.keys, d.slotWeights = d.keys-dropped.keys, slotWeights{}
	d.volatile.narrow(count)
	d.fieldIndex.narrow(count)
	return dropped
}

// HasDropped reports whether the arena still holds keys that Narrow has dropped.
func (ks *Keyspace) HasDropped() bool { return len(ks.dropped) > 0 }

// droppedKeyCost is the work of freeing a dropped key, in elements. It includes the removal from the expiry index.
const droppedKeyCost = 4

// collectDropped frees the equivalent of about n elements of the slots that Narrow has dropped.
func (ks *Keyspace) collectDropped(n int) {
	if ks.HasDropped() && ks.dropped[0].releaseRecords(n/droppedKeyCost) {
		ks.dropped = slices.Delete(ks.dropped, 0, 1)
	}
}

// StartAt restricts a new scan to the slots from first onward, and leaves out the transaction tables. first must be one
// of the keyspace's slots, other than the lowest.
func (s *SnapshotScan) StartAt(first int) {
	s.start = uint64(first) << data.ScanBits
	for db, d := range s.dbs {
		d.pos = s.start
		for skipped := s.ks.first; skipped < first && d.visited < s.ks.Len(db); skipped++ {
			d.visited += s.ks.SlotLen(db, uint16(skipped))
		}
	}
}
