package topology

// SlotCount is the number of hash slots, as in Redis Cluster.
const SlotCount = 16384

// Slots maps hash slots to shards. It is immutable.
type Slots struct{ shards int }

// EvenSlots returns a mapping that divides the slots into n contiguous ranges of nearly equal size. n must be between 1
// and SlotCount.
func EvenSlots(n int) *Slots { return &Slots{shards: n} }

// SlotRange returns the range of slots that belongs to shard i of n.
func SlotRange(i, n int) (first, count int) {
	first = i * SlotCount / n
	return first, (i+1)*SlotCount/n - first
}

// Shards returns the number of shards.
func (s *Slots) Shards() int { return s.shards }

// Shard returns the shard that owns slot. It is the inverse of SlotRange.
func (s *Slots) Shard(slot uint16) int {
	return max((int(slot&(SlotCount-1))+1)*s.shards-1, 0) / SlotCount
}
