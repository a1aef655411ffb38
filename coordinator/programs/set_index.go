package programs

import (
	"bytes"
	"math/bits"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/zeebo/xxh3"
)

// memberIndex finds members in the array that a set.Builder is building: an
// open-addressed table of offsets, with no allocation for a member. It is seeded,
// so that no client can choose members that all collide.
type memberIndex struct {
	buckets []uint64 // 0: free; else tag<<offsetBits | offset + 1
	mask    uint64
	seed    uint64
}

// offsetBits is how many bits a bucket has for an offset. That is enough for a TiB of reply.
const offsetBits = 40

// newMemberIndex returns an index that has room for n members.
func newMemberIndex(t *saga.Tx, n int) memberIndex {
	buckets := emptyBuckets(t, n)
	return memberIndex{buckets: buckets, mask: uint64(len(buckets) - 1), seed: uint64(t.Now)}
}

// bucketsOf returns free buckets for an index of n things, which are at most half full. The next call uses them again.
func emptyBuckets(t *saga.Tx, n int) []uint64 {
	size := 1 << bits.Len(uint(2*n))
	if size > maxReusedBuckets {
		return make([]uint64, size)
	}
	return t.Index(size)
}

// keptIndex is the largest index whose memory is kept.
const maxReusedBuckets = 4096

// find returns the bucket of a member of the array at base, or the free one for it, and the member's tag.
func (x *memberIndex) find(base, member, encoded []byte) (bucket *uint64, tag uint64) {
	h := xxh3.HashSeed(member, x.seed)
	tag = h >> offsetBits
	for i := h & x.mask; ; i = (i + 1) & x.mask {
		bucket = &x.buckets[i]
		if *bucket == 0 {
			return bucket, tag
		}
		// The encoded form begins with the length, so an equal prefix is the whole member.
		if *bucket>>offsetBits == tag && bytes.HasPrefix(base[*bucket&(1<<offsetBits-1)-1:], encoded) {
			return bucket, tag
		}
	}
}

// addAll appends and indexes those of members that the array does not have.
func (x *memberIndex) addAll(b *set.Builder, members set.Members) {
	for r := members.Parse(); r.Left > 0; {
		member, encoded := r.Next()
		base := b.Bytes()
		if bucket, tag := x.find(base, member, encoded); *bucket == 0 {
			*bucket = tag<<offsetBits | uint64(len(base)+1)
			b.Add(encoded)
		}
	}
}

// addFrom indexes members where they are, for find with their array as its base.
func (x *memberIndex) indexInPlace(members set.Members) {
	for r := members.Parse(); r.Left > 0; {
		at := len(members) - len(r.Rest())
		member, encoded := r.Next()
		if bucket, tag := x.find(members, member, encoded); *bucket == 0 {
			*bucket = tag<<offsetBits | uint64(at+1)
		}
	}
}

// addOthers is addAll for the last set, whose members differ from each other.
func (x *memberIndex) appendMissing(b *set.Builder, members set.Members) {
	r := members.Parse()
	if b.Len == 0 {
		b.AddAll(r.Left, r.Rest())
		return
	}
	for r.Left > 0 {
		member, encoded := r.Next()
		if bucket, _ := x.find(b.Bytes(), member, encoded); *bucket == 0 {
			b.Add(encoded)
		}
	}
}
