package cluster

import (
	"cmp"
	"sync"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
)

// store is this node's replica of the catalog's state, for readers on other
// goroutines than the replica's.
type store struct {
	self string

	mu      sync.Mutex
	state   *catalog.State
	machine catalog.Machine
	waiters map[uint64]chan catalog.Result // by request
	slots   *topology.Slots
	status  consensus.Status
	// next is the identity of the cluster that this node follows while its state has not come yet, else "".
	nextClusterID string
	changed       chan struct{} // has an element if something has changed
}

func newStore(self string) *store {
	s := &store{self: self, state: catalog.New(), waiters: map[uint64]chan catalog.Result{}, changed: make(chan struct{}, 1)}
	s.machine = catalog.Machine{State: s.state, Done: s.onApplied}
	return s
}

// Apply implements replica.Machine.
func (s *store) Apply(index uint64, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machine.Apply(index, data)
}

// Snapshot implements replica.Machine.
func (s *store) Snapshot() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machine.Snapshot()
}

// Restore implements replica.Machine.
func (s *store) Restore(data []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.wake()
	s.nextClusterID = ""
	return s.machine.Restore(data)
}

// done takes the result of every entry. The caller holds the mutex.
func (s *store) onApplied(_ uint64, r catalog.Result) {
	if wait := s.waiters[r.Request]; wait != nil {
		delete(s.waiters, r.Request)
		wait <- r
	}
	if r.Changed {
		s.wake()
	}
}

// stir wakes the follower.
func (s *store) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// begin sets the replica's first status.
func (s *store) initStatus(st consensus.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status.ID == 0 {
		s.status = st
	}
}

// observe takes the replica's new status.
func (s *store) setStatus(st consensus.Status) {
	s.mu.Lock()
	s.status = st
	s.mu.Unlock()
	s.wake()
}

// reset empties the state, for another group's log.
func (s *store) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	*s.state, s.status = *catalog.New(), consensus.Status{}
}

// follow makes this the store of the cluster with this identity. Until its state comes, the old one stays.
func (s *store) switchCluster(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextClusterID, s.status = id, consensus.Status{}
}

// cluster returns the cluster's identity and name, "" before there is one.
func (s *store) cluster() (id, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, name = s.state.Cluster()
	return cmp.Or(s.nextClusterID, id), name
}

// origin returns the identity with which the cluster was founded, and its recoveries since.
func (s *store) origin() (id string, r membership.Recovery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id, r.Count = s.state.Origin(); r.Count > 0 {
		r.ID, _ = s.state.Cluster()
	}
	return id, r
}

// group returns the replica's newest status.
func (s *store) raftStatus() consensus.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// await returns the channel for the result of the entry with this request.
func (s *store) await(request uint64) chan catalog.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := make(chan catalog.Result, 1)
	s.waiters[request] = c
	return c
}

func (s *store) cancelWait(request uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiters, request)
}

// with runs f with the state, which f must not change or keep.
func (s *store) read(f func(*catalog.State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.state)
}

// change runs f, which changes the state outside of the log.
func (s *store) mutate(f func(*catalog.State)) {
	s.read(f)
	s.wake()
}

// directory returns the state as a directory, nil before there is a cluster. The leader and the voters are the
// present ones, which change without the catalog's epoch.
func (s *store) topology() *topology.Topology {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.Shards() == 0 {
		return nil
	}
	if s.slots == nil {
		s.slots = topology.EvenSlots(s.state.Shards())
	}
	return s.state.Topology(s.slots, s.self, s.status.Leader, s.status.Conf.Voters)
}

// member returns this node's entry in the catalog, if it has one.
func (s *store) selfMember() (m catalog.Member, ok bool) {
	s.read(func(st *catalog.State) {
		if found := st.ByID(s.self); found != nil {
			m, ok = *found, true
		}
	})
	return m, ok
}
