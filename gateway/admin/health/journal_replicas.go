package health

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
)

// repair is a period during which some shards are under-replicated, counted from the first full sync.
type repair struct {
	began  int64        // Unix milliseconds
	shards map[int]bool // those that have needed a full sync
}

// recordRepair records the beginning and the end of a repair.
func (j *Journal) recordRepair(topo *topology.Topology, now int64) {
	target, lacking := topo.ReplicaTarget(), false
	var syncing []int
	for i := range topo.Assignments {
		if a := &topo.Assignments[i]; topo.LacksReplicas(a, target) {
			lacking = true
			if topo.SyncingReplicas(a).Len() > 0 {
				syncing = append(syncing, i)
			}
		}
	}
	switch {
	case j.repair == nil && len(syncing) > 0:
		j.repair = &repair{began: now, shards: map[int]bool{}}
		j.add(Event{At: now, Message: "Repair started: copying under-replicated shards to new replicas"})
	case j.repair != nil && target == 0: // Replication has been turned off, or only one node is left.
		j.repair = nil
	case j.repair != nil && !lacking:
		j.add(Event{At: now, Message: fmt.Sprintf("Repair of %s finished after %s",
			Plural(strconv.Itoa(len(j.repair.shards)), "shard"), FormatSeconds((now-j.repair.began+999)/1000))})
		j.repair = nil
	}
	for _, shard := range syncing {
		j.repair.shards[shard] = true
	}
}

// recordReplacements records the shards in which a new replica has taken the place of an old one. Recent replacements
// share one event, because a rebalance makes them a few at a time.
func (j *Journal) recordReplacements(before, after *topology.Topology, now int64) {
	var moved replicaMoves
	for i := range min(len(before.Assignments), len(after.Assignments)) {
		prev, cur := &before.Assignments[i], &after.Assignments[i]
		hasLeft := func(n topology.MemberNumber) bool { return !cur.InSync.Contains(n) }
		joined := cur.InSync.Filter(func(n topology.MemberNumber) bool { return !prev.InSync.Contains(n) })
		if prev.Epoch != cur.Epoch || joined.Len() == 0 || before.RunningReplicas(prev).Filter(hasLeft).Len() == 0 {
			continue
		}
		for _, n := range joined.Members() {
			moved.count++
			moved.to = append(moved.to, after.NameOf(n))
		}
	}
	if moved.count == 0 {
		return
	}
	for i := len(j.events) - 1; i >= 0 && now-j.events[i].At < coalesceMillis; i-- {
		if last := j.events[i].replicas; last != nil {
			moved = replicaMoves{count: moved.count + last.count, to: append(moved.to, last.to...)}
			j.events = slices.Delete(j.events, i, i+1)
		}
	}
	moved.to = slices.Compact(slices.Sorted(slices.Values(moved.to)))
	targets := joinWords(moved.to)
	if len(moved.to) > maxDetailedNodes {
		targets = strconv.Itoa(len(moved.to)) + " nodes"
	}
	subject := Plural(strconv.Itoa(moved.count), "replica")
	j.add(Event{At: now, Message: subject + " moved to " + targets, replicas: &moved})
}

// replicaMoves is a group of replicas that have replaced others.
type replicaMoves struct {
	count int
	to    []string // the names of their nodes
}
