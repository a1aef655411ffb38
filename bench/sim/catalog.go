package sim

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// With Options.RealCatalog, the simulator runs the production catalog: its State, and the leader's LeaseManager and
// Controller. The leader runs in one of the simulated processes and fails with that process. Only Raft is left out.
// Network address 0 represents a quorum of voters. An entry is committed whenever it arrives there, even if it is late
// or a duplicate. A process can lead while it can reach that address.

// realCatalog runs the production catalog within a World.
type realCatalog struct {
	w               *World
	state           *catalog.State
	members         map[uint64][]catalog.Member // by topology epoch
	term            uint64
	leader          *leader // nil if there is no leader
	leaderlessSince int64   // when the voters lost contact with the leader, or 0
	// powerLosses counts cluster-wide power losses. Each of them discards the proposals that are in flight.
	powerLosses   int
	doubleFailure *doubleFailure // nil unless a second failure is scheduled
	replaced      []*node        // machines whose members have since been restarted on other machines
}

// leader is the state of the process that leads the catalog.
type leader struct {
	p          *process
	leases     catalog.LeaseManager
	controller *catalog.Controller
	loads      catalog.Loads
	heartbeats map[catalog.IncarnationRef]lastHeartbeat
}

// lastHeartbeat describes the latest heartbeat from a process.
type lastHeartbeat struct {
	at int64
}

const (
	// minElectionDelay and maxElectionDelay bound the time without a leader before a new one is elected, in
	// milliseconds.
	minElectionDelay, maxElectionDelay = 600, 1200
	// leaderChangeRate is the probability per faultTick that a healthy leader is replaced.
	leaderChangeRate = 0.005
)

// describe returns the member record that the process reports about itself.
func (p *process) describe() catalog.Member {
	return catalog.Member{RaftID: uint64(p.number), Member: topology.Member{
		ID: memberID(p.number), Name: fmt.Sprint("node", p.number), Incarnation: p.incarnation,
		Capabilities: topology.Capabilities{DiskID: p.dataDirID()},
	}}
}

func memberID(n topology.MemberNumber) string { return fmt.Sprintf("%040x", int(n)) }

// newRealCatalog returns the catalog of a cluster of all nodes, with the shards spread evenly.
func newRealCatalog(w *World) *realCatalog {
	c := &realCatalog{w: w, state: catalog.New(), members: map[uint64][]catalog.Member{}}
	apply := func(e *catalog.Entry) catalog.Result { return c.state.Apply(c.state.Applied()+1, e.Encode()) }
	bootstrap := catalog.NewBootstrap(memberID(0), "sim", w.opts.Setup.shards, w.nodes[1].p.describe(), w.now,
		"replication-factor", fmt.Sprint(w.opts.replicationFactor()), "replace-after", replaceAfter)
	apply(bootstrap)
	for _, n := range w.nodes[2:] {
		apply(catalog.NewJoin(n.p.describe(), nil, w.now))
	}
	for i := range w.opts.Setup.shards {
		if to := topology.MemberNumber(1 + i%w.opts.Nodes); to != 1 {
			apply(catalog.NewMoveCommit(i, apply(catalog.NewMoveBegin(i, 1, memberID(to))).Move))
		}
	}
	c.elect(w.randomNode().p)
	apply(catalog.NewLead(c.term))
	c.publish()
	return c
}

// publish derives the world's topology from the catalog's state.
func (c *realCatalog) publish() {
	cp := &c.w.control
	cp.topo = *c.state.Topology(c.w.opts.Setup.slots, "", 0, nil)
	c.members[cp.topo.Epoch] = slices.Clone(c.state.Members())
	for _, m := range cp.topo.Members {
		if p := c.w.nodes[m.Number].p; p != nil && p.incarnation == m.Incarnation {
			cp.processes[m.IncarnationID] = p
		}
	}
}

