package archiver

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
)

const (
	// demandTimeout is how long TakePoint waits, because clients or an operator are waiting too.
	demandTimeout = 5 * time.Second
	// demandInterval is how often TakePoint repeats its request, whose round may have failed.
	demandInterval = time.Second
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
	taken := make(chan struct{}, 1)
	for {
		// This node chooses the ID of the round, so a point with that ID cannot have begun before the request.
		round := rand.Uint64() | 1
		defer s.responder.awaitRound(round, taken)()
		s.hurryLeader(ctx, st.cluster, round)
		select {
		case <-taken:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(demandInterval):
		}
	}
}

// hurryTimeout limits a request to the leader, which its sender repeats in any case.
const hurryTimeout = 200 * time.Millisecond

// hurryLeader asks the leader for a round; see rounds.Leader.Hurry.
func (s *Service) hurryLeader(ctx context.Context, cluster Cluster, round uint64) {
	topo := cluster.Topology()
	leader := topo.Member(topo.Leader)
	if cluster.Leads() {
		s.opts.System.Root.Send(s.started.Load().driver, hurry{round})
	} else if leader != nil {
		call := rounds.Call{To: leader, Request: rounds.Request{Step: rounds.Hurry, Round: round}}
		s.broadcast(ctx, cluster, rounds.Broadcast{Calls: []rounds.Call{call}, Timeout: hurryTimeout})
	}
}

// awaitRound makes the responder signal taken when the point of a round is announced, until cancel is called.
func (r *responder) awaitRound(round uint64, taken chan<- struct{}) (cancel func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.awaited == nil {
		r.awaited = map[uint64]chan<- struct{}{}
	}
	r.awaited[round] = taken
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.awaited, round)
	}
}

// signalRound signals if an announcement has the point of an awaited round. The caller must hold r.mu.
func (r *responder) signalRound(a *rounds.Announcement) {
	if taken := r.awaited[a.Round]; taken != nil && a.Reason == "" {
		select {
		case taken <- struct{}{}:
		default:
		}
	}
}
