package index

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// maxShortPostings is the length up to which a posting list is a slice. Most terms are rare, and an almost empty bitmap
// takes far more memory.
const maxShortPostings = 256

// postings is the set of entries that have a term.
type postings struct {
	short []ID // sorted; unused if there is a bitmap
	long  *roaring.Bitmap
}

func (p *postings) add(id ID) {
	if len(p.short) == maxShortPostings {
		p.long, p.short = roaring.BitmapOf(p.short...), nil
	}
	if p.long != nil {
		p.long.Add(id)
		return
	}
	i := len(p.short)
	if i > 0 && id < p.short[i-1] { // Only an ID that is reused can be lower.
		i, _ = slices.BinarySearch(p.short, id)
	}
	p.short = slices.Insert(p.short, i, id)
}

func (p *postings) remove(id ID) {
	if p.long != nil {
		p.long.Remove(id)
		return
	}
	i, _ := slices.BinarySearch(p.short, id)
	p.short = slices.Delete(p.short, i, i+1)
}

func (p *postings) isEmpty() bool { return len(p.short) == 0 && (p.long == nil || p.long.IsEmpty()) }

func (p *postings) len() int {
	if p.long != nil {
		return count(p.long)
	}
	return len(p.short)
}

// work returns the units of work for intersecting the list with a bitmap.
func (p *postings) work() int {
	if p.long != nil {
		return bitmapWork(p.long)
	}
	return 1 + len(p.short)
}

func (p *postings) countWithin(within *roaring.Bitmap) (n uint64) {
	if p.long != nil {
		return p.long.AndCardinality(within)
	}
	for _, id := range p.short {
		if within.Contains(id) {
			n++
		}
	}
	return n
}

// collect adds the entries that are also in within to the set.
func (p *postings) collect(set, within *roaring.Bitmap) {
	if p.long != nil {
		set.Or(roaring.And(p.long, within))
	}
	for _, id := range p.short {
		if within.Contains(id) {
			set.Add(id)
		}
	}
}

func count(set *roaring.Bitmap) int { return int(set.GetCardinality()) }

// bitmapWork returns the units of work for an operation on a whole bitmap.
func bitmapWork(set *roaring.Bitmap) int {
	return 1 + int(set.GetSizeInBytes())/bytesPerUnit
}
