package sim

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// node is a simulated machine. It runs one process at a time and starts a new one after each crash.
type node struct {
	w              *World
	number         topology.MemberNumber
	started        int64 // when its latest process started
	incarnations   uint64
	pausedUntil    int64
	unhealthyUntil int64                       // The node counts as unhealthy until this time.
	boot           uint64                      // counts the machine's boots
	truncatedAt    uint64                      // the position at which its log was truncated since the last boot, or 0
	sagas          []*coordinator.Coordinators // one for each of its processes
	p              *process                    // nil while no process is running
	disk           *vfs.Memory                 // what its processes have written, or nil if it has no disk
	digests        digestHistory               // the expected contents of disk
	replicaFaults
	clocks
	duplicateState
}

// process is one incarnation of a node. It has a client gateway, saga coordinators and shards. Most of its shards are
// closed, because other nodes are their primaries.
type process struct {
	w           *World
	node        *node
	number      topology.MemberNumber
	incarnation uint64
	dead        bool

	// thawedAt is when the process woke from a freeze, or 0 if it was never frozen. After a freeze, the process may
	// consider its lease valid even though it has been failed over.
	thawedAt   int64
	heartbeats uint64        // the number of heartbeats sent
	lease      catalog.Lease // measured by the node's monotonic clock

	env   *saga.Env
	sagas *coordinator.Coordinators

	batcher       *coordinator.Batcher
	submitted     map[*saga.Call]*op // calls whose sagas have not started yet
	tickets       map[uint64]*op     // calls driven by the event loop, by ticket
	lastTicket    uint64
	inCoordinator bool // A coordinator is running, so crash points are enabled.
	conns         gatedConns

	storage
	shards []*simShard // nil for shards that it has never used
	peers  []*peerConn // by member number; nil while disconnected
	moves  []*move     // outgoing moves, by shard
	reachability
}

// start starts a new process on the node.
func (n *node) start() {
	n.incarnations++
	w := n.w
	if n.incarnations > 1 {
		w.Stats.Restarts++
		if w.opts.Faults.RewindClock {
			n.skew -= w.now - n.started // Set the clock back to what it showed at the previous start.
		}
	}
	if w.opts.Replicated {
		n.disk = vfs.NewMemory()
	}
	n.started = w.now
	p := &process{
		w: w, node: n, number: n.number, incarnation: n.incarnations, env: n.w.opts.Setup.newEnv(n.number),
		submitted: map[*saga.Call]*op{}, tickets: map[uint64]*op{},
		shards:       make([]*simShard, w.opts.Setup.shards),
		peers:        make([]*peerConn, len(w.nodes)),
		moves:        make([]*move, w.opts.Setup.shards),
		reachability: reachability{make([]bool, len(w.nodes)), make([]int64, len(w.nodes))},
	}
	p.env.Liveness.Clock = func() int64 { return w.now - n.frozenFor }
	p.env.Liveness.Fenced = func() bool { return !p.serving() }
	if w.opts.Chunked {
		p.env.Chunks = saga.ChunkLimits{MaxInline: 1, PerStep: 2}
	}
	p.open(p)
	p.sagas = coordinator.New(p.env, simRuntime{p})
	n.sagas = append(n.sagas, p.sagas)
	p.sagas.SetPeers(peerLinks{p})
	if p.recoveredTxns != nil {
		p.recoveredTxns.RestoreParticipants(p.sagas)
	}
	p.batcher = p.sagas.NewBatcher()
	n.p = p
	w.trace("node %d starts incarnation %d", n.number, p.incarnation)
	w.after(w.delay(), func() { p.every(catalog.HeartbeatInterval, p.heartbeat) })
	p.every(coordinatorTick, func() {
		if p.sagas.Tick(p.clock()); !p.serving() {
			p.fence()
		}
	})
	p.every(shardTick, func() {
		for _, s := range p.shards {
			if s != nil {
				s.tick()
			}
		}
		p.scheduleWrite() // Even a node without shards logs the prepare records that it has adopted.
	})
	p.every(moveTick, p.tickMoves)
	if w.opts.RealCatalog && w.opts.Replicated {
		p.every(replicationTick, func() { p.tickReplication() })
	}
}

