package archiver

import (
	"context"
	"slices"
	"sync"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// AddEvent adds an event to the next manifest. It does not block, and does nothing while backups are off. If
// rounds.MaxEvents are already waiting it drops the event, because the earliest ones have the time to restore to.
func (s *Service) AddEvent(e archive.Event) {
	if s.settings.Load().URL != "" {
		s.responder.events.add(e)
	}
}

// ArchiveEvents waits up to demandTimeout until a manifest has the node's events. A node calls it before it stops. It
// returns immediately if there are none.
func (s *Service) ArchiveEvents(ctx context.Context) error {
	if !s.responder.events.pending() {
		return nil
	}
	return s.TakePoint(ctx)
}

// eventDemand is the ID of the requests of hurryEvents. The IDs that callers wait for are odd.
const eventDemand = 2

// hurryEvents asks for a round if events are waiting, because a crash would lose them, and because an operator looks
// for them at once.
func (s *Service) hurryEvents(cluster Cluster) {
	if s.responder.events.pending() && s.Status().Condition == rounds.Running {
		s.spawn(func() { s.hurryLeader(s.ctx, cluster, eventDemand) })
	}
}

// eventQueue holds a node's events until a manifest has them. It is safe for concurrent use.
type eventQueue struct {
	mu     sync.Mutex
	events []archive.Event
	round  uint64 // the last round that has taken events
	taken  int    // how many it took
}

func (q *eventQueue) add(e archive.Event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.events) == rounds.MaxEvents-1 {
		e.Text += ", and possibly more that only the audit log has"
	}
	if len(q.events) < rounds.MaxEvents {
		q.events = append(q.events, e)
	}
}

func (q *eventQueue) pending() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.events) > 0
}

// take returns the events for a round. They stay in the queue until confirm is called for that round.
func (q *eventQueue) take(round uint64) []archive.Event {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.round, q.taken = round, len(q.events)
	return slices.Clone(q.events)
}

// confirm is called with the round of the newest manifest.
func (q *eventQueue) confirm(round uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if round == q.round {
		q.events, q.taken = slices.Delete(q.events, 0, q.taken), 0
	}
}

// drain empties the queue and returns its events.
func (q *eventQueue) drain() (events []archive.Event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	events, q.events, q.taken = q.events, nil, 0
	return events
}
