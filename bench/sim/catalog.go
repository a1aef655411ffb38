package sim

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// In whole worlds the catalog is the product's own: its State, and the Arbiter and Controller of a leader, which is one of the
// processes and fails with it. Only raft is left out. Number 0 of the network stands for a quorum of voters: an entry is
// committed when it arrives there, however late and however often, and a process can lead while it reaches that.

// agreement is the catalog of a whole world.
type realCatalog struct {
	w               *World
	state           *catalog.State
	members         map[uint64][]catalog.Member // by the epochs of directories
	term            uint64
	leader          *leader // nil: there is none
	leaderlessSince int64   // since when the voters have not heard of a leader, 0: they have
	// era counts blackouts: what was proposed before one is lost with it.
	blackouts     int
	doubleFailure *doubleFailure // nil: no second failure is to come
	replaced      []*node        // whose members are on other machines now
}

// leader is a process that leads.
type leader struct {
	p          *process
	leases     catalog.LeaseManager
	controller *catalog.Controller
	loads      catalog.Loads
	heartbeats map[catalog.IncarnationRef]lastHeartbeat
}

// beat is the last heartbeat of a process.
type lastHeartbeat struct {
	at int64
}

const (
	// electionLeast and electionMost are after how long without a leader another one is elected.
	minElectionDelay, maxElectionDelay = 600, 1200
	// deposes is how often a leader is replaced that is well, in a faultTick.
	leaderChangeRate = 0.005
)

// describe returns what a process says of itself.
func (p *process) describe() catalog.Member {
	return catalog.Member{RaftID: uint64(p.number), Member: topology.Member{
		ID: memberID(p.number), Name: fmt.Sprint("node", p.number), Incarnation: p.incarnation, Capabilities: topology.Capabilities{DiskID: p.dataDirID()},
	}}
}

func memberID(n topology.MemberNumber) string { return fmt.Sprintf("%040x", int(n)) }

// newAgreement returns the catalog of a cluster of all nodes, with the shards spread evenly.
func newRealCatalog(w *World) *realCatalog {
	c := &realCatalog{w: w, state: catalog.New(), members: map[uint64][]catalog.Member{}}
	apply := func(e *catalog.Entry) catalog.Result { return c.state.Apply(c.state.Applied()+1, e.Encode()) }
	bootstrap := catalog.NewBootstrap(memberID(0), "sim", w.o.Setup.shards, w.nodes[1].p.describe(), w.now,
		"replication-factor", fmt.Sprint(w.o.replicationFactor()), "replace-after", replaceAfter)
	apply(bootstrap)
	for _, n := range w.nodes[2:] {
		apply(catalog.NewJoin(n.p.describe(), nil, w.now))
	}
	for i := range w.o.Setup.shards {
		if to := topology.MemberNumber(1 + i%w.o.Nodes); to != 1 {
			apply(catalog.NewMoveCommit(i, apply(catalog.NewMoveBegin(i, 1, memberID(to))).Move))
		}
	}
	c.elect(w.randomNode().p)
	apply(catalog.NewLead(c.term))
	c.publish()
	return c
}

// publish makes the state the world's directory.
func (c *realCatalog) publish() {
	a := &c.w.control
	a.topo = *c.state.Topology(c.w.o.Setup.slots, "", 0, nil)
	c.members[a.topo.Epoch] = slices.Clone(c.state.Members())
	for _, m := range a.topo.Members {
		if p := c.w.nodes[m.Number].p; p != nil && p.incarnation == m.Incarnation {
			a.processes[m.IncarnationID] = p
		}
	}
}

// known returns a member as a process knows it.
func (c *realCatalog) memberSeenBy(p *process, n topology.MemberNumber) *catalog.Member {
	return &c.members[p.env.Topology.Load().Epoch][n-1]
}

// propose sends an entry on its way. then, if not nil, is called in the process with each result that comes back.
func (c *realCatalog) propose(p *process, e *catalog.Entry, then func(catalog.Result)) {
	if p.isolated() {
		return
	}
	era := c.blackouts
	arrive := func() {
		if era != c.blackouts {
			return
		}
		if r := c.commit(e); then != nil {
			c.w.net.send(0, p.number, func() { p.run(func() { then(r) }) })
		}
	}
	if c.w.net.send(p.number, 0, arrive); c.w.chance(c.w.o.Faults.Duplicate) { // from the log of a voter that was cut off
		c.w.after(c.w.rng.Int64N(maxCut), arrive)
	}
}

// commit carries out an entry.
func (c *realCatalog) commit(e *catalog.Entry) catalog.Result {
	w, before := c.w, c.w.control.topo
	r := c.state.Apply(c.state.Applied()+1, e.Encode())
	if !r.Changed {
		return r
	}
	w.trace("the catalog has %d: %v", r.Epoch, e)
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
			w.fail("the catalog gives up the data of shard %d by %v", i, e)
		}
	}
	w.checkInSyncReplicas()
	w.control.broadcast()
	return r
}

