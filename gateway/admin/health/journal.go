package health

import (
	"fmt"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// Event is something that happened in the cluster.
type Event struct {
	At       int64  `json:"at"`              // Unix milliseconds
	Message  string `json:"message"`         // a sentence without the final period
	Label    string `json:"label,omitempty"` // text for a chart marker, or "" for no marker
	move     shardMove
	replicas *replicaMoves
}

// IsLoadBalancing reports whether the event is an automatic shard move to even out data size or load, rather than a
// move caused by a membership change or an operator.
func (e *Event) IsLoadBalancing() bool {
	return e.move.reason == "data_size" || e.move.reason == "command_load"
}

// Limits of a Journal.
const (
	maxEvents       = 500
	maxLatestEvents = 12
	// coalesceMillis is the window within which moves with the same source, destination and reason are merged into one
	// event.
	coalesceMillis = 30_000
)

// Journal holds recent cluster events, which it derives from changes in the topology. It is safe for concurrent use.
type Journal struct {
	mu       sync.Mutex
	previous *topology.Topology
	events   []Event // oldest first
	added    []Event // events added by the current call to Observe
	repair   *repair // nil unless one is in progress
}

// shardMove is a group of shards that moved between two nodes for the same reason.
type shardMove struct {
	from, to topology.MemberNumber
	reason   string
	shards   int
	shard    int // the first shard in the group, shown if it is the only one
}

// Observe records and returns the events since the previous call. now is in Unix milliseconds. The details of a
// split come from known if it is listed there, because topo no longer shows them once the child has moved.
func (j *Journal) Observe(topo *topology.Topology, now int64, known ...control.SplitStatus) []Event {
	j.mu.Lock()
	defer j.mu.Unlock()
	before := j.previous
	j.previous = topo
	if before == nil || before.Epoch == topo.Epoch || before.ClusterID != topo.ClusterID {
		return nil
	}
	j.added = nil
	for i := range topo.Members {
		m := &topo.Members[i]
		if summary := describeChange(before.Member(m.Number), m); summary != "" {
			j.add(Event{At: now, Message: m.Name + " " + summary, Label: m.Name + " " + summary})
		}
	}
	for i := range before.Members {
		if m := &before.Members[i]; topo.Member(m.Number) == nil {
			j.add(Event{At: now, Message: m.Name + " left the cluster", Label: m.Name + " left"})
		}
	}
	for _, failover := range topo.Failovers {
		if !slices.Contains(before.Failovers, failover) {
			j.add(Event{At: now, Message: describeFailover(&failover)})
		}
	}
	for _, loss := range topo.Losses {
		if !slices.Contains(before.Losses, loss) {
			j.add(Event{
				At: now, Message: "Data was lost: " + DescribeLoss(control.LossStatusOf(loss)), Label: "data lost",
			})
		}
	}
	j.recordPlacement(before, topo, now)
	j.recordMoves(before, topo, now)
	j.recordReplacements(before, topo, now)
	j.recordRepair(topo, now)
	j.recordSplits(control.SplitsBetween(before, topo, now), known)
	if before.ReplicationFactor != topo.ReplicationFactor {
		j.add(Event{At: now, Message: fmt.Sprintf("Replication factor changed to %d", topo.ReplicationFactor)})
	}
	return j.added
}

func (j *Journal) recordPlacement(before, after *topology.Topology, now int64) {
	switch {
	case before.Hub == 0 && after.Hub != 0:
		j.add(Event{At: now, Message: "Placement became dense: the shards gather on one node", Label: "dense"})
	case before.Hub != 0 && after.Hub == 0:
		j.add(Event{At: now, Message: "Placement became sparse: the shards spread over all nodes", Label: "sparse"})
	}
}

// describeChange describes what happened to a member, or returns "" if nothing did.
func describeChange(before, after *topology.Member) string {
	switch {
	case before == nil:
		return "joined"
	case before.State == after.State && restarted(before, after):
		return "restarted"
	case before.State == after.State:
		return ""
	case after.State == topology.Down && after.BadDisk:
		return "stopped because its disk is full, failing or hung"
	case after.BadDisk:
		return "began to give up its shards because its disk is full, failing or hung"
	case after.State == topology.Down && after.Restarting:
		return "stopped"
	case after.State == topology.Down:
		return "went down"
	case after.State == topology.Leaving && after.Restarting:
		return "began a graceful shutdown"
	case after.State == topology.Leaving: // It is being drained, or it has no disk and is shutting down.
		return "began to leave the cluster"
	}
	return "is back up"
}

// restarted reports whether a member's process has restarted, which gives it a new incarnation. It returns false for a
// member that is down, because a failover also changes the failed member's incarnation.
func restarted(before, after *topology.Member) bool {
	return before.Incarnation != after.Incarnation && after.State != topology.Down
}

func describeFailover(failover *topology.Failover) string {
	summary := fmt.Sprintf("%s took over %s from %s", failover.ToName,
		Plural(fmt.Sprint(failover.Shards), "shard"), failover.FromName)
	if failover.UnresponsiveMillis > 0 {
		summary += fmt.Sprintf(", which had been unresponsive for %.1f s", float64(failover.UnresponsiveMillis)/1000)
	}
	return summary
}

func (j *Journal) recordSplits(splits, known []control.SplitStatus) {
	for _, split := range splits {
		at, sameChild := split.At, func(s control.SplitStatus) bool { return s.NewShard == split.NewShard }
		if i := slices.IndexFunc(known, sameChild); i >= 0 && !split.Aborted {
			split = known[i]
		}
		j.add(Event{At: at, Message: DescribeSplit(&split, nil)})
	}
}

// recordMoves records the shards that were moved or switched over between live nodes. It skips shards that failed over
// or lost data, which have their own events.
func (j *Journal) recordMoves(before, after *topology.Topology, now int64) {
	var moves []shardMove
	for i := range min(len(after.Assignments), len(before.Assignments)) {
		prev, cur := &before.Assignments[i], &after.Assignments[i]
		if prev.Primary == cur.Primary || prev.Primary == 0 || cur.Primary == 0 || cur.LostAt != prev.LostAt ||
			cur.Origin.IsFailover() {
			continue
		}
		reason := control.MoveReason(cur)
		if prev.PreferredPrimary == cur.Primary {
			reason = "switchback"
		} else if cur.PreferredPrimary != 0 || prev.PreferredPrimary != 0 {
			reason = "restart"
		}
		index := slices.IndexFunc(moves, func(m shardMove) bool {
			return m.from == prev.Primary && m.to == cur.Primary && m.reason == reason
		})
		if index < 0 {
			index, moves =
				len(moves), append(moves, shardMove{from: prev.Primary, to: cur.Primary, reason: reason, shard: i})
		}
		moves[index].shards++
	}
	for _, m := range moves {
		// Merge with a recent event for the same move.
		for i := len(j.events) - 1; i >= 0 && now-j.events[i].At < coalesceMillis; i-- {
			if last := j.events[i].move; last.from == m.from && last.to == m.to && last.reason == m.reason {
				m.shards += last.shards
				j.events = slices.Delete(j.events, i, i+1)
			}
		}
		subject := fmt.Sprintf("%d shards", m.shards)
		if m.shards == 1 {
			subject = fmt.Sprintf("Shard %d", m.shard)
		}
		j.add(Event{
			At: now, Message: fmt.Sprintf("%s moved from %s to %s: %s", subject,
				control.MemberName(after, before, m.from), control.MemberName(after, before, m.to),
				MoveReason(m.reason)), move: m,
		})
	}
}

func (j *Journal) add(e Event) {
	if len(j.events) == maxEvents {
		j.events = slices.Delete(j.events, 0, maxEvents/10)
	}
	j.events, j.added = append(j.events, e), append(j.added, e)
}

// Record adds an event that cannot be derived from the topology.
func (j *Journal) Record(e Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.add(e)
	j.added = nil
}

// Prepend adds the events of an earlier run of the node, which are given newest first.
func (j *Journal) Prepend(earlier []Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	earlier = slices.Clone(earlier[:min(len(earlier), maxEvents-len(j.events))])
	slices.Reverse(earlier)
	j.events = append(earlier, j.events...)
}

// Latest returns the most recent events, newest first.
func (j *Journal) Latest() []Event {
	all := j.All()
	return all[:min(len(all), maxLatestEvents)]
}

// All returns all retained events, newest first.
func (j *Journal) All() []Event {
	j.mu.Lock()
	defer j.mu.Unlock()
	all := slices.Clone(j.events)
	slices.Reverse(all)
	if all == nil {
		all = []Event{}
	}
	return all
}
