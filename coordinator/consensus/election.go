package consensus

import "go.etcd.io/raft/v3"

// splitMix64 is a seeded pseudo-random number generator.
type splitMix64 uint64

func (r *splitMix64) next() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// electionTimer counts the ticks since the node last received a message from the leader or granted a vote. The node
// campaigns when the count reaches limit.
type electionTimer struct {
	random splitMix64
	ticks  int
	limit  int
}

func (r *Node) resetElection() {
	e, n := &r.election, r.cfg.ElectionTicks
	e.ticks, e.limit = 0, n+int(e.random.next()%uint64(n))
}

// pendingSnapshot is a snapshot in flight to a follower, which receives no entries in the meantime.
type pendingSnapshot struct {
	to    uint64
	ticks int
}

// Tick advances the node's logical clock by one tick.
func (r *Node) Tick() {
	if r.isLeader() {
		r.node.Tick()
		r.tickSnapshots()
	} else {
		// raft's Tick would start elections based on system randomness. TickQuiesced only advances its clock, and
		// tickElection does the rest.
		r.node.TickQuiesced()
		r.tickElection()
	}
	r.observe()
	r.tickReads()
}

func (r *Node) tickElection() {
	e := &r.election
	e.ticks++
	if !r.conf.IsVoter(r.cfg.ID) || e.ticks < e.limit && !r.conf.isSoleVoter(r.cfg.ID) {
		return
	}
	r.resetElection()
	_ = r.node.Campaign() // refused while a configuration change is waiting to be applied
}

// tickSnapshots times out unacknowledged snapshots. They may have been lost, and raft would wait for them forever.
func (r *Node) tickSnapshots() {
	for i := 0; i < len(r.pendingSnapshots); i++ {
		s := &r.pendingSnapshots[i]
		if s.ticks++; s.ticks >= 2*r.cfg.ElectionTicks {
			r.node.ReportSnapshot(s.to, raft.SnapshotFailure)
			r.pendingSnapshots = append(r.pendingSnapshots[:i], r.pendingSnapshots[i+1:]...)
			i--
		}
	}
}

func (r *Node) trackSnapshot(to uint64) {
	for i := range r.pendingSnapshots {
		if r.pendingSnapshots[i].to == to {
			r.pendingSnapshots[i].ticks = 0
			return
		}
	}
	r.pendingSnapshots = append(r.pendingSnapshots, pendingSnapshot{to: to})
}

// ReportUnreachable records that a message to node id was not delivered.
func (r *Node) ReportUnreachable(id uint64) { r.node.ReportUnreachable(id) }

// ReportSnapshot records whether the last snapshot sent to node id was delivered. Calling it is optional, because the
// follower's response or a timeout has the same effect.
func (r *Node) ReportSnapshot(id uint64, delivered bool) {
	status := raft.SnapshotFinish
	if !delivered {
		status = raft.SnapshotFailure
	}
	r.node.ReportSnapshot(id, status)
}
