package topology

// SlotCount is the number of hash slots, as in Redis Cluster.
const SlotCount = 16384

// Slots maps slots to shards. It never changes.
type Slots struct{ shards int }

// Even returns the map that gives each of n shards a contiguous, equal range of
// slots, 1 ≤ n ≤ SlotCount.
func EvenSlots(n int) *Slots { return &Slots{shards: n} }

// Range returns the slots of shard i of n.
func SlotRange(i, n int) (first, count int) {
	first = i * SlotCount / n
	return first, (i+1)*SlotCount/n - first
}

// Shards returns the number of shards.
func (d *Slots) Shards() int { return d.shards }

// Shard returns the shard that owns slot: the inverse of Range.
func (d *Slots) Shard(slot uint16) int {
	return max((int(slot&(SlotCount-1))+1)*d.shards-1, 0) / SlotCount
}
