package countmin

import (
	"math"
	"math/bits"
)

// Sum is a weighted sum of counters or totals. It may be negative until all of its terms have been added.
type Sum int64

// Add adds n times weight. It returns false if the product or the sum overflows.
func (s *Sum) Add(n uint64, weight int64) bool {
	high, magnitude := bits.Mul64(n, uint64(max(weight, -weight)))
	product, before := Sum(n)*Sum(weight), *s
	*s += product
	return high == 0 && magnitude <= math.MaxInt64 && (*s < before) == (product < 0)
}

// Sums holds the sums for a range of counters while sketches are merged.
type Sums []Sum

// Add adds weight times each encoded counter to its sum. It returns false if a sum overflows.
func (s Sums) Add(counters []byte, weight int64) bool {
	for i := range s {
		if !s[i].Add(uint64(le.Uint32(counters[i*CounterBytes:])), weight) {
			return false
		}
	}
	return true
}

// Encode writes the sums to counters. It returns false if a sum is negative or above MaxCount.
func (s Sums) Encode(counters []byte) bool {
	for i, sum := range s {
		if sum < 0 || sum > MaxCount {
			return false
		}
		le.PutUint32(counters[i*CounterBytes:], uint32(sum))
	}
	return true
}
