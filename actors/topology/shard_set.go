package topology

import (
	"iter"
	"math/bits"
)

// ShardSet is a set of shard numbers below MaxShards. The zero value is empty.
type ShardSet [MaxShards / 64]uint64

// Contains reports whether shard n, which may be any number, is in the set.
func (s *ShardSet) Contains(n int) bool { return uint(n) < MaxShards && s[n/64]&(1<<(n%64)) != 0 }

// Add adds shard n to the set.
func (s *ShardSet) Add(n int) { s[n/64] |= 1 << (n % 64) }

// Remove removes shard n from the set.
func (s *ShardSet) Remove(n int) { s[n/64] &^= 1 << (n % 64) }

// AddAll adds the shards of other to the set.
func (s *ShardSet) AddAll(other *ShardSet) {
	for i := range s {
		s[i] |= other[i]
	}
}

// Covers reports whether every shard of other is in the set.
func (s *ShardSet) Covers(other *ShardSet) bool {
	union := *s
	union.AddAll(other)
	return union == *s
}

// All iterates over the shards in ascending order.
func (s *ShardSet) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(i*64 + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}
