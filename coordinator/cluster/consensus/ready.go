package consensus

import (
	"errors"
	"fmt"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Message is an encoded Raft message for node To. It may be lost.
type Message struct {
	To   uint64
	Data []byte
}

// Ready is a batch of work for the caller.
type Ready struct {
	Messages []Message // to be sent at once
	// Save, unless it is empty, must be written to the log, after which the caller calls Saved. The node may be used in
	// the meantime, and returns no further updates until then.
	Save     []wal.Update
	Outcomes []Outcome
	// Changed is set if the term, leader, role or configuration has changed.
	Changed bool
}

// HasReady reports whether there is work for Ready to do.
func (n *RaftMember) HasReady() bool {
	return n.unsaved.canBegin() || len(n.unsaved.released) > 0 || len(n.outcomes) > 0 || n.changed ||
		n.node.HasReady()
}

// Ready applies the committed entries, takes a snapshot if one is due, and returns the work for the caller. After an
// error the node must not be used.
func (n *RaftMember) Ready() (Ready, error) {
	rd := n.node.Ready()
	if err := n.stage(&rd); err != nil {
		return Ready{}, err
	}
	for _, e := range rd.CommittedEntries {
		if err := n.apply(e); err != nil {
			return Ready{}, err
		}
	}
	for _, s := range rd.ReadStates {
		n.handleReadState(s.RequestCtx, s.Index)
	}
	messages := n.deliver(n.holdMessages(rd.Messages))
	n.observe()
	if err := n.compact(); err != nil {
		return Ready{}, err
	}
	n.resolveReads()
	out := Ready{messages, n.unsaved.begin(), n.outcomes, n.changed}
	n.outcomes, n.changed = nil, false
	return out, nil
}

// holdMessages queues those of raft's messages that must wait for the disk. It returns the others, and those whose wait
// is over.
func (n *RaftMember) holdMessages(messages []*pb.Message) (due []*pb.Message) {
	for _, m := range messages {
		parts := []*pb.Message{m}
		if raft.IsLocalMsgTarget(m.GetTo()) {
			parts = m.GetResponses() // Ready has already done the work that the message asks for.
		}
		for _, part := range parts {
			if requiresDurability(part.GetType()) {
				n.unsaved.hold(part)
			} else {
				due = append(due, part)
			}
		}
	}
	due, n.unsaved.released = append(due, n.unsaved.released...), nil
	return due
}

// deliver passes the messages for this node to raft, and encodes the others.
func (n *RaftMember) deliver(messages []*pb.Message) (out []Message) {
	var current map[uint64]bool // computed for the first heartbeat
	for _, m := range messages {
		if m.GetType() == pb.MsgHeartbeat && current == nil {
			current = n.currentLearners()
		}
		switch {
		case m.GetTo() == n.cfg.ID:
			_ = n.node.Step(m) // This fails only if the node has left the group.
			continue
		case m.GetType() == pb.MsgHeartbeat && current[m.GetTo()]:
			continue
		case m.GetType() == pb.MsgSnap:
			n.trackSnapshot(m.GetTo())
		}
		data, err := proto.Marshal(m)
		if err != nil {
			panic(fmt.Sprintf("consensus: cannot marshal %s: %v", m.GetType(), err))
		}
		out = append(out, Message{m.GetTo(), data})
	}
	return out
}

// currentLearners returns the learners that hold the whole log and have responded since the last quorum check. They
// need no heartbeat, because they neither campaign nor confirm reads. A learner is thus sent one heartbeat per election
// timeout, which is enough to tell whether it is active. Most nodes of a large cluster are learners.
func (n *RaftMember) currentLearners() map[uint64]bool {
	last, _ := n.store.LastIndex()
	current := map[uint64]bool{}
	n.node.WithProgress(func(id uint64, _ raft.ProgressType, p progress) {
		current[id] = p.IsLearner && p.RecentActive && p.Match == last
	})
	return current
}

// requiresDurability reports whether a message may be sent only after the node's state has been saved. This includes
// vote requests, although raft does not require it. Otherwise a crash could erase the new term, and the node could
// request votes for the same term again with a different log.
//
// It does not include MsgStorageAppendResp, which only tells raft to read the entries from n.store. An entry counts
// toward a quorum through MsgAppResp alone, which a leader also sends to itself.
func requiresDurability(t pb.MessageType) bool {
	switch t {
	case pb.MsgAppResp, pb.MsgVoteResp, pb.MsgPreVoteResp, pb.MsgVote, pb.MsgPreVote:
		return true
	}
	return false
}

// queueUpdate queues what raft wants to have saved, if anything.
func (n *RaftMember) queueUpdate(rd *raft.Ready) {
	u := wal.Update{Entries: fromRaft(rd.Entries), Sync: rd.MustSync}
	if h := rd.HardState; !raft.IsEmptyHardState(h) {
		u.HardState = wal.HardState{Term: h.GetTerm(), Vote: h.GetVote(), Commit: h.GetCommit()}
	}
	if s := rd.Snapshot; !raft.IsEmptySnap(s) {
		u.Snapshot, u.Reset, u.Sync = fromSnapshot(s), true, true
	}
	if u.Sync || u.HardState != (wal.HardState{}) {
		n.unsaved.add(u)
	}
}

func fromSnapshot(s *pb.Snapshot) *wal.Snapshot {
	meta := s.GetMetadata()
	conf, err := proto.Marshal(meta.GetConfState())
	if err != nil {
		panic(fmt.Sprintf("consensus: cannot marshal configuration: %v", err))
	}
	return &wal.Snapshot{Index: meta.GetIndex(), Term: meta.GetTerm(), Conf: conf, Data: s.GetData()}
}

// stage queues raft's changes to the log for the disk, and makes them in memory at once.
func (n *RaftMember) stage(rd *raft.Ready) error {
	n.queueUpdate(rd)
	if s := rd.Snapshot; !raft.IsEmptySnap(s) {
		meta := s.GetMetadata()
		if err := n.cfg.Machine.Restore(s.GetData()); err != nil {
			return fmt.Errorf("consensus: restore snapshot at index %d: %w", meta.GetIndex(), err)
		}
		if err := n.store.ApplySnapshot(&pb.Snapshot{Metadata: meta}); err != nil {
			return fmt.Errorf("consensus: %w", err)
		}
		n.applied, n.appliedTerm = meta.GetIndex(), meta.GetTerm()
		n.snapshotIndex, n.snapshotAttemptIndex, n.bytesSinceAttempt, n.keptBytes = n.applied, n.applied, 0, 0
		n.setConf(meta.GetConfState())
		n.abandonProposals()
	}
	if err := n.store.Append(rd.Entries); err != nil {
		return fmt.Errorf("consensus: %w", err)
	}
	if raft.IsEmptyHardState(rd.HardState) {
		return nil
	}
	return n.store.SetHardState(rd.HardState)
}

func (n *RaftMember) setConf(c *pb.ConfState) {
	n.confState, n.conf, n.changed = pb.EnsureConfState(c), confOf(c), true
}

// apply applies one committed entry.
func (n *RaftMember) apply(e *pb.Entry) error {
	data := e.GetData()
	n.bytesSinceAttempt += uint64(len(data))
	if e.GetType() == pb.EntryNormal {
		if len(data) > 0 {
			n.cfg.Machine.Apply(e.GetIndex(), data)
		}
		n.applied, n.appliedTerm = e.GetIndex(), e.GetTerm()
		n.resolveProposals(e.GetTerm(), len(data) > 0)
		n.resolveChange(e.GetTerm(), false)
		return nil
	}
	cc := &pb.ConfChangeV2{}
	if err := proto.Unmarshal(data, cc); err != nil || e.GetType() != pb.EntryConfChangeV2 {
		return fmt.Errorf("consensus: entry %d is not a valid configuration change: %v", e.GetIndex(), err)
	}
	// raft may request a snapshot during this call, so applied must not be advanced yet.
	next := n.node.ApplyConfChange(cc)
	n.applied, n.appliedTerm = e.GetIndex(), e.GetTerm()
	n.setConf(next)
	n.resolveProposals(e.GetTerm(), false)
	n.resolveChange(e.GetTerm(), true)
	return nil
}

// freshSnapshot takes a snapshot of the current state, which raft sends to a follower that is too far behind.
func (n *RaftMember) freshSnapshot() (*pb.Snapshot, error) {
	data := n.cfg.Machine.Snapshot()
	if len(data) > MaxSnapshot {
		n.cfg.Warn("consensus: snapshot of %d bytes is too large to send", len(data))
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	index, term := n.applied, n.appliedTerm
	return &pb.Snapshot{Data: data, Metadata: &pb.SnapshotMetadata{Index: &index, Term: &term, ConfState: n.confState}},
		nil
}

// compact snapshots the state machine and trims the log, if a snapshot is due.
func (n *RaftMember) compact() error {
	if n.applied-n.snapshotAttemptIndex < n.cfg.SnapshotEvery &&
		(n.bytesSinceAttempt < n.cfg.SnapshotBytes || n.applied == n.snapshotAttemptIndex) {
		return nil
	}
	n.snapshotAttemptIndex, n.bytesSinceAttempt, n.keptBytes = n.applied, 0, n.keptBytes+n.bytesSinceAttempt
	s, err := n.freshSnapshot()
	if err != nil {
		n.oversize++
		return nil // The state is too large for a snapshot, so the log keeps growing until the next attempt.
	}
	u := wal.Update{Snapshot: fromSnapshot(s), Sync: true}
	n.snapshotIndex = n.applied
	var keep uint64
	keep, n.keptBytes = n.store.suffix(n.applied, n.cfg.KeepEntries, n.cfg.KeepBytes)
	// The entry at index keep is retained only for its term.
	if first, _ := n.store.FirstIndex(); keep >= first {
		u.First = keep
		if err := n.store.Compact(keep); err != nil && !errors.Is(err, raft.ErrCompacted) {
			return fmt.Errorf("consensus: %w", err)
		}
	}
	n.unsaved.add(u)
	return nil
}
