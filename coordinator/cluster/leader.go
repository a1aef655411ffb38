package cluster

import (
	"context"
	"time"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
)

const (
	// leaderTickInterval is how often the leader runs the lease manager and the controller.
	leaderTickInterval = 100 * time.Millisecond
	// batchDelay is how long a heartbeat waits for others, so that the leader can confirm its leadership once for the
	// whole batch. Nodes time their next heartbeat from the response, so a batch stays aligned from then on.
	batchDelay = 50 * time.Millisecond
	// maxPendingHeartbeats limits the heartbeats that await confirmation.
	maxPendingHeartbeats = 4096
)

// pendingHeartbeat is a heartbeat that awaits a response.
type pendingHeartbeat struct {
	id, addr    string
	incarnation uint64
	seq         uint64
}

// leader performs the duties of the catalog's leader while this node has that role.
type leader struct {
	c          *Cluster
	term       uint64 // 0 if this node is not the leader
	leases     catalog.LeaseManager
	controller *catalog.Controller
	pending    []pendingHeartbeat
	batchDue   <-chan time.Time // fires after batchDelay; nil if no batch is scheduled
	confirming bool
	confirmed  chan confirmation
	// nextResignation is the earliest time at which resignIfStalled may try again.
	nextResignation int64
}

// confirmation is the result of confirm. err is nil if this node was still the leader in term after the heartbeats
// arrived.
type confirmation struct {
	heartbeats []pendingHeartbeat
	term       uint64
	err        error
}

// leaderLoop runs the leader's duties until the node stops.
func (c *Cluster) leaderLoop() {
	l := &leader{c: c, confirmed: make(chan confirmation, 1)}
	ticker := time.NewTicker(leaderTickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
			l.tick()
		case b := <-c.heartbeats:
			l.enqueue(b)
		case <-l.batchDue:
			l.batchDue = nil
			l.confirm()
		case r := <-l.confirmed:
			l.confirming = false
			if r.err == nil && r.term == l.term {
				l.acknowledge(r.heartbeats)
			}
			l.scheduleBatch()
		}
	}
}

// enqueue adds a heartbeat to the next batch. It drops the heartbeat if this node is not the leader or the batch is
// full.
func (l *leader) enqueue(b pendingHeartbeat) {
	if l.term != 0 && len(l.pending) < maxPendingHeartbeats {
		l.pending = append(l.pending, b)
		l.scheduleBatch()
	}
}

// scheduleBatch starts the timer after which the pending heartbeats are confirmed together.
func (l *leader) scheduleBatch() {
	if len(l.pending) > 0 && !l.confirming && l.batchDue == nil {
		l.batchDue = time.After(batchDelay)
	}
}

// confirmTimeout limits the wait for a quorum.
const confirmTimeout = time.Second

// confirm checks with a quorum that this node is still the leader, once for all pending heartbeats. It uses ReadIndex,
// which also succeeds on followers, so it verifies that the node is the leader in the same term both before and after.
func (l *leader) confirm() {
	if l.confirming || len(l.pending) == 0 {
		return
	}
	heartbeats, term := l.pending, l.term
	l.pending, l.confirming = nil, true
	l.c.done.Go(func() {
		ctx, cancel := context.WithTimeout(l.c.ctx, confirmTimeout)
		defer cancel()
		err := errNoLeader
		if l.leads(term) {
			if err = l.c.raft().ReadIndex(ctx); err == nil && !l.leads(term) {
				err = errNoLeader
			}
		}
		l.confirmed <- confirmation{heartbeats, term, err}
	})
}

func (l *leader) leads(term uint64) bool {
	st := l.status()
	return st.IsLeader && st.Settled && st.Term == term
}

// status returns the Raft status, or the zero value if Raft has not been started.
func (l *leader) status() (st consensus.Status) {
	if r := l.c.raft(); r != nil {
		st = r.Status()
	}
	return st
}

func (l *leader) acknowledge(heartbeats []pendingHeartbeat) {
	if l.term == 0 {
		return
	}
	responses := make([]catalog.HeartbeatResponse, len(heartbeats))
	var epoch uint64
	l.c.store.read(func(s *catalog.State) {
		epoch = s.Epoch()
		for i, b := range heartbeats {
			if !l.c.withholdsLease(s, b) {
				responses[i] = l.leases.Heartbeat(s, b.id, b.incarnation, l.c.now())
			}
		}
	})
	for i, b := range heartbeats {
		if responses[i] != catalog.NoResponse {
			l.c.respondToHeartbeat(b, responses[i], epoch)
		}
	}
}

