package keyspace

import (
	"github.com/troupedb/troupe/shard/data"
)

// MaxHotKeyBytes is the length to which SplitPoint.HotKey is truncated.
const MaxHotKeyBytes = 128

// SplitPoint describes how a weight, such as bytes or commands, is distributed over the slots of a shard. Shares are
// between 0 and 1. The zero value means that there is no weight.
type SplitPoint struct {
	// At is the first slot of the upper part in the most even division. It is 0 if no boundary has weight on both
	// sides. UpperShare is the share of that part.
	At         int
	UpperShare float64
	// HotSlot is the heaviest slot, and HotShare is its share. HotKey is one of its keys, or "" if none is known.
	HotSlot  int
	HotShare float64
	HotKey   string
}

// Dominated reports whether one slot has most of the weight, so that no split can halve it.
func (p SplitPoint) Dominated() bool { return p.HotShare > 0.5 }

// Median returns At, or 0 if p is Dominated.
func (p SplitPoint) Median() int {
	if p.Dominated() {
		return 0
	}
	return p.At
}

// NewSplitPoint returns the SplitPoint for the weights of the slots from first onward. It leaves HotKey empty.
func NewSplitPoint(first int, weights []int64) (p SplitPoint) {
	total, hot := int64(0), 0
	for i, w := range weights {
		if total += w; w > weights[hot] {
			hot = i
		}
	}
	if total == 0 {
		return p
	}
	p.HotSlot, p.HotShare = first+hot, float64(weights[hot])/float64(total)
	upper, best := total, int64(0)
	for i, w := range weights {
		if smaller := min(upper, total-upper); smaller > best {
			best, p.At, p.UpperShare = smaller, first+i, float64(upper)/float64(total)
		}
		upper -= w
	}
	return p
}

// SplitPointByBytes reads at most maxSizeSamples records and maxObjectSamples large values.
const (
	maxSizeSamples   = 1024
	maxObjectSamples = 512
)

// SplitPointByBytes estimates how the keyspace's bytes are distributed over its slots. It can miss a value that is far
// larger than thousands of others. random supplies random numbers.
func (ks *Keyspace) SplitPointByBytes(random func() uint64) SplitPoint {
	weights, largest := make([]int64, ks.count), make([]data.Ref, ks.count)
	sizes := make([]int64, ks.count) // of the keys in largest
	add := func(r data.Ref, size int64, represents int) {
		keySlot := ks.SlotOf(ks.Arena.Key(r))
		if !ks.Covers(keySlot) { // A dropped object has yet to be freed.
			return
		}
		i := int(keySlot) - ks.first
		if weights[i] += size * int64(represents); size > sizes[i] {
			largest[i], sizes[i] = r, size
		}
	}
	ks.sampleRecords(random, add)
	// Large values are sampled separately, because a few of them can outweigh all other keys.
	for _, r := range ks.Arena.HugeRecords() {
		if len(ks.Arena.Key(r)) < data.MinExtentSize && ks.isKey(r) { // A huge name would take long to hash.
			add(r, ks.Arena.Bytes(r), 1)
		}
	}
	stride := 1 + len(ks.objects)/maxObjectSamples
	for start := 0; start < len(ks.objects); start += stride {
		if i := start + int(random()%uint64(stride)); i < len(ks.objects) && ks.objects[i] != nil {
			add(ks.objects[i].link().ref, ks.objects[i].MemBytes(), stride)
		}
	}
	p := NewSplitPoint(ks.first, weights)
	if p.HotShare > 0 {
		name := ks.Arena.Key(largest[p.HotSlot-ks.first])
		p.HotKey = string(name[:min(len(name), MaxHotKeyBytes)])
	}
	return p
}

// isKey reports whether r is the record of a key, as opposed to an element or garbage.
func (ks *Keyspace) isKey(r data.Ref) bool {
	for db := range ks.dbs {
		if ks.dbs[db].keys == 0 {
			continue
		}
		if k := ks.keyOf(db, r); ks.Covers(k.Slot) && ks.lookup(&k) == r {
			return true
		}
	}
	return false
}

// sampleRecords calls f for records that are evenly spaced in slot order, with the size of each in bytes and the number
// of records that it represents. It skips huge records.
func (ks *Keyspace) sampleRecords(random func() uint64, f func(r data.Ref, size int64, represents int)) {
	keys := 0
	for db := range ks.dbs {
		keys += ks.Len(db)
	}
	stride, passed := 1+keys/maxSizeSamples, 0
	for db := range ks.dbs {
		for i := range ks.dbs[db].tables {
			t := &ks.dbs[db].tables[i]
			for passed += t.Len(); passed >= stride; passed -= stride {
				if r := t.Random(random); ks.Arena.Bytes(r) < data.HugeRecordBytes {
					f(r, ks.Arena.Bytes(r)+data.TableBytes, stride)
				}
			}
		}
	}
}
