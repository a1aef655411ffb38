package programs

import (
	"bytes"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/zeebo/xxh3"
)

// elementIndex finds elements by member. It is an open-addressed table of indexes into a list. The hash is seeded, so
// that clients cannot choose members that all collide.
type elementIndex struct {
	buckets []uint64 // 0 if empty, otherwise tag<<offsetBits | index + 1
	mask    uint64
	seed    uint64
}

// newElementIndex returns an index with capacity for n elements.
func newElementIndex(t *saga.Tx, n int) elementIndex {
	buckets := emptyBuckets(t, n)
	return elementIndex{buckets: buckets, mask: uint64(len(buckets) - 1), seed: uint64(t.Call.Now)}
}

// find returns the bucket that holds member, or the empty bucket where it belongs, and the member's tag.
func (x *elementIndex) find(list []zsetElement, member []byte) (bucket *uint64, tag uint64) {
	h := xxh3.HashSeed(member, x.seed)
	tag = h >> offsetBits
	for i := h & x.mask; ; i = (i + 1) & x.mask {
		bucket = &x.buckets[i]
		if *bucket == 0 || *bucket>>offsetBits == tag && bytes.Equal(list[*bucket&(1<<offsetBits-1)-1].member, member) {
			return bucket, tag
		}
	}
}
