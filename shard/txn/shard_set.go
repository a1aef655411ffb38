package txn

import (
	"cmp"
	"math/bits"
	"slices"
)

// ShardSet is an encoded set of shards and their epochs. Every participant of a transaction stores the set of all
// participants, so its size counts quadratically. It therefore takes about one bit for each shard of a transaction that
// has many, provided that they have few different epochs.
//
// The encoding is a sequence of groups. A group has an epoch, its lowest shard, and a byte string whose bit i is set if
// the group has the shard that is i higher. The empty sequence is the empty set.
type ShardSet []byte

// maxGroupGap is the largest distance between neighboring shards of a group. Beyond it, a new group is shorter.
const maxGroupGap = 32

// AppendShardSet adds shards to dst and returns the extended set. It sorts shards in place.
func AppendShardSet(dst ShardSet, shards []ShardEpoch) ShardSet {
	slices.SortFunc(shards, func(a, b ShardEpoch) int {
		if a.Epoch != b.Epoch {
			return cmp.Compare(a.Epoch, b.Epoch)
		}
		return a.Shard - b.Shard
	})
	for len(shards) > 0 {
		first, n := shards[0], 1
		for n < len(shards) && shards[n].Epoch == first.Epoch && shards[n].Shard-shards[n-1].Shard <= maxGroupGap {
			n++
		}
		size := (shards[n-1].Shard-first.Shard)/8 + 1
		dst = append(appendUint(appendShardEpoch(dst, first), uint64(size)), make([]byte, size)...)
		bitmap := dst[len(dst)-size:]
		for _, s := range shards[:n] {
			i := s.Shard - first.Shard
			bitmap[i/8] |= 1 << (i % 8)
		}
		shards = shards[n:]
	}
	return dst
}

// decode returns the members of the set. The only error is ErrMalformed.
func (s ShardSet) decode() (shards []ShardEpoch, err error) {
	r := newReader(s)
	for len(r.rest) > 0 {
		first := r.shardEpoch()
		for i, b := range r.bytes() {
			for ; b != 0; b &= b - 1 {
				shard := first.Shard + 8*i + bits.TrailingZeros8(b)
				if shard >= r.shards {
					return nil, ErrMalformed
				}
				shards = append(shards, ShardEpoch{Shard: shard, Epoch: first.Epoch})
			}
		}
	}
	return shards, r.end()
}
