package slownode

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestFind(t *testing.T) {
	slow := []int64{400, 500}
	relieved, overloaded := Finding{1, false, 400, 1, false}, Finding{1, false, 400, 1, true}
	for name, test := range map[string]struct {
		change func(a, b, c *Node)
		want   []Finding
	}{
		"all are fast": {func(_, _, _ *Node) {}, nil},
		"one is starved, and finds the others slow": {func(a, b, c *Node) {
			a.Observed, b.Observed[0], c.Observed[0] = slow, 900, 900
		}, []Finding{relieved}},
		"one link is slow":       {func(a, b, _ *Node) { a.Observed[0], b.Observed[0] = 400, 400 }, nil},
		"one observer is silent": {func(a, _, _ *Node) { a.Observed = slow[:1] }, nil},
		"two are slow":           {func(a, b, _ *Node) { a.Observed, b.Observed = slow, []int64{60, 60} }, nil},
		"a witness is slow":      {func(a, _, _ *Node) { a.Observed, a.Witness = slow, true }, nil},
		"a hub is throttled at the limit that all have": {func(a, b, c *Node) {
			a.Observed, a.UsedMillicores, b.Millicores, c.Millicores = slow, 100, 100, 100
		}, []Finding{overloaded}},
		"one is throttled at a much lower limit": {func(a, _, _ *Node) {
			a.Observed, a.UsedMillicores, a.Millicores = slow, 100, 100
		}, []Finding{relieved}},
		"the clients of other nodes saturate a hub's link": {func(a, b, _ *Node) {
			a.Observed, a.Slots, b.ClientBytesPerSec = slow, topology.SlotCount, 100<<20
		}, []Finding{overloaded}},
		"one disk is slow": {func(a, _, _ *Node) { a.DiskMillis = 300 }, []Finding{{1, true, 300, 0, false}}},
		"a checkpoint slows a disk down": {func(a, _, _ *Node) {
			a.DiskMillis, a.Checkpointing = 300, true
		}, []Finding{{1, true, 300, 0, true}}},
		"all disks with data are slow": {func(a, b, _ *Node) { a.DiskMillis, b.DiskMillis = 300, 200 }, nil},
	} {
		var nodes []Node
		for i, peers := range [][]topology.MemberNumber{{2}, {1}, nil} {
			nodes = append(nodes, Node{
				Number: topology.MemberNumber(i + 1), Vitals: Vitals{Millicores: 2000}, Observed: []int64{1, 1},
				ReplicationPeers: peers,
			})
		}
		test.change(&nodes[0], &nodes[1], &nodes[2])
		if got := Find(nodes); !slices.Equal(got, test.want) {
			t.Errorf("%s: found %+v, want %+v", name, got, test.want)
		}
	}
}

func TestWindowIgnoresRareDelays(t *testing.T) {
	for period, want := range map[int]int64{2: 500, 3: 500, 4: 1} {
		var w Window
		for i := range 100 {
			if i%period == 0 {
				w.Add(500)
			} else {
				w.Add(1)
			}
		}
		if got := w.Delay(); got != want {
			t.Errorf("with one delay in %d samples: %d ms, want %d", period, got, want)
		}
	}
}
