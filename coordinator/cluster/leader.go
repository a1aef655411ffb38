package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

const (
	// leaderTickInterval is how often the leader runs the lease manager and the controller.
	leaderTickInterval = 100 * time.Millisecond
	// batchDelay is how long the leader collects heartbeats, so that it can confirm its leadership once for the whole
	// batch. Nodes schedule their next heartbeat relative to the response, so the heartbeats of one batch keep arriving
	// together.
	batchDelay = 50 * time.Millisecond
	// durableOffsetsInterval is how often the leader commits the durable offsets that have changed.
	durableOffsetsInterval = time.Second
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
	opts     *Options
	self     *localNode
	tasks    *taskGroup
	store    *store
	net      *nodeNetwork
	raft     *raftGroup
	lease    *leaseHolder
	planner  *planner
	reports  *reports
	proposer *proposer

	inbox              chan pendingHeartbeat // heartbeats that request a lease
	rebalanceRequested atomic.Bool           // an immediate rebalance has been requested
	hasOwnReport       atomic.Bool           // the reports include this node's resources
	probing            sync.Map              // the IDs of the suspects that are being probed
	stranded           strandedState

	// The remaining fields belong to the goroutine that calls run.
	term       uint64 // 0 if this node is not the leader
	leases     catalog.LeaseManager
	controller *catalog.Controller
	pending    []pendingHeartbeat
	batchDue   <-chan time.Time // fires after batchDelay; nil if no batch is scheduled
	confirming bool
	confirmed  chan confirmation
	planning   bool // the planner has yet to respond on planned, possibly to a request of an earlier term
	planned    chan *catalog.Plan
	// nextResignation is the earliest time at which resignIfStalled may try again.
	nextResignation int64
	// nextDurableOffsets is the earliest time at which the members' durable offsets are committed again.
	nextDurableOffsets int64
}

// confirmation is the result of confirm. err is nil if this node was still the leader in term after the heartbeats
// arrived.
type confirmation struct {
	heartbeats []pendingHeartbeat
	term       uint64
	err        error
}

// run performs the leader's duties until the node stops.
func (l *leader) run() {
	ticker := l.opts.Clock.NewSharedTicker(leaderTickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-l.tasks.ctx.Done():
			return
		case <-ticker.C:
			l.tick()
		case hb := <-l.inbox:
			l.enqueue(hb)
		case <-l.batchDue:
			l.batchDue = nil
			l.confirm()
		case r := <-l.confirmed:
			l.confirming = false
			if r.err == nil && r.term == l.term {
				l.acknowledge(r.heartbeats)
			} else {
				l.noteUnanswered(r.heartbeats)
			}
			l.scheduleBatch()
		case plan := <-l.planned:
			l.planning = false
			if plan != nil && l.term != 0 { // After a panic, the next tick repeats the request.
				l.controller.SetPlan(plan, l.opts.leaseNow())
				l.tick()
			}
		}
	}
}

