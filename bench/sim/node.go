package sim

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// node is a machine: it outlives its processes, one after the other.
type node struct {
	w              *World
	number         topology.MemberNumber
	started        int64 // its last process
	incarnations   uint64
	pausedUntil    int64
	unhealthyUntil int64                       // it is in trouble, or was a short while ago
	boot           uint64                      // counts the starts of the machine
	truncatedAt    uint64                      // where it has cut off its log since then, 0: nowhere
	sagas          []*coordinator.Coordinators // of all its processes
	p              *process                    // nil while none runs
	disk           *vfs.Memory                 // what its processes have written, nil: it has none
	digests        digestHistory               // what that must have
	replicaFaults
	clocks
	duplicateState
}

// process is what runs on a node: a gateway for clients, coordinators, and shards,
// most of which are elsewhere and closed.
type process struct {
	w           *World
	node        *node
	number      topology.MemberNumber
	incarnation uint64
	dead        bool

	thawed     int64         // when its clocks went on that had stood still, so that its lease may outlast a takeover; 0: never
	heartbeats uint64        // heartbeats sent
	lease      catalog.Lease // by its node's monotonic clock

	env   *saga.Env
	sagas *coordinator.Coordinators

	batcher       *coordinator.Batcher
	submitted     map[*saga.Call]*op // whose sagas are to begin
	tickets       map[uint64]*op     // that the loop drives
	lastTicket    uint64
	inCoordinator bool // a coordinator is at its turn
	conns         gatedConns

	storage
	shards []*shardNode // nil: it was never here
	peers  []*peerConn  // by number, nil: none just now
	moves  []*move      // by shard, of which it is the source
	reachability
}

// start starts a process.
func (n *node) start() {
	n.incarnations++
	w := n.w
	if n.incarnations > 1 {
		w.Stats.Restarts++
		if w.o.Faults.SetBack {
			n.skew -= w.now - n.started // its clock shows what it did at the last start
		}
	}
	if w.o.Replicated {
		n.disk = vfs.NewMemory()
	}
	n.started = w.now
	p := &process{
		w: w, node: n, number: n.number, incarnation: n.incarnations, env: n.w.o.Setup.newEnv(n.number), submitted: map[*saga.Call]*op{}, tickets: map[uint64]*op{},
		shards:       make([]*shardNode, w.o.Setup.shards),
		peers:        make([]*peerConn, len(w.nodes)),
		moves:        make([]*move, w.o.Setup.shards),
		reachability: reachability{make([]bool, len(w.nodes)), make([]int64, len(w.nodes))},
	}
	p.env.Liveness.Clock = func() int64 { return w.now - n.frozenFor }
	p.env.Liveness.Fenced = func() bool { return !p.serving() }
	if w.o.Slices {
		p.env.Slices = saga.SliceLimits{MaxInline: 1, PerStep: 2}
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
	w.trace("node %d starts process %d", n.number, p.incarnation)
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
		p.scheduleWrite() // also a node without shards has records: of the promises that it has taken over
	})
	p.every(moveTick, p.tickMoves)
	if w.o.RealCatalog && w.o.Replicated {
		p.every(replicationTick, func() { p.tickReplication() })
	}
}

// crash ends the process with all that is in its memory.
func (n *node) crash(ms int64) {
	p := n.p
	if p == nil {
		return
	}
	n.w.Stats.Crashes++
	n.w.trace("node %d crashes", n.number)
	p.stallReplicas(maxFailoverStall)
	end := p.driver.crash(p.written)
	switch o := &n.w.o; {
	case p.logEnd != nil:
		p.discardHistoryAfter(*p.logEnd)
	case !(o.RealCatalog && o.Replicated) && n.w.ledger == nil: // else its heir tells how much is lost, or the ledger
		p.discardHistoryAfter(end)
	}
	p.close()
	n.p, n.pausedUntil = nil, 0
	for _, o := range n.w.nodes[1:] {
		if o.p != nil {
			peer := o.p
			n.w.after(n.w.between(0, 30), func() {
				if s := peer.peers[n.number]; s != nil && s.to == p {
					peer.dropStream(n.number, false)
				}
			})
		}
	}
	for _, c := range n.w.clients {
		c.disconnected(p)
	}
	if n.w.faultsStopped { // it was the last that goes wrong
		ms, n.w.convergedAt = min(ms, maxDowntime), 0
	}
	n.w.after(ms, func() {
		if n.p == nil && !n.replaced {
			n.start()
		}
	})
}

