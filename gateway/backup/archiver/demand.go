package archiver

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
)

const (
	// demandTimeout is how long TakePoint waits, because clients or an operator are waiting too.
	demandTimeout = 5 * time.Second
	// flushTimeout is how long AwaitUndoPoint waits. It leaves time to restart the flush within a second.
	flushTimeout = 900 * time.Millisecond
	// demandInterval is how often a node repeats its request for a point, because the leader may have changed.
	demandInterval = 250 * time.Millisecond
)

// TakePoint asks the leader for a restore point that includes every write acknowledged before the call, and waits up to
// demandTimeout for it. RestorePoint then returns its time. If backups are off, or if the archive belongs to another
// cluster, TakePoint returns nil without taking a point.
func (s *Service) TakePoint(ctx context.Context) error {
	st, status := s.started.Load(), s.Status()
	switch {
	case st == nil || status.URL == "" || status.Condition == rounds.Fenced:
		return nil
	case status.Condition == rounds.Failing:
		return errors.New(status.Reason)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, demandTimeout,
		fmt.Errorf("the leader has announced no new restore point within %v", demandTimeout))
	defer cancel()
	_, err := s.demandPoint(ctx, st.cluster)
	return err
}

// WantsUndoPoint reports whether a flush should call AwaitUndoPoint first. An import has taken its own point before it
// flushes. WantsUndoPoint does not block.
func (s *Service) WantsUndoPoint() bool {
	status := s.Status()
	return s.started.Load() != nil && status.URL != "" && status.Condition == rounds.Running && !s.opts.Loading() &&
		!s.responder.demands.isOverdue(s.opts.Clock.Elapsed())
}

// AwaitUndoPoint is like TakePoint, but waits for at most flushTimeout. It returns the time of the point, or zero if
// there is none by then. WantsUndoPoint must have returned true.
func (s *Service) AwaitUndoPoint() time.Time {
	ctx, cancel := context.WithTimeout(s.ctx, flushTimeout)
	defer cancel()
	began := s.opts.Clock.Elapsed()
	point, err := s.demandPoint(ctx, s.started.Load().cluster)
	s.opts.Logger.Debug("flush waited for a restore point", "taken", err == nil, "wait", s.opts.Clock.Elapsed()-began)
	if err != nil {
		s.responder.demands.setOverdue(s.opts.Clock.Elapsed() + flushTimeout)
	}
	return point
}

// demandPoint returns the time of a restore point whose round has begun after the call.
func (s *Service) demandPoint(ctx context.Context, cluster Cluster) (time.Time, error) {
	id, taken := rand.Uint64()|1, make(chan time.Time, 1)
	defer s.responder.demands.add(id, taken)()
	for {
		s.hurryLeader(ctx, cluster, id)
		select {
		case point := <-taken:
			return point, nil
		case <-ctx.Done():
			return time.Time{}, context.Cause(ctx)
		case <-time.After(demandInterval):
		}
	}
}

// hurryTimeout limits a request to the leader, which its sender repeats in any case.
const hurryTimeout = 200 * time.Millisecond

// hurryLeader asks the leader for a round; see rounds.Leader.Hurry.
func (s *Service) hurryLeader(ctx context.Context, cluster Cluster, round uint64) {
	topo, r := cluster.Topology(), rounds.Request{Step: rounds.Hurry, Round: round}
	if cluster.Leads() {
		s.opts.System.Root.Send(s.started.Load().driver, hurry{round})
	} else if leader := topo.Member(topo.Leader); leader != nil {
		call := rounds.Call{To: leader, Request: r}
		s.broadcast(ctx, cluster, rounds.Broadcast{Calls: []rounds.Call{call}, Timeout: hurryTimeout})
	}
}

// demands holds a node's pending requests for a restore point, one for each waiting caller. It is safe for concurrent
// use.
type demands struct {
	mu      sync.Mutex
	waiting map[uint64]chan<- time.Time // by ID
	// After a flush has waited in vain, others do not wait until overdueUntil or until the leader serves a request.
	// The waits of a pipeline of flushes would otherwise add up.
	overdueUntil time.Duration
}

// add makes taken receive the time of the point that serves a request, until cancel is called. taken needs a buffer.
func (d *demands) add(id uint64, taken chan<- time.Time) (cancel func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiting == nil {
		d.waiting = map[uint64]chan<- time.Time{}
	}
	d.waiting[id] = taken
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.waiting, id)
	}
}

// serve completes the requests that an announcement lists.
func (d *demands) serve(a *rounds.Announcement) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range a.Demands {
		d.overdueUntil = 0
		if taken := d.waiting[id]; taken != nil {
			taken <- a.Point
			delete(d.waiting, id)
		}
	}
}

func (d *demands) setOverdue(until time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.overdueUntil = until
}

func (d *demands) isOverdue(now time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return now < d.overdueUntil
}
