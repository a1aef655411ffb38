package topology

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
)

// SlotCount is the number of hash slots, as in Redis Cluster.
const SlotCount = 16384

// MaxShards limits the number of shards, which keeps topologies small and shards large enough to be worth moving.
const MaxShards = 1024

// Slots maps hash slots to shards, and holds the key patterns that affect which slot a key has. It is immutable.
// The zero value has no shards.
//
// Each shard has one non-empty range of slots, and the ranges partition the slots. They can have any size, and need not
// be in the order of the shards' numbers.
type Slots struct {
	patterns *KeyPatterns
	firsts   []uint32 // the first slot of each shard
	counts   []int
	// blocks holds the shard of each block of slotsPerBlock slots, or mixedBlock if the block has several. It answers
	// most lookups, because shards is too large to stay in the processor's first-level cache.
	blocks [SlotCount / slotsPerBlock]uint16
	shards [SlotCount]uint16
}

const (
	slotsPerBlock = 32
	mixedBlock    = math.MaxUint16
)

var errRanges = errors.New("the ranges of the shards do not partition the slots")

// NewSlots returns the mapping in which shard i begins at slot firsts[i] and ends where the next range begins. It
// returns an error unless the values are distinct slots that include 0.
func NewSlots(firsts []uint32) (*Slots, error) {
	bounds := slices.Compact(slices.Sorted(slices.Values(firsts)))
	if len(bounds) == 0 || len(bounds) < len(firsts) || bounds[0] != 0 || bounds[len(bounds)-1] >= SlotCount {
		return nil, errRanges
	}
	bounds = append(bounds, SlotCount)
	s := &Slots{firsts: slices.Clone(firsts), counts: make([]int, len(firsts))}
	for shard, first := range firsts {
		at, _ := slices.BinarySearch(bounds, first)
		s.counts[shard] = int(bounds[at+1] - first)
		for slot := first; slot < bounds[at+1]; slot++ {
			s.shards[slot] = uint16(shard)
		}
	}
	for b := range s.blocks {
		// A shard's slots are contiguous, so a block has one shard if both of its ends do.
		if s.blocks[b] = s.shards[b*slotsPerBlock]; s.blocks[b] != s.shards[(b+1)*slotsPerBlock-1] {
			s.blocks[b] = mixedBlock
		}
	}
	if invariants.Enabled {
		s.assertPartition() // splits.md, invariant 1
	}
	return s, nil
}

// assertPartition panics unless each slot is in the range of its shard, and the ranges have no other slots.
func (s *Slots) assertPartition() {
	total := 0
	for _, count := range s.counts {
		total += count
	}
	for slot := range SlotCount {
		if first, count := s.Range(s.Shard(uint16(slot))); total != SlotCount || slot < first || slot >= first+count {
			panic(fmt.Sprintf("topology: the ranges at %v of sizes %v do not partition the slots", s.firsts, s.counts))
		}
	}
}

// EvenSlots returns a mapping that divides the slots into n ascending ranges of nearly equal size. It panics unless n
// is between 1 and SlotCount.
func EvenSlots(n int) *Slots {
	firsts := make([]uint32, n)
	for i := range firsts {
		firsts[i] = uint32(i * SlotCount / n)
	}
	s, err := NewSlots(firsts)
	if err != nil {
		panic(err)
	}
	return s
}

// WithKeyPatterns returns a mapping with the same ranges and the given key patterns.
func (s *Slots) WithKeyPatterns(patterns *KeyPatterns) *Slots {
	next := *s
	next.patterns = patterns
	return &next
}

// KeyPatterns returns the key patterns. It returns nil if s is nil.
func (s *Slots) KeyPatterns() *KeyPatterns {
	if s == nil {
		return nil
	}
	return s.patterns
}

// Shards returns the number of shards.
func (s *Slots) Shards() int { return len(s.firsts) }

// Shard returns the shard that owns slot.
func (s *Slots) Shard(slot uint16) int {
	slot &= SlotCount - 1
	if shard := s.blocks[slot/slotsPerBlock]; shard != mixedBlock {
		return int(shard)
	}
	return int(s.shards[slot])
}

// Range returns the slots of a shard.
func (s *Slots) Range(shard int) (first, count int) { return int(s.firsts[shard]), s.counts[shard] }

// Firsts returns the argument of NewSlots, or nil if s is nil. The caller must not modify the result.
func (s *Slots) Firsts() []uint32 {
	if s == nil {
		return nil
	}
	return s.firsts
}

// SameRanges reports whether two mappings have the same ranges. Either may be nil.
func (s *Slots) SameRanges(other *Slots) bool {
	return s == other || slices.Equal(s.Firsts(), other.Firsts())
}