// elect makes a process the leader.
func (c *realCatalog) elect(p *process) {
	c.term++
	c.w.Stats.Elections++
	c.w.trace("node %d leads", p.number)
	c.leader = &leader{p: p, controller: catalog.NewController(p.node.monotonic()), heartbeats: map[catalog.IncarnationRef]lastHeartbeat{}}
	c.leader.leases.BecomeLeader(c.state, c.term, p.node.monotonic())
	c.leaderlessSince = 0
}

// inTouch tells whether a process runs, and is in touch with a quorum.
func (p *process) reachesQuorum() bool {
	return p != nil && !p.dead && !p.isolated() && p.w.now >= p.node.pausedUntil && !p.w.net.isCut(0, p.number) && !p.w.net.isCut(p.number, 0)
}

// tick lets the leader decide, or elects another one.
func (c *realCatalog) tick() {
	w := c.w
	if !c.leader.p.reachesQuorum() || w.o.Faults.Crash+w.o.Faults.Cut > 0 && w.chance(leaderChangeRate) {
		if c.leaderlessSince == 0 {
			c.leaderlessSince = w.now
		}
	}
	if p := w.randomNode().p; c.leaderlessSince != 0 && w.now-c.leaderlessSince >= w.between(minElectionDelay, maxElectionDelay) && p.reachesQuorum() {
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

// view is what the leader knows.
func (c *realCatalog) view() catalog.View {
	w, l := c.w, c.leader
	v := catalog.View{Now: l.p.node.monotonic(), At: l.p.clock(), Loads: &l.loads, Raft: catalog.Raft{Self: uint64(l.p.number)}}
	for _, n := range w.nodes[1:] {
		v.Raft.Peers = append(v.Raft.Peers, catalog.Peer{ID: uint64(n.number), Voter: true, Active: n.p.reachesQuorum(), Match: 1})
	}
	v.Alive = func(id string) bool { n := c.state.ByID(id).Number; return n == l.p.number || !l.p.suspected[n] }
	v.LastHeartbeat = func(m *catalog.Member) (catalog.HeartbeatInfo, bool) {
		last, ok := l.heartbeats[catalog.IncarnationRef{ID: m.ID, Incarnation: m.Incarnation}]
		return catalog.HeartbeatInfo{Age: w.now - last.at, MaxClusterVersion: catalog.ClusterVersion}, ok
	}
	return v
}

// heartbeat takes one of a process, and answers it.
func (c *realCatalog) heartbeat(p *process, seq uint64) {
	w, l, id := c.w, c.leader, memberID(p.number)
	if !l.p.reachesQuorum() || l.p.number == p.number && p.node.replaced && l.p != p { // raft never tells a process that its own member leads
		return
	}
	answer := func(f func()) { w.net.send(0, p.number, func() { p.run(f) }) }
	l.heartbeats[catalog.IncarnationRef{ID: id, Incarnation: p.incarnation}] = lastHeartbeat{w.now}
	switch verdict, epoch := l.leases.Heartbeat(c.state, id, p.incarnation, l.p.node.monotonic()), c.state.Epoch(); {
	case verdict == catalog.Ack:
		answer(func() { p.renew(func(l *catalog.Lease) { l.Acked(seq, epoch) }) })
	case c.state.Superseded(id, p.incarnation):
		answer(func() { p.node.crash(w.delay()) }) // it starts anew
	case verdict == catalog.UnknownIncarnation && !p.dead:
		c.join(p)
	}
}

// join is what the leader does for a process that wants to be a member, as cluster.judged does.
func (c *realCatalog) join(p *process) {
	w, n := c.w, p.node
	e := catalog.NewJoin(p.describe(), nil, p.clock())
	e.GetJoin().Ended = p.lastEnded()
	for i := range w.o.Setup.shards {
		if retained, ok := p.recovered[i]; ok {
			catalog.AddStoredShards(e, []topology.StoredShard{{Shard: i, Epoch: retained.Epoch, MoveID: retained.Move}})
		}
	}
	catalog.RestartInfo{BootID: n.boot, TruncatedAt: n.truncatedAt}.AddTo(e)
	first := c.state.Prerequisite(e, c.view())
	switch {
	case first.GetTruncate() == nil && c.state.MustAwaitPeers(e, c.view()):
	case first != nil:
		c.propose(c.leader.p, first, nil)
	default:
		c.propose(p, e, func(r catalog.Result) {
			if r.Refused == catalog.TruncationRequired {
				p.truncateLog(r.Move)
			}
		})
	}
}
