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

// electionTimer counts the ticks since the node last received a message from the leader or granted a vote. A voter
// campaigns when the count reaches limit, and a sole voter campaigns on the next tick.
//
// A vote has to be synced, so an election must allow for slow disks. The timer stands still while the node's own disk
// syncs. Once a term has begun without a leader, the timeout grows by the time of two such syncs. It also doubles with
// each further term without a leader, because the disks of other voters may be slower.
type electionTimer struct {
	random splitMix64
	ticks  int
	limit  int
	// leaderlessTerms is the number of terms that have begun since the node last knew a leader.
	leaderlessTerms int
	// voting is set if limit has been extended, because the node waits for the result of an election.
	voting bool
}

const (
	// maxElectionDoublings limits how often the election timeout doubles.
	maxElectionDoublings = 5
	// maxSyncTimeouts limits the time that an election allows for one sync, in election timeouts. A disk that has hung
	// for an hour must not delay the next election by hours.
	maxSyncTimeouts = 10
)

// observeElection restarts the election timer if s shows a new term or role, or the end of an election.
func (n *RaftMember) observeElection(s *raft.BasicStatus) {
	e := &n.election
	newTerm := s.GetTerm() != n.term && e.limit != 0
	switch {
	case s.Lead != raft.None:
		e.leaderlessTerms = 0
	case newTerm:
		e.leaderlessTerms++
	}
	if newTerm || s.RaftState != n.role || e.limit == 0 || e.voting && s.Lead != raft.None {
		n.resetElection(newTerm && s.Lead == raft.None)
	}
}

func (n *RaftMember) resetElection(voting bool) {
	e, minTicks := &n.election, n.cfg.ElectionTicks
	if voting {
		minTicks = minTicks<<min(e.leaderlessTerms-1, maxElectionDoublings) +
			2*min(n.unsaved.syncTicks(), maxSyncTimeouts*minTicks)
	}
	e.ticks, e.limit, e.voting = 0, minTicks+int(e.random.next()%uint64(minTicks)), voting
}

// pendingSnapshot is a snapshot in flight to a follower, which receives no entries in the meantime.
type pendingSnapshot struct {
	to    uint64
	ticks int
}

// Tick advances the node's logical clock by one tick.
func (n *RaftMember) Tick() {
	n.unsaved.tick()
	n.activeBeforeTick = n.activeBeforeTick[:0]
	if n.isLeader() {
		n.node.WithProgress(func(id uint64, _ raft.ProgressType, p progress) {
			if p.RecentActive {
				n.activeBeforeTick = append(n.activeBeforeTick, id)
			}
		})
		n.node.Tick()
		n.tickSnapshots()
	} else {
		// raft's Tick would start elections based on system randomness. TickQuiesced only advances its clock, and
		// tickElection does the rest.
		n.node.TickQuiesced()
		n.tickElection()
	}
	n.observe()
	n.tickLostEntries()
	n.tickReads()
}

func (n *RaftMember) tickElection() {
	if n.unsaved.saving.syncs {
		return
	}
	e := &n.election
	e.ticks++
	mayCampaign := n.conf.IsVoter(n.cfg.ID) && n.lost.condition == LogIntact
	if !mayCampaign || e.ticks < e.limit && !n.conf.IsSoleVoter(n.cfg.ID) {
		return
	}
	n.resetElection(false)
	_ = n.node.Campaign() // Campaign does nothing while a configuration change is waiting to be applied.
}

// tickSnapshots times out unacknowledged snapshots. They may have been lost, and raft would wait for them forever.
func (n *RaftMember) tickSnapshots() {
	for i := 0; i < len(n.pendingSnapshots); i++ {
		s := &n.pendingSnapshots[i]
		if s.ticks++; s.ticks >= 2*n.cfg.ElectionTicks {
			n.node.ReportSnapshot(s.to, raft.SnapshotFailure)
			n.pendingSnapshots = append(n.pendingSnapshots[:i], n.pendingSnapshots[i+1:]...)
			i--
		}
	}
}

func (n *RaftMember) trackSnapshot(to uint64) {
	for i := range n.pendingSnapshots {
		if n.pendingSnapshots[i].to == to {
			n.pendingSnapshots[i].ticks = 0
			return
		}
	}
	n.pendingSnapshots = append(n.pendingSnapshots, pendingSnapshot{to: to})
}

// ReportUnreachable records that a message to node id was not delivered.
func (n *RaftMember) ReportUnreachable(id uint64) { n.node.ReportUnreachable(id) }

// ReportSnapshot records whether the last snapshot sent to node id was delivered. Calling it is optional, because the
// follower's response or a timeout has the same effect.
func (n *RaftMember) ReportSnapshot(id uint64, delivered bool) {
	status := raft.SnapshotFinish
	if !delivered {
		status = raft.SnapshotFailure
	}
	n.node.ReportSnapshot(id, status)
}