// crash kills the process, losing everything in its memory. The node restarts after ms milliseconds.
func (n *node) crash(ms int64) {
	p := n.p
	if p == nil {
		return
	}
	n.w.Stats.Crashes++
	n.w.trace("node %d crashes", n.number)
	p.stallReplicas(maxFailoverStall)
	end := p.driver.crash(p.written)
	switch o := &n.w.opts; {
	case p.logEnd != nil:
		p.discardHistoryAfter(*p.logEnd)
	case !(o.RealCatalog && o.Replicated) && n.w.ledger == nil:
		// In other worlds, the successor or the ledger determines how much is lost.
		p.discardHistoryAfter(end)
	}
	p.close()
	n.p, n.pausedUntil = nil, 0
	for _, o := range n.w.nodes[1:] {
		if o.p != nil {
			peer := o.p
			n.w.after(n.w.between(0, 30), func() {
				if s := peer.peers[n.number]; s != nil && s.to == p {
					peer.dropPeer(n.number, false)
				}
			})
		}
	}
	for _, c := range n.w.clients {
		c.disconnected(p)
	}
	if n.w.faultsStopped { // Faults have stopped, so restart promptly and wait for convergence again.
		ms, n.w.convergedAt = min(ms, maxDowntime), 0
	}
	n.w.after(ms, func() {
		if n.p == nil && !n.replaced {
			n.start()
		}
	})
}

// crashIfCurrent crashes the node if p is its current process.
func (n *node) crashIfCurrent(p *process) {
	if n.p == p {
		n.crash(n.w.opts.DownFor)
	}
}

func (p *process) close() {
	if p.dead = true; p.promotion.stop != nil {
		p.promotion.stop()
	}
	p.storage.close()
	for _, s := range p.shards {
		if s != nil {
			s.engine.KS.Close()
		}
	}
}

// pause suspends the process for ms milliseconds, like SIGSTOP. Its input queues up.
func (n *node) pause(ms int64) {
	n.w.trace("node %d pauses for %d ms", n.number, ms)
	n.pausedUntil = max(n.pausedUntil, n.w.now+ms)
	for _, other := range n.w.nodes[1:] {
		// A long pause makes the other nodes suspect this node.
		if peer := other.p; peer != nil && other != n && ms > 1000 {
			n.w.after(n.w.between(700, 1500), func() {
				if n.w.now < n.pausedUntil {
					peer.dropPeer(n.number, true)
				}
			})
		}
	}
}

// run runs f in the process, after any pause has ended. It does nothing if the process has exited by then.
func (p *process) run(f func()) {
	switch {
	case p.dead:
	case p.w.now < p.node.pausedUntil:
		p.w.after(p.node.pausedUntil-p.w.now, func() { p.run(f) })
	default:
		f()
	}
}

func (p *process) after(ms int64, f func()) { p.w.after(ms, func() { p.run(f) }) }

// every runs f periodically. Ticks that are missed during a pause are skipped.
func (p *process) every(ms int64, f func()) {
	p.after(ms, func() {
		f()
		p.every(ms, f)
	})
}

// serving reports whether the process is running and holds a valid lease. A process without a lease runs no commands on
// its shards.
func (p *process) serving() bool {
	return !p.dead && p.joined() && p.lease.Valid(p.node.monotonic()) && p.w.now >= p.node.pausedUntil
}

// fence fails the sagas and blocked calls of the process, as a production node does when its lease expires.
func (p *process) fence() {
	p.sagas.Fence()
	for _, s := range p.shards {
		if s != nil {
			s.engine.RejectWaiters()
		}
	}
}

// updateLease applies change to the lease. If that makes a lapsed lease valid again, it retries the blocked calls, as
// production does.
func (p *process) updateLease(change func(*catalog.Lease)) {
	lapsed := !p.lease.Valid(p.node.monotonic())
	if change(&p.lease); lapsed && p.lease.Valid(p.node.monotonic()) {
		p.env.Liveness.LeaseRegained()
		for _, c := range p.w.clients {
			if c.proc == p && c.wait != nil {
				c.retryBlocked()
			}
		}
	}
}

// down reports whether node n is down or suspected to be.
func (p *process) down(n topology.MemberNumber) bool {
	m := p.env.Topology.Load().Member(n)
	return m == nil || m.State == topology.Down || p.suspected[n]
}

// joined reports whether the process's own topology lists this incarnation as a member.
func (p *process) joined() bool {
	m := p.env.Topology.Load().LocalMember()
	return m != nil && m.Incarnation == p.incarnation
}

func (p *process) heartbeat() {
	seq := p.nextHeartbeat()
	if !p.isolated() {
		p.w.net.send(p.number, 0, func() { p.w.control.heartbeat(p, seq) })
	}
}

// nextHeartbeat records that a heartbeat is about to be sent and returns its sequence number.
func (p *process) nextHeartbeat() uint64 {
	p.heartbeats++
	p.lease.Sent(p.heartbeats, p.node.monotonic())
	return p.heartbeats
}

