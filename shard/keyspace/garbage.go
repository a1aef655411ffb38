package keyspace

import "github.com/troupedb/troupe/shard/data"

// garbage is memory that Collect frees piece by piece.
type garbage interface {
	// Release frees up to n elements and tells whether nothing is left.
	Release(n int) bool
}

// promptElements is up to how many elements an object is freed at once. That is about as much work as an
// ordinary command.
const freeInlineElements = 64

func (ks *Keyspace) discardObject(o Object) {
	if o.Len() > freeInlineElements || !o.Release(freeInlineElements) {
		ks.garbage = append(ks.garbage, o)
	}
}

// Garbage tells whether Collect has work.
func (ks *Keyspace) HasGarbage() bool { return len(ks.garbage) > 0 }

// GarbageLen returns how many large values wait to be freed.
func (ks *Keyspace) GarbageLen() int { return len(ks.garbage) }

// Collect frees up to n elements of deleted large values and databases.
func (ks *Keyspace) Collect(n int) {
	last := len(ks.garbage) - 1
	if last < 0 {
		return
	}
	g := ks.garbage[last]
	ks.garbage[last] = nil
	ks.garbage = ks.garbage[:last]
	if !g.Release(n) { // which may have added garbage
		ks.garbage = append(ks.garbage, g)
		return
	}
	if dead, ok := g.(*flushedDB); ok {
		ks.collected += uint64(dead.db.keys)
	} else {
		ks.collected++
	}
}

// Flush empties a database and returns how many keys it had. Collect frees them later.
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
		ks.garbage = append(ks.garbage, dead)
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

// names returns all keys of a database.
func (ks *Keyspace) allKeys(db int) []Key {
	var names []Key
	tables, all := ks.dbs[db].tables, ks.Len(db)
	for i := 0; i < len(tables) && len(names) < all; i++ {
		if tables[i].Len() == 0 {
			continue
		}
		tables[i].Each(func(r data.Ref) bool {
			names = append(names, ks.keyOf(db, r))
			return true
		})
	}
	return names
}

// deadDB frees the records and objects of a flushed database. It is an Object
// so that a journal can keep it.
type flushedDB struct {
	Link
	ks   *Keyspace
	db   db
	slot int
	pos  uint64 // in the slot's table
	refs []data.Ref
}

func (*flushedDB) Kind() Kind       { return String }
func (*flushedDB) Encoding() string { return "" }
func (d *flushedDB) Len() int       { return d.db.keys }
func (*flushedDB) MemBytes() int64  { return 0 }

// wholeSegments is from how many records on a table's Scan reads whole segments.
const wholeSegmentScanSize = 512

// Release frees the records and objects of the tables, segment by segment. Scan needs the keys of a
// segment's records, so they are freed after it.
func (d *flushedDB) Release(n int) bool {
	d.db.volatile.Clear(d.ks.Arena)
	for n = max(n, wholeSegmentScanSize); n > 0 && d.slot < len(d.db.tables); {
		t := &d.db.tables[d.slot]
		d.refs = d.refs[:0]
		next, done := t.Scan(d.ks.Arena, d.ks.hash, d.pos, wholeSegmentScanSize, func(r data.Ref) { d.refs = append(d.refs, r) })
		for _, r := range d.refs {
			if d.ks.isLinked(r) {
				d.ks.discardObject(d.ks.detachObject(r))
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