// tick tracks changes of leadership, and runs the lease manager and the controller.
func (l *leader) tick() {
	st := l.status()
	if !st.IsLeader || !st.Settled {
		if l.term != 0 {
			l.term, l.controller, l.pending = 0, nil, nil
			l.leases.StepDown()
		}
		l.c.rebalanceRequested.Store(false)
		return
	}
	if st.Term != l.term {
		l.beginTerm(st.Term)
	}
	l.resignIfStalled(&st)
	var entries []*catalog.Entry
	var actions []catalog.Action
	l.c.store.read(func(s *catalog.State) {
		l.c.reports.Lock()
		defer l.c.reports.Unlock()
		entries = l.leases.Tick(s, &l.c.reports.loads, l.c.now(), time.Now().UnixMilli())
		if l.c.rebalanceRequested.Swap(false) {
			l.controller.Rebalance(l.c.now())
		}
		actions = l.controller.Decide(s, l.c.leaderView(&st))
	})
	for _, e := range entries {
		l.propose(e)
	}
	for _, a := range actions {
		l.execute(a)
	}
}

// beginTerm resets the leader's state for a new term.
func (l *leader) beginTerm(term uint64) {
	l.c.opts.Logger.Info("became catalog leader", "term", term)
	l.term, l.controller, l.pending = term, catalog.NewController(l.c.now()), nil
	l.c.store.read(func(s *catalog.State) {
		l.leases.BecomeLeader(s, term, l.c.now())
		l.c.reports.Lock()
		defer l.c.reports.Unlock()
		clear(l.c.reports.heartbeats) // They are from an earlier term.
		clear(l.c.reports.isolated)
	})
}

func (l *leader) propose(e *catalog.Entry) {
	l.c.done.Go(func() {
		ctx, cancel := context.WithTimeout(l.c.ctx, proposeTimeout)
		defer cancel()
		if r, err := l.c.proposeLocally(ctx, e); err != nil {
			l.c.opts.Logger.Debug("leader proposal failed", "error", err)
		} else if err := r.Err(); err != nil {
			l.c.opts.Logger.Debug("leader proposal refused", "error", err)
		}
	})
}

func (l *leader) execute(a catalog.Action) {
	l.c.opts.Logger.Info("controller action", "action", a.String())
	switch a := a.(type) {
	case catalog.Propose:
		l.propose(a.Entry)
	case catalog.ConfChange:
		l.changeConf(a)
	case catalog.Transfer:
		l.c.done.Go(func() {
			ctx, cancel := context.WithTimeout(l.c.ctx, proposeTimeout)
			defer cancel()
			if err := l.c.raft().TransferLeader(ctx, a.RaftID); err != nil {
				l.c.opts.Logger.Debug("leadership transfer failed", "error", err)
			}
		})
	}
}

// changeConf changes the voters or learners of the catalog's Raft group.
func (l *leader) changeConf(a catalog.ConfChange) {
	st := l.c.raft().Status()
	kind := consensus.Remove
	switch {
	case a.Kind == catalog.AddVoter:
		kind = consensus.Promote
	case a.Kind == catalog.AddLearner && st.Conf.IsVoter(a.RaftID):
		kind = consensus.Demote
	case a.Kind == catalog.AddLearner:
		kind = consensus.AddLearner
	}
	l.c.done.Go(func() {
		ctx, cancel := context.WithTimeout(l.c.ctx, proposeTimeout)
		defer cancel()
		if err := l.c.raft().ChangeConf(ctx, consensus.Change{Kind: kind, ID: a.RaftID}); err != nil {
			l.c.opts.Logger.Debug("raft configuration change failed", "change", a.String(), "error", err)
		}
	})
}

// leaderView returns the controller's inputs. The caller must hold the lock on c.reports.
func (c *Cluster) leaderView(st *consensus.Status) catalog.View {
	return catalog.View{
		Now: c.now(), At: time.Now().UnixMilli(), Raft: raftView(st), Loads: &c.reports.loads,
		Alive: func(id string) bool { return id == c.id.ID || c.nodes.alive(id) },
		LastHeartbeat: func(m *catalog.Member) (catalog.HeartbeatInfo, bool) {
			s, ok := c.reports.heartbeats[m.ID]
			// A node that is about to fail over must not be promoted, so its heartbeats do not count here.
			return catalog.HeartbeatInfo{Age: c.now() - s.at, MaxClusterVersion: s.maxClusterVersion}, ok && s.incarnation == m.Incarnation && !s.stall.TimedOut
		},
	}
}

func raftView(st *consensus.Status) catalog.Raft {
	r := catalog.Raft{Self: st.ID, Commit: st.Commit, Pending: st.Conf.Joint()}
	r.Peers = append(r.Peers, catalog.Peer{ID: st.ID, Voter: st.Conf.IsVoter(st.ID), Active: true, Match: st.Last})
	for _, p := range st.Peers {
		if p.ID != st.ID {
			r.Peers = append(r.Peers, catalog.Peer{ID: p.ID, Voter: !p.Learner, Active: p.Active, Match: p.Match})
		}
	}
	return r
}
