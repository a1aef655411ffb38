package console

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
)

// TestDrainIsOneTask checks that a drain appears as a single task, with an estimate that covers all of its shards, even
// though the shards move one at a time.
func TestDrainIsOneTask(t *testing.T) {
	var tracker taskTracker
	began := time.Now()
	update := func(second int, sent int64) ([]task, string) { // four shards with 1,000 keys each
		st, moving := control.StatusOf(topology.SingleNode(topology.EvenSlots(4))), int(sent/1000)
		st.Moves = []control.MoveStatus{
			{Shard: moving, From: 1, Reason: "evacuate", KeysSent: sent % 1000, KeysLeft: 1000 - sent%1000},
		}
		for i := moving + 1; i < 4; i++ {
			st.Shards[i].Keys, st.Planned =
				1000, append(st.Planned, control.PlannedMove{Shard: i, From: 1, Reason: "evacuate"})
		}
		return tracker.update(jobsOf(st, nil), began.Add(time.Duration(second)*time.Second))
	}
	update(0, 0)
	if tasks, _ := update(10, 2000); len(tasks) != 1 || tasks[0].Fraction != 0.5 || tasks[0].SecondsLeft != 10 ||
		tasks[0].Progress != "2,000 of 4,000 keys, 200 per second" {
		t.Errorf("at the halfway point: %+v", tasks)
	}
	for second := 15; second < 90; second += 5 {
		if _, stalled := update(second, 2000); (stalled == "Drain node 1") != (second > 70) {
			t.Errorf("after %d s: stalled task = %q", second, stalled)
		}
	}
}

// A planned split can wait for minutes, so it must not become a task that would be reported as stalled.
func TestOnlyRunningSplitIsTask(t *testing.T) {
	jobs := movesOf(&control.ClusterStatus{
		Nodes: []control.NodeStatus{{Number: 2, Name: "b"}}, Shards: make([]control.ShardStatus, 2),
		Moves:   []control.MoveStatus{{Shard: 0, To: 2, SplitAt: 100, Reason: "shard_size"}},
		Planned: []control.PlannedMove{{Shard: 1, To: 2, SplitAt: 9000, Reason: "slot_count"}},
	})
	if len(jobs) != 1 || jobs[0].Name != "Split shard 0 to b" || jobs[0].Reason != "The shard is too large" {
		t.Errorf("got %+v", jobs)
	}
}

func TestRepairTask(t *testing.T) {
	var tracker taskTracker
	st, now := &control.ClusterStatus{}, time.UnixMilli(1_000_000)
	st.Sync.Repairing = 8
	c := &health.Cluster{Status: st}
	tracker.replicationTasks(c, now)
	st.Sync.Repairing, st.Sync.ETA = 6, now.Add(10*time.Second).UnixMilli()
	got := tracker.replicationTasks(c, now.Add(time.Second))
	if len(got) != 1 || got[0].Name != "Repair" || got[0].Progress != "2 of 8 shards" || got[0].SecondsLeft != 9 {
		t.Errorf("got %+v", got)
	}
	st.Shards = make([]control.ShardStatus, 1)
	st.Shards[0].NoRoom = true
	got = tracker.replicationTasks(c, now.Add(2*time.Second))
	if got[0].SecondsLeft != -1 {
		t.Errorf("a repair that waits for memory has an estimate: %+v", got)
	}
}
