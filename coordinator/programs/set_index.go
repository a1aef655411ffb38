package programs

import (
	"bytes"
	"math/bits"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/zeebo/xxh3"
)

// memberIndex is a hash index of the members in a set.Builder's array. It is an open-addressed table of offsets and
// does not allocate per member. The hash is seeded, so that clients cannot choose members that all collide.
type memberIndex struct {
	buckets []uint64 // 0 if empty, otherwise tag<<offsetBits | offset + 1
	mask    uint64
	seed    uint64
}

// offsetBits is the width of a bucket's offset field, enough for a reply of 1 TiB.
const offsetBits = 40

// newMemberIndex returns an index with capacity for n members.
func newMemberIndex(t *saga.Tx, n int) memberIndex {
	buckets := emptyBuckets(t, n)
	return memberIndex{buckets: buckets, mask: uint64(len(buckets) - 1), seed: uint64(t.Call.Now)}
}

// emptyBuckets returns enough empty buckets to index n entries at a load factor of at most one half. The next call may
// reuse their memory.
func emptyBuckets(t *saga.Tx, n int) []uint64 {
	size := bucketCount(n)
	if size > maxReusedBuckets {
		return make([]uint64, size)
	}
	return t.Index(size)
}

func bucketCount(n int) int { return 1 << bits.Len(uint(2*n)) }

// maxReusedBuckets is the size of the largest index whose memory is reused.
const maxReusedBuckets = 4096

// find returns the bucket that holds member, or the empty bucket where it belongs, and the member's tag. Offsets are
// relative to base.
func (x *memberIndex) find(base, member, encoded []byte) (bucket *uint64, tag uint64) {
	h := xxh3.HashSeed(member, x.seed)
	tag = h >> offsetBits
	for i := h & x.mask; ; i = (i + 1) & x.mask {
		bucket = &x.buckets[i]
		if *bucket == 0 {
			return bucket, tag
		}
		// The encoded form starts with the length, so a matching prefix means that the whole member matches.
		if *bucket>>offsetBits == tag && bytes.HasPrefix(base[*bucket&(1<<offsetBits-1)-1:], encoded) {
			return bucket, tag
		}
	}
}

// addAll appends each member that b does not contain yet to b, and indexes it.
func (x *memberIndex) addAll(b *set.Builder, members set.Members) {
	for r := members.Parse(); r.Remaining > 0; {
		member, encoded := r.Next()
		base := b.Bytes()
		if bucket, tag := x.find(base, member, encoded); *bucket == 0 {
			*bucket = tag<<offsetBits | uint64(len(base)+1)
			b.Add(encoded)
		}
	}
}

// indexInPlace indexes members without copying them. Pass the same array to find as its base.
func (x *memberIndex) indexInPlace(members set.Members) {
	for r := members.Parse(); r.Remaining > 0; {
		at := len(members) - len(r.Rest())
		member, encoded := r.Next()
		if bucket, tag := x.find(members, member, encoded); *bucket == 0 {
			*bucket = tag<<offsetBits | uint64(at+1)
		}
	}
}

// appendMissing appends each member that is not in the index to b, without indexing it. It is used for the last set of
// a union, whose members are distinct and are never looked up afterward.
func (x *memberIndex) appendMissing(b *set.Builder, members set.Members) {
	r := members.Parse()
	if b.Len == 0 {
		b.AddAll(r.Remaining, r.Rest())
		return
	}
	for r.Remaining > 0 {
		member, encoded := r.Next()
		if bucket, _ := x.find(b.Bytes(), member, encoded); *bucket == 0 {
			b.Add(encoded)
		}
	}
}
