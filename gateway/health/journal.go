package health

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/session"
)

// Event is something that has happened to the cluster.
type Event struct {
	At    int64  `json:"at"`              // Unix milliseconds
	Say   string `json:"say"`             // a sentence without its full stop
	Short string `json:"short,omitempty"` // for a mark in a chart, "": it gets none
	moved way
}

// ForLoad tells whether shards have moved that nobody expected to: no node has come or gone, and nobody has asked for it.
func (e *Event) ForLoad() bool { return e.moved.why == "load" || e.moved.why == "busy" }

// Limits of what a Journal keeps and tells.
const (
	maxEvents = 500
	latest    = 12
	// together is within how many milliseconds shards that take the same way are one event.
	together = 30_000
)

// Journal has the latest events, as they can be told from what the catalog says. Its methods may be called from any
// goroutine.
type Journal struct {
	mu     sync.Mutex
	before *directory.Topology
	events []Event // the latest last
	news   []Event // of the Look under way
}

// way is the way that shards have taken between nodes.
type way struct {
	from, to directory.MemberNumber
	why      string
	shards   int
	last     int // one of them
}

// Look returns what has happened since it was called before. now is in Unix milliseconds.
func (j *Journal) Look(d *directory.Topology, now int64) []Event {
	j.mu.Lock()
	defer j.mu.Unlock()
	before := j.before
	if j.before = d; before == nil || before.Epoch == d.Epoch || before.ClusterID != d.ClusterID {
		return nil
	}
	j.news = nil
	for i := range d.Members {
		m := &d.Members[i]
		if say := change(before.Member(m.Number), m); say != "" {
			j.add(Event{At: now, Say: m.Name + " " + say, Short: m.Name + " " + say})
		}
	}
	for i := range before.Members {
		if m := &before.Members[i]; d.Member(m.Number) == nil {
			j.add(Event{At: now, Say: m.Name + " has left", Short: m.Name + " left"})
		}
	}
	for _, t := range d.Failovers {
		if !slices.Contains(before.Failovers, t) {
			j.add(Event{At: now, Say: tookOver(d, before, &t)})
		}
	}
	for _, loss := range d.Losses {
		if !slices.Contains(before.Losses, loss) {
			j.add(Event{At: now, Say: "Data was lost: " + DescribeLoss(session.LossStatusOf(loss)), Short: "data lost"})
		}
	}
	j.moves(before, d, now)
	if before.ReplicationFactor != d.ReplicationFactor {
		j.add(Event{At: now, Say: fmt.Sprintf("Each key is to be on %d nodes", d.ReplicationFactor)})
	}
	return j.news
}

// change says what has happened to a member, "" if nothing has.
func change(before, now *directory.Member) string {
	switch {
	case before == nil:
		return "joined"
	case before.State == now.State && restarted(before, now):
		return "restarted"
	case before.State == now.State:
		return ""
	case now.State == directory.Down:
		return "stopped answering"
	case now.State == directory.Leaving:
		return "hands its shards over"
	}
	return "is back"
}

// restarted tells whether a member has another process. A takeover changes the incarnation of one that stays down.
func restarted(before, now *directory.Member) bool {
	return before.Incarnation != now.Incarnation && now.State != directory.Down
}

func tookOver(d, before *directory.Topology, t *directory.Failover) string {
	say := fmt.Sprintf("%s took over %d shards of %s", nameIn(d, before, t.To), t.Shards, nameIn(d, before, t.From))
	if t.UnresponsiveMillis > 0 {
		say += fmt.Sprintf(", which had been silent for %.1f s", float64(t.UnresponsiveMillis)/1000)
	}
	return say
}

func nameIn(d, before *directory.Topology, n directory.MemberNumber) string {
	if m := cmp.Or(d.Member(n), before.Member(n)); m != nil && m.Name != "" {
		return m.Name
	}
	return fmt.Sprint("node ", n)
}

// moves notes shards that have moved from one living node to another.
func (j *Journal) moves(before, d *directory.Topology, now int64) {
	var ways []way
	for i := range min(len(d.Assignments), len(before.Assignments)) {
		was, is := &before.Assignments[i], &d.Assignments[i]
		if was.Primary == is.Primary || was.Primary == 0 || is.Primary == 0 || is.LostAt != was.LostAt || is.PromotedFrom != 0 && !is.FromSwitchover() {
			continue
		}
		why := session.WhyMoved(is)
		if is.PreferredPrimary != 0 || was.PreferredPrimary != 0 {
			why = "rest"
		}
		at := slices.IndexFunc(ways, func(w way) bool { return w.from == was.Primary && w.to == is.Primary && w.why == why })
		if at < 0 {
			at, ways = len(ways), append(ways, way{from: was.Primary, to: is.Primary, why: why, last: i})
		}
		ways[at].shards++
	}
	for _, w := range ways {
		for i := len(j.events) - 1; i >= 0 && now-j.events[i].At < together; i-- { // some of them have just come
			if last := j.events[i].moved; last.from == w.from && last.to == w.to && last.why == w.why {
				w.shards += last.shards
				j.events = slices.Delete(j.events, i, i+1)
			}
		}
		what := fmt.Sprintf("%d shards", w.shards)
		if w.shards == 1 {
			what = fmt.Sprintf("Shard %d", w.last)
		}
		j.add(Event{At: now, Say: fmt.Sprintf("%s moved from %s to %s: %s", what, nameIn(d, before, w.from), nameIn(d, before, w.to), Reason(w.why)), moved: w})
	}
}

func (j *Journal) add(e Event) {
	if len(j.events) == maxEvents {
		j.events = slices.Delete(j.events, 0, maxEvents/10)
	}
	j.events, j.news = append(j.events, e), append(j.news, e)
}

// Record adds an event that the catalog's topology does not show.
func (j *Journal) Record(e Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.add(e)
	j.news = nil
}

// Latest returns the latest events, the latest first.
func (j *Journal) Latest() []Event {
	all := j.All()
	return all[:min(len(all), latest)]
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