// applyTopology applies a newer topology, as coordinator.Node does.
func (p *process) applyTopology(topo *topology.Topology) {
	if p.promotion.resume != nil {
		p.promotion.deferred = append(p.promotion.deferred, topo)
		return
	}
	before := p.env.Topology.Load()
	if !p.env.Topology.Advance(topo) {
		return
	}
	applied := func() { p.updateLease(func(l *catalog.Lease) { l.Applied(topo.Epoch) }) }
	if !p.joined() {
		if self := before.LocalMember(); p.w.opts.Faults.CloseOnFailover && self != nil &&
			self.Incarnation == p.incarnation {
			p.stepDown()
		}
		applied()
		return // The topology describes another incarnation of this member.
	}
	p.promoteAll(before, topo, func() {
		p.applyAssignments(before, topo)
		applied()
	})
}

// applyAssignments opens and closes shards and peer connections to match a new topology.
func (p *process) applyAssignments(before, topo *topology.Topology) {
	for i := range topo.Assignments {
		switch assigned := topo.Assignments[i]; {
		case assigned.Primary != p.number:
			if p.drop(i); p.shards[i] != nil {
				p.shards[i].close()
			}
		case before.Assignments[i] != assigned:
			p.shard(i).open(&assigned)
		}
		p.updateMove(i, &topo.Assignments[i])
	}
	p.updatePeers(topo)
	for _, c := range p.w.clients {
		if c.proc == p {
			c.onTopologyChange(before, topo)
		}
	}
}

// shard returns the actor of shard i. On first use it creates the shard in the closed state.
func (p *process) shard(i int) *simShard {
	if p.shards[i] == nil {
		p.shards[i] = newSimShard(p, i)
	}
	return p.shards[i]
}

// peerConn is an outbound connection to another node's process. It carries all data-path traffic and is redialed when
// it breaks.
type peerConn struct {
	to        *process
	inFlight  map[*forwarded]bool // forwarded commands that await a reply
	order     []*forwarded
	remoteEnd *gatedConn
	gated     int // bytes of requests and responses held by the sender's output gate
}

// connTo returns the connection to a node, or nil if there is none.
func (p *process) connTo(to topology.MemberNumber) *peerConn {
	if conn := p.peers[to]; conn != nil && !conn.to.dead {
		return conn
	}
	return nil
}

// dropPeer closes the connection to a node and redials. The commands in flight on it have an unknown outcome.
func (p *process) dropPeer(to topology.MemberNumber, suspect bool) {
	conn := p.peers[to]
	if p.dead {
		return
	}
	p.suspected[to] = p.suspected[to] || suspect
	if conn == nil {
		return
	}
	p.peers[to], p.lostSince[to] = nil, p.w.now
	p.w.trace("node %d: connection to node %d is broken", p.number, to)
	for _, f := range conn.order {
		if conn.inFlight[f] {
			f.connectionLost()
		}
	}
	p.dial(to)
}

// updatePeers drops the connections to nodes that are down or have restarted, and dials the others.
func (p *process) updatePeers(topo *topology.Topology) {
	for i := range topo.Members {
		m := &topo.Members[i]
		if m.Number == p.number {
			continue
		}
		if conn := p.peers[m.Number]; conn != nil &&
			(m.State == topology.Down || conn.to.incarnation != m.Incarnation) {
			p.dropPeer(m.Number, false)
		}
		if m.State == topology.Down {
			p.lostSince[m.Number] = 0
		} else if p.lostSince[m.Number] == 0 {
			p.lostSince[m.Number] = p.w.now
		}
		p.dial(m.Number)
	}
}

// connect opens a connection immediately.
func (p *process) connect(to *process) {
	p.suspected[to.number] = false
	p.peers[to.number] = &peerConn{to: to, inFlight: map[*forwarded]bool{}, remoteEnd: newGatedConn(to, true)}
}

// dial keeps trying to connect to a node until it succeeds or the topology marks the node down.
func (p *process) dial(to topology.MemberNumber) {
	p.after(p.w.between(5, 300), func() {
		m, other := p.env.Topology.Load().Member(to), p.w.nodes[to].p
		if p.peers[to] != nil || m == nil || m.State == topology.Down {
			return
		}
		if other == nil || other.incarnation != m.Incarnation || p.w.now < other.node.pausedUntil ||
			p.w.net.isCut(p.number, to) || p.w.net.isCut(to, p.number) {
			p.dial(to)
			return
		}
		p.connect(other)
	})
}
