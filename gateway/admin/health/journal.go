package health

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
)

// Event is something that has happened to the cluster.
type Event struct {
	At      int64  `json:"at"`              // Unix milliseconds
	Message string `json:"say"`             // a sentence without its full stop
	Label   string `json:"short,omitempty"` // for a mark in a chart, "": it gets none
	move    shardMove
}

// ForLoad tells whether shards have moved that nobody expected to: no node has come or gone, and nobody has asked for it.
func (e *Event) IsLoadBalancing() bool { return e.move.reason == "load" || e.move.reason == "busy" }

// Limits of what a Journal keeps and tells.
const (
	maxEvents       = 500
	maxLatestEvents = 12
	// together is within how many milliseconds shards that take the same way are one event.
	coalesceMillis = 30_000
)

// Journal has the latest events, as they can be told from what the catalog says. Its methods may be called from any
// goroutine.
type Journal struct {
	mu       sync.Mutex
	previous *topology.Topology
	events   []Event // the latest last
	added    []Event // of the Look under way
}

// way is the way that shards have taken between nodes.
type shardMove struct {
	from, to topology.MemberNumber
	reason   string
	shards   int
	shard    int // one of them
}

// Look returns what has happened since it was called before. now is in Unix milliseconds.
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
			j.add(Event{At: now, Message: m.Name + " has left", Label: m.Name + " left"})
		}
	}
	for _, t := range d.Failovers {
		if !slices.Contains(before.Failovers, t) {
			j.add(Event{At: now, Message: describeFailover(d, before, &t)})
		}
	}
	for _, loss := range d.Losses {
		if !slices.Contains(before.Losses, loss) {
			j.add(Event{At: now, Message: "Data was lost: " + DescribeLoss(session.LossStatusOf(loss)), Label: "data lost"})
		}
	}
	j.recordMoves(before, d, now)
	if before.ReplicationFactor != d.ReplicationFactor {
		j.add(Event{At: now, Message: fmt.Sprintf("Each key is to be on %d nodes", d.ReplicationFactor)})
	}
	return j.added
}

// change says what has happened to a member, "" if nothing has.
func describeChange(before, now *topology.Member) string {
	switch {
	case before == nil:
		return "joined"
	case before.State == now.State && restarted(before, now):
		return "restarted"
	case before.State == now.State:
		return ""
	case now.State == topology.Down:
		return "stopped answering"
	case now.State == topology.Leaving:
		return "hands its shards over"
	}
	return "is back"
}

// restarted tells whether a member has another process. A takeover changes the incarnation of one that stays down.
func restarted(before, now *topology.Member) bool {
	return before.Incarnation != now.Incarnation && now.State != topology.Down
}

func describeFailover(d, before *topology.Topology, t *topology.Failover) string {
	summary := fmt.Sprintf("%s took over %d shards of %s", nameIn(d, before, t.To), t.Shards, nameIn(d, before, t.From))
	if t.UnresponsiveMillis > 0 {
		summary += fmt.Sprintf(", which had been silent for %.1f s", float64(t.UnresponsiveMillis)/1000)
	}
	return summary
}

func nameIn(d, before *topology.Topology, n topology.MemberNumber) string {
	if m := cmp.Or(d.Member(n), before.Member(n)); m != nil && m.Name != "" {
		return m.Name
	}
	return fmt.Sprint("node ", n)
}

// moves notes shards that have moved from one living node to another.
func (j *Journal) recordMoves(before, d *topology.Topology, now int64) {
	var moves []shardMove
	for i := range min(len(d.Assignments), len(before.Assignments)) {
		was, is := &before.Assignments[i], &d.Assignments[i]
		if was.Primary == is.Primary || was.Primary == 0 || is.Primary == 0 || is.LostAt != was.LostAt || is.PromotedFrom != 0 && !is.FromSwitchover() {
			continue
		}
		why := session.MoveReason(is)
		if is.PreferredPrimary != 0 || was.PreferredPrimary != 0 {
			why = "rest"
		}
		at := slices.IndexFunc(moves, func(w shardMove) bool { return w.from == was.Primary && w.to == is.Primary && w.reason == why })
		if at < 0 {
			at, moves = len(moves), append(moves, shardMove{from: was.Primary, to: is.Primary, reason: why, shard: i})
		}
		moves[at].shards++
	}
	for _, w := range moves {
		for i := len(j.events) - 1; i >= 0 && now-j.events[i].At < coalesceMillis; i-- { // some of them have just come
			if last := j.events[i].move; last.from == w.from && last.to == w.to && last.reason == w.reason {
				w.shards += last.shards
				j.events = slices.Delete(j.events, i, i+1)
			}
		}
		what := fmt.Sprintf("%d shards", w.shards)
		if w.shards == 1 {
			what = fmt.Sprintf("Shard %d", w.shard)
		}
		j.add(Event{At: now, Message: fmt.Sprintf("%s moved from %s to %s: %s", what, nameIn(d, before, w.from), nameIn(d, before, w.to), MoveReason(w.reason)), move: w})
	}
}

func (j *Journal) add(e Event) {
	if len(j.events) == maxEvents {
		j.events = slices.Delete(j.events, 0, maxEvents/10)
	}
	j.events, j.added = append(j.events, e), append(j.added, e)
}

// Record adds an event that the catalog's topology does not show.
func (j *Journal) Record(e Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.add(e)
	j.added = nil
}

// Latest returns the latest events, the latest first.
func (j *Journal) Latest() []Event {
	all := j.All()
	return all[:min(len(all), maxLatestEvents)]
}

// All returns all events that are kept, the latest first.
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
