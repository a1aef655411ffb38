package health

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

func TestJournalReportsSplits(t *testing.T) {
	type shards = []topology.Assignment
	running := topology.Assignment{Primary: 1, MoveTarget: 2, MoveID: 5, SplitAt: 8000}
	parent, child := topology.Assignment{Primary: 1, Epoch: 2}, topology.Assignment{Primary: 2, Epoch: 2}
	automatic := topology.Assignment{Primary: 1, Epoch: 3, MoveReason: uint8(placement.Load)}
	const aborted = "The split of shard 0 (requested by an operator) was aborted: "
	var j Journal
	for i, step := range []struct {
		firsts []uint32
		shards shards
		target topology.State
		want   []string
	}{
		{[]uint32{0}, shards{running}, topology.Up, nil},
		{[]uint32{0}, shards{running}, topology.Up, nil},
		{[]uint32{0}, shards{{Primary: 1}}, topology.Down, []string{"b went down", aborted + "b went down"}},
		{[]uint32{0}, shards{running}, topology.Up, []string{"b is back up"}},
		{[]uint32{0}, shards{{Primary: 1}}, topology.Up, []string{aborted + "see the log of a"}},
		{[]uint32{0}, shards{running}, topology.Up, nil},
		{[]uint32{0, 8000, 4000, 9000}, shards{parent, child, automatic, automatic}, topology.Up, []string{
			"Shard 0 on a split off shard 1 (slots 8000-16383) to b: requested by an operator",
			"Shard 0 on a split off shard 2 (slots 4000-7999) to a: evening out data size",
			"Shard 1 on b split off shard 3 (slots 9000-16383) to a: evening out data size",
		}},
	} {
		slots, err := topology.NewSlots(step.firsts)
		if err != nil {
			t.Fatal(err)
		}
		topo := &topology.Topology{Epoch: uint64(i), Slots: slots, Assignments: step.shards, Members: []topology.Member{
			{Number: 1, Name: "a"}, {Number: 2, Name: "b", Status: topology.Status{State: step.target}},
		}}
		var got []string
		for _, e := range j.Observe(topo, 0) {
			got = append(got, e.Message)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}