// memberSeenBy returns member n's record as of the topology epoch that p has applied.
func (c *realCatalog) memberSeenBy(p *process, n topology.MemberNumber) *catalog.Member {
	return &c.members[p.env.Topology.Load().Epoch][n-1]
}

// propose sends an entry to the quorum. If onResult is not nil, it runs in process p for every result that comes back.
// A duplicated entry produces more than one.
func (c *realCatalog) propose(p *process, e *catalog.Entry, onResult func(catalog.Result)) {
	if p.isolated() {
		return
	}
	powerLosses := c.powerLosses
	arrive := func() {
		if powerLosses != c.powerLosses {
			return
		}
		if r := c.commit(e); onResult != nil {
			c.w.net.send(0, p.number, func() { p.run(func() { onResult(r) }) })
		}
	}
	// Simulate a late duplicate. A partitioned voter may still have the entry in its log.
	if c.w.net.send(p.number, 0, arrive); c.w.chance(c.w.opts.Faults.Duplicate) {
		c.w.after(c.w.rng.Int64N(maxCut), arrive)
	}
}

// commit applies an entry to the catalog and checks the invariants.
func (c *realCatalog) commit(e *catalog.Entry) catalog.Result {
	w, before := c.w, c.w.control.topo
	r := c.state.Apply(c.state.Applied()+1, e.Encode())
	if !r.Changed {
		return r
	}
	w.trace("catalog epoch %d: %v", r.Epoch, e)
	c.publish()
	switch s := &w.Stats; {
	case e.GetDown() != nil:
		s.Downs++
	case e.GetUp() != nil:
		s.Ups++
	case e.GetMoveBegin() != nil:
		s.Moves++
	case e.GetMoveCommit() != nil:
		s.Moved++
	case e.GetReplicaAdd() != nil:
		s.Added++
	case e.GetReplicaDrop() != nil:
		s.Removed++
	case e.GetTruncate() != nil:
		s.Truncations++
	case e.GetGracefulRestart().GetExpired():
		s.RestartsAbandoned++
	case e.GetJoin() != nil:
		w.checkSuccession(&before, r.Number)
	case e.GetFailover() != nil:
		s.Failovers++
		w.checkFailover(&before, e)
	}
	for i, a := range w.control.topo.Assignments {
		if a.LostAt != before.Assignments[i].LostAt {
			w.fail("the catalog abandons the data of shard %d in entry %v", i, e)
		}
	}
	w.checkInSyncReplicas()
	w.control.broadcast()
	return r
}

// elect makes p the leader.
func (c *realCatalog) elect(p *process) {
	c.term++
	c.w.Stats.Elections++
	c.w.trace("node %d becomes leader", p.number)
	c.leader = &leader{p: p, controller: catalog.NewController(p.node.monotonic()),
		heartbeats: map[catalog.IncarnationRef]lastHeartbeat{}}
	c.leader.leases.BecomeLeader(c.state, c.term, p.node.monotonic())
	c.leaderlessSince = 0
}

// reachesQuorum reports whether the process is running and can reach a quorum. It returns false if p is nil.
func (p *process) reachesQuorum() bool {
	return p != nil && !p.dead && !p.isolated() && p.w.now >= p.node.pausedUntil && !p.w.net.isCut(0, p.number) &&
		!p.w.net.isCut(p.number, 0)
}

// tick runs the leader's periodic duties, or elects a new leader.
func (c *realCatalog) tick() {
	w := c.w
	if !c.leader.p.reachesQuorum() || w.opts.Faults.Crash+w.opts.Faults.Cut > 0 && w.chance(leaderChangeRate) {
		if c.leaderlessSince == 0 {
			c.leaderlessSince = w.now
		}
	}
	if p := w.randomNode().p; c.leaderlessSince != 0 &&
		w.now-c.leaderlessSince >= w.between(minElectionDelay, maxElectionDelay) && p.reachesQuorum() {
		c.elect(p)
	}
	l := c.leader
	if !l.p.reachesQuorum() {
		return
	}
	for _, e := range l.leases.Tick(c.state, &l.loads, l.p.node.monotonic(), l.p.clock()) {
		c.propose(l.p, e, nil)
	}
	for _, a := range l.controller.Decide(c.state, c.view()) {
		switch a := a.(type) {
		case catalog.Propose:
			c.propose(l.p, a.Entry, nil)
		case catalog.Transfer:
			if to := w.nodes[a.RaftID].p; l.p.stoppingSince != 0 && to.reachesQuorum() {
				c.elect(to)
				return
			}
		}
	}
}

