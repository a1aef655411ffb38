package keyspace

import (
	"encoding/binary"
	"fmt"
	"math/bits"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/intset"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
)

// Each database keeps a histogram of the sizes of its values, so that INFO never has to scan keys. The invariant is
// that every record is counted once, in the cell that countedCell returns. A record has no room for its cell, so the
// cell of a string or small collection is derived from the value, which a write has in the CPU cache anyway. A write
// touches the histogram only if the size crosses a power of two.

// SizeBins is the number of bins per kind in a SizeHistogram. Bin 0 counts the size 0, and bin i counts the sizes in
// [2^(i-1), 2^i). The last bin also counts all larger sizes.
const SizeBins = 34

// SizeHistogram counts strings by their length in bytes, and lists, sets, sorted sets and hashes by their number of
// elements. Its last cell counts the values of all other kinds.
type SizeHistogram [otherKinds + 1]int64

// sizeCell is an index into a SizeHistogram.
type sizeCell uint8

const otherKinds = sizeCell(Hash+1) * SizeBins

// Bins returns the bins of a kind, which must be String, List, Set, SortedSet or Hash.
func (h *SizeHistogram) Bins(kind Kind) []int64 { return h[int(kind)*SizeBins:][:SizeBins] }

// Add adds the counts of other to h.
func (h *SizeHistogram) Add(other *SizeHistogram) {
	for i := range h {
		h[i] += other[i]
	}
}

// Sizes returns the histogram of a database, which must not be empty. The caller must not modify it. Keys that Narrow
// has dropped are counted until Collect frees them.
func (ks *Keyspace) Sizes(db int) *SizeHistogram { return ks.dbs[db].sizes }

func cellOf(kind Kind, size int) sizeCell {
	if kind > Hash {
		return otherKinds
	}
	return sizeCell(kind)*SizeBins + sizeCell(min(bits.Len(uint(size)), SizeBins-1))
}

// contentCell returns the cell of a string or small collection with the given tag.
func contentCell(t byte, content []byte) sizeCell {
	switch kind := Kind(t & (MaxKinds - 1)); {
	case t == tag(String, Int):
		return cellOf(String, num.IntLen(int64(binary.LittleEndian.Uint64(content))))
	case kind == String:
		return cellOf(String, len(content))
	default:
		return cellOf(kind, packedLen(kind, content))
	}
}

// packedLen returns the number of elements in a small collection, or 0 for a kind that has no bins of its own.
func packedLen(kind Kind, content []byte) int {
	switch {
	case kind > Hash, len(content) <= listpack.Start:
		return 0
	case kind == Set && IsIntset(content):
		return intset.Set(content).Len()
	case kind == List, kind == Set:
		return listpack.Pack(content).Len()
	}
	if pack, triples := HashPack(content); triples {
		return pack.Len() / TripleWidth
	}
	return listpack.Pack(content).Len() / 2
}

// packedEdit identifies the small collection that is between EditPacked and StorePacked, if any. Its cell is saved
// because the caller changes the content in place.
type packedEdit struct {
	ref  data.Ref
	cell sizeCell
}

// countedCell returns the cell in which record r is counted, and ends the edit of r if there is one.
func (ks *Keyspace) countedCell(r data.Ref) sizeCell {
	switch {
	case r == ks.edit.ref:
		ks.edit.ref = 0
		return ks.edit.cell
	case ks.isLinked(r):
		return ks.Object(r).link().cell
	}
	return contentCell(ks.Arena.Tag(r), ks.Arena.Val(r))
}

// recount moves one value of a database from one cell to another.
func (ks *Keyspace) recount(db uint8, from, to sizeCell) {
	if from != to {
		sizes := ks.dbs[db].sizes
		sizes[from]--
		sizes[to]++
	}
}

// SetLen records that a large list, set, sorted set or hash now has n elements. l is its embedded Link. Such an Object
// calls SetLen after every change to its length.
func (ks *Keyspace) SetLen(l *Link, n int) {
	if l.ref == 0 {
		return
	}
	if cell := cellOf(Kind(l.cell/SizeBins), n); cell != l.cell {
		ks.recount(ks.databaseOf(l.ref), l.cell, cell)
		l.cell = cell
	}
}

// databaseOf returns the number of the database that holds record r.
func (ks *Keyspace) databaseOf(r data.Ref) uint8 {
	var k Key
	for ks.Key(&k, 0, ks.Arena.Key(r)); k.DB < Databases; k.DB++ {
		if ks.lookup(&k) == r {
			return k.DB
		}
	}
	panic("keyspace: cannot find the key of a large value")
}

// CheckSizes recounts all values and returns an error if a histogram is wrong. It is meant for tests, and checks
// nothing while the histograms include dropped keys.
func (ks *Keyspace) CheckSizes() error {
	for db := range ks.dbs {
		if ks.dbs[db].sizes == nil || ks.HasDropped() {
			continue
		}
		var want SizeHistogram
		for _, k := range ks.allKeys(db) {
			if r := ks.lookup(&k); ks.isLinked(r) {
				want[cellOf(ks.Kind(r), ks.Object(r).Len())]++
			} else {
				want[contentCell(ks.Arena.Tag(r), ks.Arena.Val(r))]++
			}
		}
		if got := *ks.Sizes(db); got != want {
			return fmt.Errorf("database %d: the histogram of sizes is %v, but the values add up to %v", db, got, want)
		}
	}
	return nil
}
