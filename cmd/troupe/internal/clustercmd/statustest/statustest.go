// Package statustest provides a cluster status for the tests of the cluster commands.
package statustest

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// Now is the time at which ThreeNodeStatus describes its cluster, in Unix milliseconds.
const Now = 1_700_000_000_000

// NodeID returns the ID of the node with the given number, from 1 to 9.
func NodeID(n int) string { return strings.Repeat(strconv.Itoa(n), 40) }

// ThreeNodeStatus returns the status of a three-node cluster with one node down and one shard moving.
func ThreeNodeStatus() *control.ClusterStatus {
	topo := &topology.Topology{
		Slots: topology.EvenSlots(4), Epoch: 40, ClusterID: NodeID(9), ClusterName: "shop", Self: 1, Leader: 2,
		Voters: []topology.MemberNumber{1, 2, 3},
		Assignments: []topology.Assignment{
			{Primary: 1, Epoch: 5}, {Primary: 1, Epoch: 7}, {Primary: 2, Epoch: 6, MoveTarget: 1, MoveID: 8},
			{Primary: 3, Epoch: 4, LostAt: Now - 180_000, LostKeys: 70},
		},
	}
	for i := 1; i <= 3; i++ {
		topo.Members = append(topo.Members, topology.Member{
			Number: topology.MemberNumber(i), ID: NodeID(i), Name: fmt.Sprint("node-", i), Zone: string(rune('a' + i)),
			Host: fmt.Sprint("10.0.0.", i), ClientPort: 6378 + i, Status: topology.Status{Since: Now - 3_600_000},
		})
	}
	topo.Members[1].State, topo.Members[2].State = topology.Leaving, topology.Down
	st := control.StatusOf(topo)
	st.Nodes[0].Keys, st.Nodes[0].LastHeartbeat = 1_234_567, Now-200
	st.Nodes[1].Keys, st.Nodes[1].LastHeartbeat = 10, Now-100
	st.Nodes[2].Keys, st.Nodes[2].LastHeartbeat = 187_497, Now-300_000
	st.Shards[0].Keys, st.Shards[1].Keys, st.Shards[2].Keys = 1_234_000, 567, 10
	st.Moves[0].KeysSent, st.Moves[0].KeysLeft, st.Moves[0].Bytes, st.Moves[0].Phase = 450, 550, 3<<20, "copying"
	st.Planned = []control.PlannedMove{{Shard: 1, From: 1, To: 2, Reason: "command_load"}}
	st.Nodes[0].Bytes, st.Nodes[0].Capacity, st.Headroom = 1e9, 4e9, &control.Headroom{Bytes: 6e9, FirstFull: 1}
	st.Links = []control.PeerLink{{Peer: 2, Up: true}, {Peer: 3}}
	return st
}