// enqueue adds a heartbeat to the next batch. It drops the heartbeat if this node is not the leader or the batch is
// full.
func (l *leader) enqueue(hb pendingHeartbeat) {
	if l.term != 0 && len(l.pending) < maxPendingHeartbeats {
		l.pending = append(l.pending, hb)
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

// confirm checks with a quorum that this node is still the leader, once for all pending heartbeats. It uses ReadIndex.
// Because ReadIndex also succeeds on followers, confirm verifies before and after the call that the node is the leader
// in the same term.
func (l *leader) confirm() {
	if l.confirming || len(l.pending) == 0 {
		return
	}
	heartbeats, term := l.pending, l.term
	l.pending, l.confirming = nil, true
	l.tasks.start(func() {
		ctx, cancel := context.WithTimeout(l.tasks.ctx, confirmTimeout)
		defer cancel()
		err := catalog.ErrNoLeader
		if l.isLeaderInTerm(term) {
			if err = l.raft.runner().ReadIndex(ctx); err == nil && !l.isLeaderInTerm(term) {
				err = catalog.ErrNoLeader
			}
		}
		l.confirmed <- confirmation{heartbeats, term, err}
	})
}

func (l *leader) isLeaderInTerm(term uint64) bool {
	st := l.raft.status()
	return st.IsLeader && st.Settled && st.Term == term
}

func (l *leader) acknowledge(heartbeats []pendingHeartbeat) {
	if l.term == 0 {
		return
	}
	acks := make([]heartbeatAck, len(heartbeats))
	l.store.read(func(s *catalog.State) {
		for i, hb := range heartbeats {
			if !l.reports.withholdsLease(s, hb) {
				response := l.leases.Heartbeat(s, hb.id, hb.incarnation, l.opts.leaseNow())
				acks[i] = heartbeatAck{hb.seq, response, s.Epoch(), l.controller.Budget(s.ByID(hb.id))}
			}
		}
	})
	for i, hb := range heartbeats {
		if acks[i].response != catalog.NoResponse {
			l.respond(hb, acks[i])
		}
	}
}

func (l *leader) noteUnanswered(heartbeats []pendingHeartbeat) {
	l.store.read(func(s *catalog.State) {
		for _, hb := range heartbeats {
			l.leases.Unanswered(s, hb.id, hb.incarnation, l.opts.leaseNow())
		}
	})
}

// tick tracks changes of leadership, and runs the lease manager and the controller.
func (l *leader) tick() {
	st := l.raft.status()
	if !st.IsLeader || !st.Settled {
		if l.term != 0 {
			l.term, l.controller, l.pending = 0, nil, nil
			l.leases.StepDown()
		}
		l.rebalanceRequested.Store(false)
		return
	}
	if st.Term != l.term {
		l.beginTerm(st.Term)
	}
	l.resignIfStalled(&st)
	var entries []*catalog.Entry
	var actions []catalog.Action
	l.store.read(func(s *catalog.State) {
		l.reports.withView(&st, func(v catalog.View) {
			if l.opts.Isolated { // The node keeps its lease through a pause, so it must not be marked down.
				l.leases.Unanswered(s, l.self.id.ID, l.self.incarnation, v.Now)
			}
			entries = l.leases.Tick(s, v.Loads, v.Now, v.At)
			entries = l.appendDurableOffsets(entries, s, v)
			if l.rebalanceRequested.Swap(false) {
				l.controller.Rebalance(v.Now)
			}
			v.LacksOwnReport = !l.hasOwnReport.Load()
			actions = l.controller.Decide(s, v)
			l.reports.density, l.reports.slow = l.controller.Density(), l.controller.SlowMembers()
			l.checkStranded(s, v)
		})
	})
	for _, e := range entries {
		l.propose(e)
	}
	for _, a := range actions {
		l.execute(a)
	}
	if in := l.controller.PlanRequest(); in != nil && !l.planning {
		l.planning = true
		l.planner.request(in, func(plan *catalog.Plan) { l.planned <- plan })
	}
}

// appendDurableOffsets appends the entry that records the members' durable offsets, if one is due. It waits while
// other entries are uncommitted, so that it does not add to the queue of a slow disk.
func (l *leader) appendDurableOffsets(entries []*catalog.Entry, s *catalog.State, v catalog.View) []*catalog.Entry {
	if st := l.raft.status(); v.Now < l.nextDurableOffsets || st.Commit < st.Last {
		return entries
	}
	e := s.DurableOffsetsEntry(v)
	if e == nil {
		return entries
	}
	l.nextDurableOffsets = v.Now + durableOffsetsInterval.Milliseconds()
	return append(entries, e)
}

// beginTerm resets the leader's state for a new term.
func (l *leader) beginTerm(term uint64) {
	l.opts.Logger.Info("became catalog leader", "term", term)
	l.term, l.controller, l.pending = term, catalog.NewController(l.opts.leaseNow()), nil
	l.store.read(func(s *catalog.State) {
		l.leases.BecomeLeader(s, term, l.opts.leaseNow())
		l.reports.beginTerm()
	})
}

// propose proposes an entry in the background. If the entry is a failover, the primary's log is sealed first.
func (l *leader) propose(e *catalog.Entry) {
	l.tasks.start(func() {
		ctx, cancel := context.WithTimeout(l.tasks.ctx, l.raft.commitTimeout())
		defer cancel()
		l.logFailedProposal(l.proposer.proposeLocally(ctx, e))
	})
}

func (l *leader) logFailedProposal(r catalog.Result, err error) {
	if err != nil {
		l.opts.Logger.Debug("leader proposal failed", "error", err)
	} else if err := r.Err(); err != nil {
		l.opts.Logger.Debug("leader proposal refused", "error", err)
	}
}

func (l *leader) execute(a catalog.Action) {
	l.opts.Logger.Info("controller action", "action", a.String())
	switch a := a.(type) {
	case catalog.Propose:
		l.propose(a.Entry)
	case catalog.ChangeMode:
		l.logModeChange(a)
		l.propose(catalog.NewPlacementMode(a.To))
	case catalog.ConfChange:
		l.changeConf(a)
	case catalog.Transfer:
		l.tasks.start(func() {
			ctx, cancel := context.WithTimeout(l.tasks.ctx, proposeTimeout)
			defer cancel()
			if err := l.raft.runner().TransferLeader(ctx, a.RaftID); err != nil {
				l.opts.Logger.Debug("leadership transfer failed", "error", err)
			}
		})
	}
}

// logModeChange logs that the cluster is about to gather or spread, if it is.
func (l *leader) logModeChange(a catalog.ChangeMode) {
	d := a.Density
	log := l.opts.Logger.With("placement_reason", d.Cause.String(), "data_bytes", d.Data, "hub_capacity", d.Capacity,
		"hub_busy_percent", d.BusyPercent, "linked_calls_per_sec", d.LinkedPerSec,
		"waiting_calls", float64(d.WaitingPercent)/100)
	switch {
	case a.To == placement.ModeDense:
		log.Warn("placement is now dense: gathering all shards on one node, so that no transaction spans nodes")
	case a.From == placement.ModeDense:
		log.Warn("placement is now sparse: spreading the shards; transactions on hot keys will become slower")
	}
}

// changeConf changes the voters or learners of the catalog's Raft group.
func (l *leader) changeConf(a catalog.ConfChange) {
	st := l.raft.status()
	kind := consensus.Remove
	switch {
	case a.Kind == catalog.AddVoter:
		kind = consensus.Promote
	case a.Kind == catalog.AddLearner && st.Conf.IsVoter(a.RaftID):
		kind = consensus.Demote
	case a.Kind == catalog.AddLearner:
		kind = consensus.AddLearner
	}
	l.tasks.start(func() {
		ctx, cancel := context.WithTimeout(l.tasks.ctx, proposeTimeout)
		defer cancel()
		if err := l.raft.runner().ChangeConf(ctx, consensus.Change{Kind: kind, ID: a.RaftID}); err != nil {
			l.opts.Logger.Debug("raft configuration change failed", "change", a.String(), "error", err)
		}
	})
}

func raftView(st *consensus.Status) catalog.Raft {
	r := catalog.Raft{Self: st.ID, Commit: st.Commit, Pending: st.Conf.Joint(), SyncTime: syncTime(st).Milliseconds()}
	r.Peers = append(r.Peers, catalog.Peer{ID: st.ID, Voter: st.Conf.IsVoter(st.ID), Active: true, Match: st.Last})
	for _, p := range st.Peers {
		if p.ID != st.ID {
			r.Peers = append(r.Peers, catalog.Peer{ID: p.ID, Voter: !p.Learner, Active: p.Active, Match: p.Match})
		}
	}
	return r
}

// handleHeartbeat receives a heartbeat from another node.
func (l *leader) handleHeartbeat(from transport.From, payload []byte) {
	h, err := parseHeartbeat(payload)
	if err != nil {
		l.opts.Logger.Warn("invalid heartbeat", "from", from.Address, "error", err)
		return
	}
	l.acceptHeartbeat(from, h)
}

func (l *leader) acceptHeartbeat(from transport.From, h heartbeat) {
	l.store.read(func(s *catalog.State) { l.reports.record(s, from, &h) })
	if h.seq == reportOnlySeq {
		return
	}
	select {
	case l.inbox <- pendingHeartbeat{from.ID, from.Address, from.Incarnation, h.seq}:
	default: // Drop the heartbeat. The sender will send another soon.
	}
}

// respond sends the response to a heartbeat.
func (l *leader) respond(hb pendingHeartbeat, ack heartbeatAck) {
	if hb.id == l.self.id.ID && hb.incarnation == l.self.incarnation {
		l.lease.applyAck(ack)
		return
	}
	l.net.transport.Send(hb.addr, kindHeartbeatAck, ack.encode())
}

// handleRebalance receives a request to balance the shards immediately.
func (l *leader) handleRebalance(context.Context, transport.From, []byte) ([]byte, error) {
	if !l.raft.status().IsLeader {
		return nil, catalog.ErrNoLeader
	}
	l.rebalanceRequested.Store(true)
	return nil, nil
}
