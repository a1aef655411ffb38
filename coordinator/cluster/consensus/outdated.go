package consensus

import pb "go.etcd.io/raft/v3/raftpb"

// A node whose log has been replaced by an older copy has forgotten votes and acknowledgements. It finds out if the
// leader is still the one that received those acknowledgements, because a leader sends a commit index only up to what
// the node has acknowledged. That leader can never repair the log, because raft does not lower a follower's match
// index. The node then follows these rules:
//
//  1. It ignores that leader, so that it does not count toward the leader's quorum. A leader that needs the node
//     therefore steps down, and the next one sends the missing entries.
//  2. It does not campaign, and votes only for a candidate that has the entries that it has lost. Such a candidate asks
//     for a later term than that leader's, so the node cannot repeat a vote that it has cast up to that term.
//  3. If that leader outlasts several quorum checks, the group does not need the node. The caller should then replace
//     it with an empty node under a new ID.
//
// A node cannot find out if the leader has changed while it was down. It then votes with its older log until it has
// caught up.

// dispensableTimeouts is the number of election timeouts for which a leader must last without an outdated node. A
// leader without a quorum steps down within two.
const dispensableTimeouts = 6

// LogCondition says whether a node's log has lost entries that the node had acknowledged.
type LogCondition uint8

const (
	// LogIntact means that the node knows of no such loss.
	LogIntact LogCondition = iota
	// LogOutdated means that entries are lost, and that the group may need the node for its quorum.
	LogOutdated
	// LogDispensable means that entries are lost, and that the leader has a quorum without the node.
	LogDispensable
)

// lostEntries is what a node has learned about the entries that its log has lost.
type lostEntries struct {
	condition LogCondition
	// The leader of term has received the node's acknowledgement of the committed entries up to index.
	term, index uint64
	ticks       int // since the first heartbeat in that term
}

// detectLostEntries notes whether m shows that the log has lost entries.
func (n *RaftMember) detectLostEntries(m *pb.Message) {
	lost := &n.lost
	last, _ := n.store.LastIndex()
	if m.GetType() != pb.MsgHeartbeat || m.GetCommit() <= last || m.GetTerm() < lost.term {
		return
	}
	if m.GetTerm() > lost.term {
		n.cfg.Warn("this node's log ends at index %d, but the node has acknowledged index %d: --dir is probably an "+
			"older copy", last, m.GetCommit())
		lost.condition, lost.term, lost.ticks = LogOutdated, m.GetTerm(), 0
	}
	lost.index = max(lost.index, m.GetCommit())
	if lost.ticks >= dispensableTimeouts*n.cfg.ElectionTicks {
		lost.condition = LogDispensable
	}
}

// forbids reports whether the node must ignore m because of the entries that it has lost.
func (l *lostEntries) forbids(m *pb.Message) bool {
	switch {
	case l.condition == LogIntact:
		return false
	case m.GetType() == pb.MsgVote || m.GetType() == pb.MsgPreVote:
		return m.GetLogTerm() < l.term || m.GetIndex() < l.index
	}
	return m.GetTerm() <= l.term || m.GetType() == pb.MsgTimeoutNow
}

// tickLostEntries advances the timer of an outdated log, and ends that condition once a later leader has replaced the
// lost entries.
func (n *RaftMember) tickLostEntries() {
	n.lost.ticks++
	if n.applied >= n.lost.index {
		n.lost = lostEntries{}
	}
}