// crashOf is the crash of the node, if this process is what it runs.
func (n *node) crashOf(p *process) {
	if n.p == p {
		n.crash(n.w.o.DownFor)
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

// pause stops the process as SIGSTOP does: what comes waits.
func (n *node) pause(ms int64) {
	n.w.trace("node %d pauses for %d ms", n.number, ms)
	n.pausedUntil = max(n.pausedUntil, n.w.now+ms)
	for _, o := range n.w.nodes[1:] {
		if peer := o.p; peer != nil && o != n && ms > 1000 { // they suspect it
			n.w.after(n.w.between(700, 1500), func() {
				if n.w.now < n.pausedUntil {
					peer.dropStream(n.number, true)
				}
			})
		}
	}
}

// run runs f in the process, after its pause; not if the process is gone by then.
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

// every runs f again and again. What a pause has delayed is not made up for.
func (p *process) every(ms int64, f func()) {
	p.after(ms, func() {
		f()
		p.every(ms, f)
	})
}

// serving tells whether the lease is valid: the process runs nothing on its shards
// without it.
func (p *process) serving() bool {
	return !p.dead && p.joined() && p.lease.Valid(p.node.monotonic()) && p.w.now >= p.node.pausedUntil
}

// fence ends what is waited for, as gateway.beat does once the lease has run out.
func (p *process) fence() {
	p.sagas.Fence()
	for _, s := range p.shards {
		if s != nil {
			s.engine.RejectWaiters()
		}
	}
}

// renew changes the lease, as session.Server.Serve is told of it.
func (p *process) renew(change func(*catalog.Lease)) {
	lapsed := !p.lease.Valid(p.node.monotonic())
	if change(&p.lease); lapsed && p.lease.Valid(p.node.monotonic()) {
		p.env.Liveness.LeaseRegained()
		for _, c := range p.w.clients {
			if c.at == p && c.wait != nil {
				c.retryBlocked()
			}
		}
	}
}

// down tells whether a node is known not to answer.
func (p *process) down(n topology.MemberNumber) bool {
	m := p.env.Topology.Load().Member(n)
	return m == nil || m.State == topology.Down || p.suspected[n]
}

// joined tells whether the cluster knows this process.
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

// beat notes that a heartbeat is about to be sent, and returns its number.
func (p *process) nextHeartbeat() uint64 {
	p.heartbeats++
	p.lease.Sent(p.heartbeats, p.node.monotonic())
	return p.heartbeats
}

// follow takes a newer directory, as coordinator.Node does.
func (p *process) applyTopology(d *topology.Topology) {
	if p.promotion.resume != nil {
		p.promotion.deferred = append(p.promotion.deferred, d)
		return
	}
	before := p.env.Topology.Load()
	if !p.env.Topology.Advance(d) {
		return
	}
	applied := func() { p.renew(func(l *catalog.Lease) { l.Applied(d.Epoch) }) }
	if !p.joined() {
		if me := before.LocalMember(); p.w.o.Faults.CloseOnFailover && me != nil && me.Incarnation == p.incarnation {
			p.stepDown()
		}
		applied()
		return // it tells of the process before this one
	}
	p.promoteAll(before, d, func() {
		p.applyAssignments(before, d)
		applied()
	})
}

// arrange opens and closes shards and streams as a new directory says.
func (p *process) applyAssignments(before, d *topology.Topology) {
	for i := range d.Assignments {
		switch assigned := d.Assignments[i]; {
		case assigned.Primary != p.number:
			if p.drop(i); p.shards[i] != nil {
				p.shards[i].close()
			}
		case before.Assignments[i] != assigned:
			p.shard(i).open(&assigned)
		}
		p.updateMove(i, &d.Assignments[i])
	}
	p.updatePeers(d)
	for _, c := range p.w.clients {
		if c.at == p {
			c.onTopologyChange(before, d)
		}
	}
}

// shard returns the shard's actor, which is closed at first.
func (p *process) shard(i int) *shardNode {
	if p.shards[i] == nil {
		p.shards[i] = newShardNode(p, i)
	}
	return p.shards[i]
}

// stream is a connection to a process of another node, over which everything of the
// data path goes. It breaks, and is dialled again.
type peerConn struct {
	to        *process
	inFlight  map[*forwarded]bool // requests that have no answer yet
	order     []*forwarded
	remoteEnd *gatedConn // its other end
	gated     int        // bytes of orders and answers that wait for the log at this end
}

// stream returns what leads to a node just now, nil if there is nothing.
func (p *process) connTo(to topology.MemberNumber) *peerConn {
	if s := p.peers[to]; s != nil && !s.to.dead {
		return s
	}
	return nil
}

// broken ends the stream to a node. What was asked of it has an unknown outcome.
func (p *process) dropStream(to topology.MemberNumber, suspect bool) {
	s := p.peers[to]
	if p.dead {
		return
	}
	p.suspected[to] = p.suspected[to] || suspect
	if s == nil {
		return
	}
	p.peers[to], p.lostSince[to] = nil, p.w.now
	p.w.trace("node %d: the stream to %d is broken", p.number, to)
	for _, f := range s.order {
		if s.inFlight[f] {
			f.connectionLost()
		}
	}
	p.dial(to)
}

// updateStreams drops the streams to nodes that are down or have another process,
// and dials the others.
func (p *process) updatePeers(d *topology.Topology) {
	for i := range d.Members {
		m := &d.Members[i]
		if m.Number == p.number {
			continue
		}
		if s := p.peers[m.Number]; s != nil && (m.State == topology.Down || s.to.incarnation != m.Incarnation) {
			p.dropStream(m.Number, false)
		}
		if m.State == topology.Down {
			p.lostSince[m.Number] = 0
		} else if p.lostSince[m.Number] == 0 {
			p.lostSince[m.Number] = p.w.now
		}
		p.dial(m.Number)
	}
}

// connect opens a stream at once.
func (p *process) connect(to *process) {
	p.suspected[to.number] = false
	p.peers[to.number] = &peerConn{to: to, inFlight: map[*forwarded]bool{}, remoteEnd: newGatedConn(to, true)}
}

// dial tries to open a stream, again and again while the directory says that the node
// is there.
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
