package placement

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestUsageAndHeadroom(t *testing.T) {
	const half = topology.SlotCount / 2
	c := Cluster{
		Members: []Member{
			{Number: 1, Capacity: 100}, {Number: 2, Capacity: 200}, {Number: 3, Capacity: 50}, {Number: 4},
		},
		Shards: []Shard{
			{Primary: 1, Replicas: topology.NewMemberSet(2), Slots: half, Load: 10},
			{Primary: 2, Replicas: topology.NewMemberSet(3), FirstSlot: half, Slots: half, Load: 20},
		},
	}
	want := Usage{PrimaryBytes: 20, ReplicaBytes: 10, Slots: 2 * half, Capacity: 200}
	if got := c.Usage()[2]; got != want {
		t.Errorf("the usage is %+v, want %+v", got, want)
	}
	// Member 3 has room for 30 bytes, and receives half of all new data.
	if bytes, first := c.Headroom(); bytes != 60 || first != 3 {
		t.Errorf("the headroom is %d, limited by member %d", bytes, first)
	}
	c.Members[0].Capacity = 0
	if _, first := c.Headroom(); first != 0 {
		t.Errorf("member %d limits the headroom although a capacity is unknown", first)
	}
}
