package keyspace

import (
	"math"

	"github.com/troupedb/troupe/shard/data"
)

// garbage is memory that Collect frees incrementally: an Object or a flushedDB.
type garbage interface {
	Len() int // number of elements or keys
	// Release frees up to n elements and reports whether everything has been freed.
	Release(n int) bool
}

// freeInlineElements is the maximum size, in elements, of an object that is freed immediately instead of by Collect.
// Freeing that many is about as much work as an ordinary command.
const freeInlineElements = 64

// discard frees o now if it is small, and otherwise leaves it to Collect.
func (ks *Keyspace) discard(o garbage) {
	if dead, ok := o.(*flushedDB); ok {
		ks.discardDatabase(dead)
	} else if o.Len() > freeInlineElements || !o.Release(freeInlineElements) {
		ks.garbage = append(ks.garbage, o)
	}
}

// HasGarbage reports whether Collect has anything to free.
func (ks *Keyspace) HasGarbage() bool { return len(ks.garbage) > 0 || ks.HasDropped() }

// GarbageLen returns the number of large values and flushed databases that are waiting to be freed.
func (ks *Keyspace) GarbageLen() int { return len(ks.garbage) }

// Collect frees up to n elements of deleted large values and databases, and a similar amount of dropped slots.
func (ks *Keyspace) Collect(n int) {
	ks.collectDropped(n)
	ks.collectDeleted(n)
}

func (ks *Keyspace) collectDeleted(n int) {
	last := len(ks.garbage) - 1
	if last < 0 {
		return
	}
	g := ks.garbage[last]
	ks.garbage[last] = nil
	ks.garbage = ks.garbage[:last]
	if !g.Release(n) { // Release may itself add garbage
		ks.garbage = append(ks.garbage, g)
		return
	}
	if dead, ok := g.(*flushedDB); ok {
		ks.counters.collected += uint64(dead.db.keys)
	} else {
		ks.counters.collected++
	}
}

// freeInlineKeys is the maximum number of keys in a flushed database that is freed immediately instead of by Collect.
// Without this, a client that flushes many times per second, as test suites do, would pile up empty tables.
const freeInlineKeys = 256

// discardDatabase frees a flushed database now if it is small, and otherwise leaves it to Collect.
func (ks *Keyspace) discardDatabase(dead *flushedDB) {
	ks.garbage = append(ks.garbage, dead)
	if dead.Len() <= freeInlineKeys {
		ks.collectDeleted(math.MaxInt)
	}
}

// Flush empties database n and returns the number of keys removed. If there are many, Collect frees them later.
func (ks *Keyspace) Flush(n int) (keys int) {
	d := &ks.dbs[n]
	if d.keys == 0 {
		return 0
	}
	for _, o := range ks.observers {
		o.Flushed(n)
	}
	ks.willChangeCount(n)
	old := *d
	*d = db{}
	dead := &flushedDB{ks: ks, db: old}
	if ks.journal == nil {
		ks.discardDatabase(dead)
		return old.keys
	}
	ks.AddUndo(func() {
		for _, k := range ks.allKeys(n) {
			ks.erase(&k)
		}
		for _, o := range ks.observers {
			o.Flushed(n)
		}
		ks.willChangeCount(n)
		ks.dbs[n] = dead.db
		if len(ks.observers) > 0 {
			for _, k := range ks.allKeys(n) {
				ks.notify(Observer.Key, &k)
			}
		}
	})
	ks.journal.replaced = append(ks.journal.replaced, dead)
	return old.keys
}

// allKeys returns all keys of a database.
func (ks *Keyspace) allKeys(db int) []Key {
	var keys []Key
	tables, total := ks.dbs[db].tables, ks.Len(db)
	for i := 0; i < len(tables) && len(keys) < total; i++ {
		if tables[i].Len() == 0 {
			continue
		}
		tables[i].Each(func(r data.Ref) bool {
			keys = append(keys, ks.keyOf(db, r))
			return true
		})
	}
	return keys
}

// flushedDB frees the records and objects of a flushed database, or of the slots that Narrow has dropped from a
// database.
type flushedDB struct {
	ks   *Keyspace
	db   db
	slot int
	pos  uint64 // scan position in the slot's table
	refs []data.Ref
}

func (d *flushedDB) Len() int { return d.db.keys }

// wholeSegmentScanSize is a count large enough to make data.Table.Scan read whole segments.
const wholeSegmentScanSize = 512

// Release frees the expiry indexes, and about n records and objects.
func (d *flushedDB) Release(n int) bool {
	d.db.volatile.clear(d.ks)
	d.db.fieldIndex.clear(d.ks)
	return d.releaseRecords(n)
}

// releaseRecords frees about n records and objects, one table segment at a time, and reports whether none remain.
// Table.Scan reads the keys of a segment's records, so the records are freed only after Scan returns.
func (d *flushedDB) releaseRecords(n int) bool {
	for n = max(n, wholeSegmentScanSize); n > 0 && d.slot < len(d.db.tables); {
		t := &d.db.tables[d.slot]
		d.refs = d.refs[:0]
		next, done := t.Scan(d.ks.Arena, d.ks.hash, d.pos, wholeSegmentScanSize, func(r data.Ref) {
			d.refs = append(d.refs, r)
		})
		for _, r := range d.refs {
			d.db.sizes[d.ks.countedCell(r)]--
			if d.ks.isLinked(r) {
				d.ks.discard(d.ks.detachObject(r))
			}
			if d.ks.Expiry(r) != 0 {
				d.db.volatile.removeDropped(d.ks, r)
			}
			if d.ks.HasExpiringFields(r) {
				d.db.fieldIndex.removeDropped(d.ks, r)
			}
			d.ks.Arena.Free(r)
		}
		d.pos = next
		if done {
			t.Clear(d.ks.Arena)
			d.slot++
			d.pos = 0
		}
		n -= 1 + len(d.refs)
	}
	return d.slot == len(d.db.tables)
}
