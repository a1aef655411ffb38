package health

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
)

// Event is something that happened in the cluster.
type Event struct {
	At      int64  `json:"at"`              // Unix milliseconds
	Message string `json:"message"`         // a sentence without the final period
	Label   string `json:"label,omitempty"` // text for a chart marker, or "" for no marker
	move    shardMove
}

// IsLoadBalancing reports whether the event is an automatic move to even out data size or load, as opposed to one
// caused by a membership change or an operator.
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
}

// shardMove is a group of shards that moved between two nodes for the same reason.
type shardMove struct {
	from, to topology.MemberNumber
	reason   string
	shards   int
	shard    int // one of the shards
}

// Observe records and returns the events since the previous call. now is in Unix milliseconds.
func (j *Journal) Observe(d *topology.Topology, now int64) []Event {
	j.mu.Lock()
	defer j.mu.Unlock()
	before := j.previous
	if j.previous = d; before == nil || before.Epoch == d.Epoch || before.ClusterID != d.ClusterID {
		return nil
	}
	j.added = nil
	for i := range d.Members {
		m := &d.Members[i]
		if summary := describeChange(before.Member(m.Number), m); summary != "" {
			j.add(Event{At: now, Message: m.Name + " " + summary, Label: m.Name + " " + summary})
		}
	}
	for i := range before.Members {
		if m := &before.Members[i]; d.Member(m.Number) == nil {
			j.add(Event{At: now, Message: m.Name + " left the cluster", Label: m.Name + " left"})
		}
	}
	for _, t := range d.Failovers {
		if !slices.Contains(before.Failovers, t) {
			j.add(Event{At: now, Message: describeFailover(d, before, &t)})
		}
	}
	for _, loss := range d.Losses {
		if !slices.Contains(before.Losses, loss) {
			j.add(Event{
				At: now, Message: "Data was lost: " + DescribeLoss(session.LossStatusOf(loss)), Label: "data lost",
			})
		}
	}
	j.recordMoves(before, d, now)
	if before.ReplicationFactor != d.ReplicationFactor {
		j.add(Event{At: now, Message: fmt.Sprintf("Replication factor changed to %d", d.ReplicationFactor)})
	}
	return j.added
}

// describeChange describes what happened to a member, or returns "" if nothing did.
func describeChange(before, now *topology.Member) string {
	switch {
	case before == nil:
		return "joined"
	case before.State == now.State && restarted(before, now):
		return "restarted"
	case before.State == now.State:
		return ""
	case now.State == topology.Down:
		return "went down"
	case now.State == topology.Leaving:
		return "started draining"
	}
	return "is back up"
}

// restarted reports whether a member has a new incarnation. It excludes members that are down, because a failover also
// changes their incarnation.
func restarted(before, now *topology.Member) bool {
	return before.Incarnation != now.Incarnation && now.State != topology.Down
}

func describeFailover(d, before *topology.Topology, t *topology.Failover) string {
	summary := fmt.Sprintf("%s took over %d shards from %s",
		nameIn(d, before, t.To), t.Shards, nameIn(d, before, t.From))
	if t.UnresponsiveMillis > 0 {
		summary += fmt.Sprintf(", which had been unresponsive for %.1f s", float64(t.UnresponsiveMillis)/1000)
	}
	return summary
}

func nameIn(d, before *topology.Topology, n topology.MemberNumber) string {
	if m := cmp.Or(d.Member(n), before.Member(n)); m != nil && m.Name != "" {
		return m.Name
	}
	return fmt.Sprint("node ", n)
}

// recordMoves records the shards that moved between live nodes.
func (j *Journal) recordMoves(before, d *topology.Topology, now int64) {
	var moves []shardMove
	for i := range min(len(d.Assignments), len(before.Assignments)) {
		was, is := &before.Assignments[i], &d.Assignments[i]
		if was.Primary == is.Primary || was.Primary == 0 || is.Primary == 0 || is.LostAt != was.LostAt ||
			is.PromotedFrom != 0 && !is.FromSwitchover() {
			continue
		}
		why := session.MoveReason(is)
		if is.PreferredPrimary != 0 || was.PreferredPrimary != 0 {
			why = "restart"
		}
		at := slices.IndexFunc(moves, func(w shardMove) bool {
			return w.from == was.Primary && w.to == is.Primary && w.reason == why
		})
		if at < 0 {
			at, moves = len(moves), append(moves, shardMove{from: was.Primary, to: is.Primary, reason: why, shard: i})
		}
		moves[at].shards++
	}
	for _, w := range moves {
		// Merge with a recent event for the same move.
		for i := len(j.events) - 1; i >= 0 && now-j.events[i].At < coalesceMillis; i-- {
			if last := j.events[i].move; last.from == w.from && last.to == w.to && last.reason == w.reason {
				w.shards += last.shards
				j.events = slices.Delete(j.events, i, i+1)
			}
		}
		what := fmt.Sprintf("%d shards", w.shards)
		if w.shards == 1 {
			what = fmt.Sprintf("Shard %d", w.shard)
		}
		j.add(Event{
			At: now, Message: fmt.Sprintf("%s moved from %s to %s: %s", what, nameIn(d, before, w.from),
				nameIn(d, before, w.to), MoveReason(w.reason)), move: w,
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
