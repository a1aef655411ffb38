package cluster

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
)

// store guards this node's catalog state with a mutex, so that goroutines other than the Raft runner can read it.
type store struct {
	selfID string

	mu      sync.Mutex
	state   *catalog.State
	machine catalog.Machine
	waiters map[uint64]chan catalog.Result // by request ID
	status  consensus.Status
	// nextClusterID is the ID of the recovered cluster that this node is switching to. It is cleared when that
	// cluster's snapshot arrives.
	nextClusterID string
	voided        chan struct{} // capacity 1; signals that an entry has ended the recovery point

	changed atomic.Pointer[chan struct{}] // see nextChange
}

func newStore(self string) *store {
	s := &store{
		selfID: self, state: catalog.New(), waiters: map[uint64]chan catalog.Result{}, voided: make(chan struct{}, 1),
	}
	s.wake()
	s.machine = catalog.Machine{State: s.state, Done: s.onApplied}
	return s
}

// Apply implements consensus.Machine.
func (s *store) Apply(index uint64, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hadPoint := len(s.state.LastRecoveryPoint().Positions) > 0
	s.machine.Apply(index, data)
	if hadPoint && len(s.state.LastRecoveryPoint().Positions) == 0 {
		notify(s.voided)
	}
}

// Snapshot implements consensus.Machine.
func (s *store) Snapshot() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machine.Snapshot()
}

// Restore implements consensus.Machine.
func (s *store) Restore(data []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.wake()
	s.nextClusterID = ""
	return s.machine.Restore(data)
}

// onApplied receives the result of each entry. The caller must hold s.mu.
func (s *store) onApplied(_ uint64, r catalog.Result) {
	if wait := s.waiters[r.Request]; wait != nil {
		delete(s.waiters, r.Request)
		wait <- r
	}
	if r.Changed {
		s.wake()
	}
}

// wake announces a change of the catalog, of Raft's status or of gossip. The caller may hold s.mu.
func (s *store) wake() {
	next := make(chan struct{})
	if previous := s.changed.Swap(&next); previous != nil {
		close(*previous)
	}
}

// nextChange returns a channel that the next call of wake closes. Call it before examining the state, so that no change
// is missed.
func (s *store) nextChange() <-chan struct{} { return *s.changed.Load() }

// Await blocks until done returns true. It calls done, without holding s.mu, at first and whenever the catalog epoch,
// Raft's leader or configuration, or gossip has changed, or Raft has stopped. The error is the cause of ctx if that is
// done first.
func (s *store) Await(ctx context.Context, done func() bool) error {
	for {
		changed := s.nextChange()
		if done() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// awaitChange blocks until changed, a result of nextChange, is closed or timeout has passed. The error is the cause of
// ctx if that is done.
func awaitChange(ctx context.Context, changed <-chan struct{}, timeout time.Duration) error {
	select {
	case <-changed:
	case <-time.After(timeout):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// notify sends a signal on c, unless one is already pending.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// initStatus sets the Raft status, unless the runner has already reported one.
func (s *store) initStatus(st consensus.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status.ID == 0 {
		s.status = st
	}
}

// setStatus records a new Raft status.
func (s *store) setStatus(st consensus.Status) {
	s.mu.Lock()
	s.status = st
	s.mu.Unlock()
	s.wake()
}

// reset clears the state in preparation for a different Raft log.
func (s *store) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	*s.state, s.status = *catalog.New(), consensus.Status{}
}

// switchCluster adopts the given cluster ID. The old state remains until the new cluster's snapshot arrives.
func (s *store) switchCluster(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextClusterID, s.status = id, consensus.Status{}
}

// cluster returns the cluster's ID and name, which are empty before bootstrap.
func (s *store) cluster() (id, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, name = s.state.Cluster()
	return cmp.Or(s.nextClusterID, id), name
}

// origin returns the cluster's original ID and its latest recovery.
func (s *store) origin() (id string, r membership.Recovery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id, r.Count = s.state.Origin(); r.Count > 0 {
		r.ID, _ = s.state.Cluster()
	}
	return id, r
}

// raftStatus returns the last observed Raft status.
func (s *store) raftStatus() consensus.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// addWaiter returns a channel that receives the result of the entry with the given request ID.
func (s *store) addWaiter(request uint64) chan catalog.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := make(chan catalog.Result, 1)
	s.waiters[request] = c
	return c
}

func (s *store) removeWaiter(request uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiters, request)
}

// read calls f with the lock held. f must not modify or retain the state.
func (s *store) read(f func(*catalog.State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.state)
}

// mutate calls f to modify the state directly, bypassing the Raft log.
func (s *store) mutate(f func(*catalog.State)) {
	s.read(f) // read only takes the lock, so f can modify the state.
	s.wake()
}

// topology returns a snapshot of the state, or nil before there is a cluster. It includes the current leader and
// voters, which can change without a new catalog epoch.
func (s *store) topology() *topology.Topology {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.Shards() == 0 {
		return nil
	}
	return s.state.Topology(s.selfID, s.status.Leader, s.status.Conf.Voters)
}

// selfMember returns this node's member record, if it has one.
func (s *store) selfMember() (m catalog.Member, ok bool) {
	s.read(func(st *catalog.State) {
		if found := st.ByID(s.selfID); found != nil {
			m, ok = *found, true
		}
	})
	return m, ok
}

// memberByIncarnation returns the member whose current incarnation is id, or nil if there is none.
func (s *store) memberByIncarnation(id topology.IncarnationID) *topology.Member {
	if topo := s.topology(); topo != nil {
		return topo.ByIncarnation(id)
	}
	return nil
}

// epoch returns the catalog epoch that this node has applied.
func (s *store) epoch() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Epoch()
}

// preview calls catalog.State.Preview with the lock held.
func (s *store) preview(e *catalog.Entry) (r catalog.Result, unchanged bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Preview(e)
}

// outcome calls catalog.State.Outcome with the lock held.
func (s *store) outcome(e *catalog.Entry) (r catalog.Result, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Outcome(e)
}

// superseded reports whether the given incarnation of this node may never serve again. See catalog.State.Superseded.
func (s *store) superseded(incarnation uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Superseded(s.selfID, incarnation)
}

// shardCount returns the number of shards for which this node is the primary.
func (s *store) shardCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.state.ByID(s.selfID); m != nil {
		return s.state.ShardCount(m.Number)
	}
	return 0
}

// errUnknownMember means that a member from a recent topology has since been removed.
var errUnknownMember = errors.New("the node is no longer a member")

// memberID returns the node ID of member n.
func (s *store) memberID(n topology.MemberNumber) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.state.ByNumber(n); m != nil {
		return m.ID, nil
	}
	return "", errUnknownMember
}
