package placement

import (
	"math"

	"github.com/troupedb/troupe/actors/topology"
)

// Usage is what a member holds once the changes in progress have finished.
type Usage struct {
	// PrimaryBytes and ReplicaBytes are the data of the shards that it serves, and of those that it replicates.
	PrimaryBytes, ReplicaBytes int64
	// Slots counts the slots of both kinds of shard.
	Slots int64
	// Capacity is Member.Capacity.
	Capacity int64
}

// Bytes returns all of the member's data.
func (u Usage) Bytes() int64 { return u.PrimaryBytes + u.ReplicaBytes }

// Usage returns the usage of every member.
func (c Cluster) Usage() map[topology.MemberNumber]Usage {
	usage := make(map[topology.MemberNumber]Usage, len(c.Members))
	for _, m := range c.Members {
		usage[m.Number] = Usage{Capacity: m.Capacity}
	}
	for _, s := range c.Shards {
		for _, n := range s.members().Members() {
			u, known := usage[n]
			if !known {
				continue
			}
			u.Slots += s.Slots
			if n == s.Primary {
				u.PrimaryBytes += s.Load
			} else {
				u.ReplicaBytes += s.Load
			}
			usage[n] = u
		}
	}
	return usage
}

// Held returns the size of the current copies on each member, and of the copies that each has yet to receive.
func (c Cluster) Held() (held, incoming map[topology.MemberNumber]int64) {
	held, incoming = map[topology.MemberNumber]int64{}, map[topology.MemberNumber]int64{}
	for _, s := range c.Shards {
		for _, n := range s.Holders.Members() {
			held[n] += s.Load
		}
		for _, n := range s.members().Members() {
			if !s.Holders.Contains(n) {
				incoming[n] += s.Load
			}
		}
	}
	return held, incoming
}

// Headroom returns how much more data the cluster can store before a member reaches its capacity, and which member
// that is. It counts each key once, however many copies it has, and assumes that new keys spread evenly over the slots
// and that no shard moves. The member is 0 if the capacity of a member that holds a shard is unknown.
func (c Cluster) Headroom() (bytes int64, first topology.MemberNumber) {
	least := math.Inf(1)
	for n, u := range c.Usage() {
		if u.Slots == 0 {
			continue
		}
		if u.Capacity == 0 {
			return 0, 0
		}
		room := float64(max(0, u.Capacity-u.Bytes())) * topology.SlotCount / float64(u.Slots)
		if room < least || room == least && n < first {
			least, first = room, n
		}
	}
	if first == 0 {
		return 0, 0
	}
	return int64(min(least, 1<<62)), first
}
