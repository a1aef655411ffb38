package member

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/gateway/node/control"
)

// TestAddReport verifies that reported values appear in the status, and that unreported values are marked unknown.
func TestAddReport(t *testing.T) {
	topo := &topology.Topology{
		Slots: topology.EvenSlots(4), Epoch: 9, Self: 1,
		Members: []topology.Member{{Number: 1}, {Number: 2}, {Number: 3}},
		Assignments: []topology.Assignment{
			{Primary: 1, Epoch: 1}, {Primary: 1, Epoch: 1, MoveTarget: 2, MoveID: 7},
			{Primary: 2, Epoch: 1, MoveTarget: 1, MoveID: 8}, {Primary: 2, Epoch: 1},
		},
	}
	st := control.StatusOf(topo)
	addReport(st, &cluster.Report{
		Heartbeats: []cluster.HeartbeatAge{{Member: 1, Age: 200}, {Member: 9, Age: 1}},
		Keys:       []int64{10, 5, 3, cluster.Unknown},
		Moves: []cluster.Move{
			{Shard: 1, ID: 7, Phase: "tail", Age: 1000, Keys: 4, Bytes: 99, KeysLeft: 1}, {Shard: 3, ID: 6},
		},
	}, 50_000)
	if st.Nodes[0].LastHeartbeat != 49_800 || st.Nodes[1].LastHeartbeat != 0 {
		t.Errorf("last heartbeats are at %d and %d", st.Nodes[0].LastHeartbeat, st.Nodes[1].LastHeartbeat)
	}
	if st.Nodes[0].Keys != 15 || st.Nodes[1].Keys != control.Unknown || st.Nodes[2].Keys != 0 {
		t.Errorf("keys %d, %d, %d", st.Nodes[0].Keys, st.Nodes[1].Keys, st.Nodes[2].Keys)
	}
	want := control.MoveStatus{
		ID: 7, Shard: 1, From: 1, To: 2, Phase: "tail", Started: 49_000,
		Bytes: 99, KeysSent: 4, KeysLeft: 1, BytesLeft: control.Unknown,
	}
	if len(st.Moves) != 2 || st.Moves[0] != want || st.Moves[1].KeysLeft != control.Unknown {
		t.Errorf("moves %+v", st.Moves)
	}
}
