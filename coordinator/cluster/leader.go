package cluster

import (
	"context"
	"time"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
)

const (
	// leadEvery is how often a leader looks at the cluster.
	leaderTickInterval = 100 * time.Millisecond
	// batchDelay is how long a heartbeat waits for others. The leader then confirms with the
	// voters, once for all of them, that it still leads. The nodes time their next heartbeats
	// from the answer, so these come together from then on.
	batchDelay = 50 * time.Millisecond
	// maxBeats bounds the heartbeats that wait to be confirmed.
	maxPendingHeartbeats = 4096
)

// beat is a heartbeat that waits for its answer.
type pendingHeartbeat struct {
	id, addr    string
	incarnation uint64
	seq         uint64
}

// leader does the work of the catalog's leader, if this node is that.
type leader struct {
	c          *Cluster
	term       uint64 // 0: it does not lead
	leases     catalog.LeaseManager
	controller *catalog.Controller
	pending    []pendingHeartbeat
	batchDue   <-chan time.Time // when batchDelay is over, nil: no heartbeat waits
	confirming bool
	confirmed  chan confirmation
	// nextResignation is the earliest time of the next attempt of resignIfStalled.
	nextResignation int64
}

// confirmed is the result of confirm: whether this node has still led, in the term, after the beats came.
type confirmation struct {
	heartbeats []pendingHeartbeat
	term       uint64
	err        error
}

// lead runs until the node stops.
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

// take takes a heartbeat. It drops it if this node does not lead, or maxBeats wait.
func (l *leader) enqueue(b pendingHeartbeat) {
	if l.term != 0 && len(l.pending) < maxPendingHeartbeats {
		l.pending = append(l.pending, b)
		l.scheduleBatch()
	}
}

// batch starts the batchDelay after which waiting heartbeats are confirmed together.
func (l *leader) scheduleBatch() {
	if len(l.pending) > 0 && !l.confirming && l.batchDue == nil {
		l.batchDue = time.After(batchDelay)
	}
}

// confirmFor bounds how long a quorum is waited for.
const confirmTimeout = time.Second

// confirm asks a quorum whether this node still leads, for all beats that wait. It uses a read of the replica,
// which any replica can do. If this node leads before and after it, in the same term, it has led at that time.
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

// status is that of the replica, which a node has once it knows of a cluster.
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

// tick takes over or steps down, and runs the arbiter and the controller.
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

// takeOver begins a term.
func (l *leader) beginTerm(term uint64) {
	l.c.opts.Logger.Info("this node leads the catalog", "term", term)
	l.term, l.controller, l.pending = term, catalog.NewController(l.c.now()), nil
	l.c.store.read(func(s *catalog.State) {
		l.leases.BecomeLeader(s, term, l.c.now())
		l.c.reports.Lock()
		defer l.c.reports.Unlock()
		clear(l.c.reports.heartbeats) // of an earlier term
		clear(l.c.reports.isolated)
	})
}

func (l *leader) propose(e *catalog.Entry) {
	l.c.done.Go(func() {
		ctx, cancel := context.WithTimeout(l.c.ctx, proposeTimeout)
		defer cancel()
		if r, err := l.c.proposeLocally(ctx, e); err != nil {
			l.c.opts.Logger.Debug("a proposal of the leader was lost", "error", err)
		} else if err := r.Err(); err != nil {
			l.c.opts.Logger.Debug("a proposal of the leader was refused", "error", err)
		}
	})
}

func (l *leader) execute(a catalog.Action) {
	l.c.opts.Logger.Info("the leader decides", "action", a.String())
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
				l.c.opts.Logger.Debug("the leadership was not handed over", "error", err)
			}
		})
	}
}

// change changes the voters and learners of the catalog's group.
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
			l.c.opts.Logger.Debug("the catalog's group was not changed", "change", a.String(), "error", err)
		}
	})
}

// view returns what this node knows as the leader. The caller holds the mutex of the reports.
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