// view returns the leader's view of the cluster.
func (c *realCatalog) view() catalog.View {
	w, l := c.w, c.leader
	v := catalog.View{
		Now: l.p.node.monotonic(), At: l.p.clock(), Loads: &l.loads, Raft: catalog.Raft{Self: uint64(l.p.number)},
	}
	for _, n := range w.nodes[1:] {
		v.Raft.Peers = append(v.Raft.Peers,
			catalog.Peer{ID: uint64(n.number), Voter: true, Active: n.p.reachesQuorum(), Match: 1})
	}
	v.Alive = func(id string) bool { n := c.state.ByID(id).Number; return n == l.p.number || !l.p.suspected[n] }
	v.LastHeartbeat = func(m *catalog.Member) (catalog.HeartbeatInfo, bool) {
		last, ok := l.heartbeats[catalog.IncarnationRef{ID: m.ID, Incarnation: m.Incarnation}]
		return catalog.HeartbeatInfo{Age: w.now - last.at, MaxClusterVersion: catalog.ClusterVersion}, ok
	}
	return v
}

// heartbeat handles a heartbeat from p and responds to it.
func (c *realCatalog) heartbeat(p *process, seq uint64) {
	w, l, id := c.w, c.leader, memberID(p.number)
	// If a member has two live processes, Raft never tells one that the other is the leader.
	if !l.p.reachesQuorum() || l.p.number == p.number && p.node.replaced && l.p != p {
		return
	}
	respond := func(f func()) { w.net.send(0, p.number, func() { p.run(f) }) }
	l.heartbeats[catalog.IncarnationRef{ID: id, Incarnation: p.incarnation}] = lastHeartbeat{w.now}
	switch verdict, epoch := l.leases.Heartbeat(c.state, id, p.incarnation, l.p.node.monotonic()), c.state.Epoch(); {
	case verdict == catalog.Ack:
		respond(func() { p.updateLease(func(l *catalog.Lease) { l.Acked(seq, epoch) }) })
	case c.state.Superseded(id, p.incarnation):
		respond(func() { p.node.crash(w.delay()) }) // The node restarts.
	case verdict == catalog.UnknownIncarnation && !p.dead:
		c.join(p)
	}
}

// join handles a process's request to join, as the leader does in package cluster.
func (c *realCatalog) join(p *process) {
	w, n := c.w, p.node
	e := catalog.NewJoin(p.describe(), nil, p.clock())
	e.GetJoin().Ended = p.lastEnded()
	for i := range w.opts.Setup.shards {
		if retained, ok := p.recovered[i]; ok {
			catalog.AddStoredShards(e, []topology.StoredShard{{Shard: i, Epoch: retained.Epoch, MoveID: retained.Move}})
		}
	}
	catalog.RestartInfo{BootID: n.boot, TruncatedAt: n.truncatedAt}.AddTo(e)
	prerequisite := c.state.Prerequisite(e, c.view())
	switch {
	case prerequisite.GetTruncate() == nil && c.state.MustAwaitPeers(e, c.view()):
	case prerequisite != nil:
		c.propose(c.leader.p, prerequisite, nil)
	default:
		c.propose(p, e, func(r catalog.Result) {
			if r.Refused == catalog.TruncationRequired {
				p.truncateLog(r.Move)
			}
		})
	}
}
