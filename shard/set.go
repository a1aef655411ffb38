package shard

import "math/bits"

// Set is a set of shard numbers, with one bit for each shard.
type Set []uint64

// NewSet returns an empty set for a cluster with the given number of shards.
func NewSet(shards int) Set { return make(Set, (shards+63)/64) }

// Add adds shard i to the set.
func (s Set) Add(i int) { s[i/64] |= 1 << (i % 64) }

// Has reports whether shard i is in the set.
func (s Set) Has(i int) bool { return s[i/64]>>(i%64)&1 != 0 }

// Each calls f for each shard in the set, in ascending order.
func (s Set) Each(f func(int)) {
	for w, word := range s {
		for ; word != 0; word &= word - 1 {
			f(w*64 + bits.TrailingZeros64(word))
		}
	}
}
