package keyspace

import (
	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/data"
)

// Relocator is an Object that keeps records in the arena.
type Relocator interface {
	// Relocate passes a bounded number of records, starting at pos, to data.Arena.Relocate. It returns the next
	// position, or 0 at the end, and the number of records visited. pos may stem from another object. The order of the
	// elements must not change, because clients expect HKEYS and HVALS of an unchanged hash to correspond.
	Relocate(pos uint64) (next uint64, visited int)
}

const (
	// CompactionDelay is how long, in milliseconds, memory must stay unused before it is compacted. New keys often
	// take the place of deleted ones within that time.
	CompactionDelay = 3000
	// A pass must promise to free minWasteBytes and 1/wasteDivisor of the footprint. The work of compaction is
	// therefore proportional to the amount of data that has been deleted and not replaced.
	minWasteBytes = 128 << 10
	wasteDivisor  = 20
	// compactBatch is the approximate number of records that one call of Compact visits, which takes about 100 µs.
	compactBatch = 1024
	// If invariants are enabled, a keyspace below stressBytes is compacted every stressInterval milliseconds without
	// need, so that the simulation exposes stale references.
	stressBytes    = 256 << 10
	stressInterval = 500
)

// compaction is the state of Compact. A pass visits the tables of each database and then the large values. Its cursor
// holds only numbers, so any change may occur between two steps. At worst, the pass then misses some records.
type compaction struct {
	running  bool
	since    int64 // when memory was last seen to be well used, in Unix milliseconds
	peakKeys int   // the most keys seen since the last pass

	db    int    // Databases stands for the large values
	index int    // index of the table or large value; the two expiry indexes follow the tables of the slots
	pos   uint64 // position within that table or value
}

// Compacting reports whether a compaction pass is in progress.
func (ks *Keyspace) Compacting() bool { return ks.compaction.running }

// Compact does a bounded amount of work to release the memory that deletions have left unused, and reports whether it
// should be called again soon. Call it periodically with the node's time in Unix milliseconds.
//
// Compact invalidates every data.Ref and every slice of a record that is held outside the keyspace, so it must run
// between commands. Journals, observers, scans and imports are not affected, because between commands they refer to
// keys by name or scan position. The values and databases that a journal has detached keep their Refs.
func (ks *Keyspace) Compact(now int64) (hasMore bool) {
	c := &ks.compaction
	if ks.HasGarbage() { // Its records cannot move, and freeing them changes which pages are sparse.
		return false
	}
	if !c.running && !ks.beginCompaction(now) {
		return ks.Arena.Repack()
	}
	for visited := 0; visited < compactBatch; visited++ {
		switch {
		case c.db < Databases:
			visited += ks.compactDatabase(&ks.dbs[c.db])
		case c.index < len(ks.objects):
			visited += ks.compactObject(ks.objects[c.index])
		default:
			ks.Arena.StopDraining()
			*c = compaction{since: now}
			return ks.Arena.Repack()
		}
	}
	return true
}

// beginCompaction starts a pass if one is due, and reports whether it did.
func (ks *Keyspace) beginCompaction(now int64) bool {
	c, tableWaste := &ks.compaction, ks.estimateTableWaste()
	tolerated := max(minWasteBytes, ks.Arena.Footprint()/wasteDivisor)
	switch {
	case c.since == 0 || now < c.since:
		c.since = now
	case invariants.Enabled && ks.Arena.Footprint() < stressBytes:
		if c.running = now-c.since >= stressInterval; c.running {
			ks.Arena.DrainAll()
		}
	case ks.Arena.Unused()+tableWaste <= tolerated:
		c.since = now
	case now-c.since >= CompactionDelay:
		if c.running = ks.Arena.Drain()+tableWaste > tolerated; !c.running {
			ks.Arena.StopDraining()
			c.since = now
		}
	}
	return c.running
}

// estimateTableWaste returns the bytes that tables hold for the keys that have left since the last pass.
func (ks *Keyspace) estimateTableWaste() int64 {
	c, keys := &ks.compaction, 0
	for i := range ks.dbs {
		keys += ks.dbs[i].keys
	}
	c.peakKeys = max(c.peakKeys, keys)
	return int64(c.peakKeys-keys) * data.TableBytes
}

// compactDatabase compacts the table segment at the cursor, and advances the cursor.
func (ks *Keyspace) compactDatabase(d *db) (visited int) {
	c := &ks.compaction
	if d.tables == nil {
		c.db, c.index, c.pos = c.db+1, 0, 0
		return 0
	}
	if c.index == len(d.tables) {
		if c.pos, visited = d.volatile.table.Shrink(ks.Arena, ks.hash, c.pos); c.pos == 0 {
			c.index++
		}
		return visited
	}
	if c.index > len(d.tables) {
		if c.pos, visited = d.fieldIndex.table.Shrink(ks.Arena, ks.hash, c.pos); c.pos == 0 {
			c.db, c.index = c.db+1, 0
		}
		return visited
	}
	t := &d.tables[c.index]
	t.Shrink(ks.Arena, ks.hash, c.pos)
	c.pos, visited = t.Relocate(ks.Arena, c.pos, func(from, to data.Ref) {
		if ks.Arena.Expiry(to) != 0 {
			d.volatile.table.Replace(ks.HashOf(ks.Arena.Key(to)), from, to)
		}
		if ks.HasExpiringFields(to) {
			d.fieldIndex.table.Replace(ks.HashOf(ks.Arena.Key(to)), from, to)
		}
		ks.relink(to)
	})
	if c.pos == 0 {
		c.index++
	}
	return visited
}

// compactObject compacts the part of o at the cursor, and advances the cursor. o may be nil.
func (ks *Keyspace) compactObject(o Object) (visited int) {
	c, next := &ks.compaction, uint64(0)
	if r, ok := o.(Relocator); ok {
		next, visited = r.Relocate(c.pos)
	}
	c.pos = next
	if next == 0 {
		c.index++
	}
	return visited
}
