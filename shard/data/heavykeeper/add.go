package heavykeeper

import (
	"math"

	"github.com/troupedb/troupe/shard/data/rng"
)

// Value holds a sketch that can be changed.
type Value interface {
	// Bytes returns the whole value for reading. The slice shows later edits.
	Bytes() []byte
	// Edit returns the bytes [from, to) for writing.
	Edit(from, to int) []byte
	// Resize pads the value with zeros to n bytes, and invalidates earlier slices.
	Resize(n int)
}

// Add counts n occurrences of an item. value must hold the sketch. If the item takes the place of another in the top k,
// Add calls evicted with the other's name, which is valid only during that call, and returns true.
func (s *Sketch) Add(value Value, r *rng.Rand, name []byte, n uint32, evicted func(name []byte)) bool {
	estimate := s.addToTable(value, r, name, n)
	root := s.entry(0)
	if estimate.count < root.count {
		return false
	}
	if i := s.find(name, estimate.fingerprint); i >= 0 {
		s.siftDown(value, i, entry{estimate, s.entry(i).slot})
		return false
	}
	if root.isUsed() {
		evicted(s.name(root.slot))
	}
	s.siftDown(value, 0, entry{estimate, s.storeName(value, root.slot, name)})
	return root.isUsed()
}

// addToTable returns the item's fingerprint, and the highest count among the buckets that it owns afterwards.
func (s *Sketch) addToTable(value Value, r *rng.Rand, name []byte, n uint32) bucket {
	estimate := bucket{fingerprint: fingerprintOf(name)}
	for row := range s.Depth {
		at := s.bucketAt(name, row)
		before := decodeBucket(s.bytes[at:])
		after := s.combine(r, before, bucket{estimate.fingerprint, n})
		if after != before {
			after.encode(value.Edit(at, at+bucketBytes))
		}
		if after.fingerprint == estimate.fingerprint {
			estimate.count = max(estimate.count, after.count)
		}
	}
	return estimate
}

// combine returns the content of a bucket after some occurrences of an item have arrived in it. The occurrence that
// lowers the owner's count to zero is also the first that counts for the new owner.
func (p Params) combine(r *rng.Rand, owner, arrival bucket) bucket {
	switch {
	case owner.count == 0:
		return arrival
	case owner.fingerprint == arrival.fingerprint:
		owner.count += min(arrival.count, math.MaxUint32-owner.count)
		return owner
	}
	for ; arrival.count > 0; arrival.count-- {
		arrival.count -= failures(r, power(p.Decay, owner.count), arrival.count)
		if arrival.count == 0 {
			break
		}
		owner.count--
		if owner.count == 0 {
			return arrival
		}
	}
	return owner
}

// minChance is the probability below which a count does not decay at all.
const minChance = 0x1p-40

// MaxDecays returns how many times n occurrences of an item can lower one bucket's count. It bounds the time of Add.
func (p Params) MaxDecays(n uint32) int {
	if power(p.Decay, n) >= minChance {
		return int(n)
	}
	return int(math.Log(minChance) / math.Log(p.Decay))
}

// failures returns how many of n trials fail before the first one succeeds, if each has the given chance. It samples
// the geometric distribution, so its time does not depend on n.
func failures(r *rng.Rand, chance float64, n uint32) uint32 {
	switch u := r.Float64(); {
	case chance < minChance || u >= chance*float64(n): // The product bounds the chance of any success.
		return n
	case u < chance:
		return 0
	default:
		return uint32(min(math.Log1p(-u)/math.Log1p(-chance), float64(n)))
	}
}

// power is math.Pow for a whole exponent, without the cost of its special cases.
func power(base float64, exponent uint32) float64 {
	result := 1.0
	for ; exponent > 0; exponent >>= 1 {
		if exponent&1 != 0 {
			result *= base
		}
		base *= base
	}
	return result
}
