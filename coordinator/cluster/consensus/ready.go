package consensus

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
)

// Message is an encoded Raft message for node To. It may be lost.
type Message struct {
	To   uint64
	Data []byte
}

// Ready is a batch of work for the caller, who must send BeforeSave, write Save if NeedsSave is set, send AfterSave,
// and then call Advance.
type Ready struct {
	BeforeSave []Message
	NeedsSave  bool
	Save       wal.Update
	AfterSave  []Message
}

// Result reports what happened during Advance.
type Result struct {
	Outcomes []Outcome
	// Changed is set if the term, leader, role or configuration has changed.
	Changed bool
}

// HasReady reports whether there is work for Ready to return.
func (n *RaftMember) HasReady() bool {
	return n.unsavedSnapshot != nil || len(n.outcomes) > 0 || n.changed || n.node.HasReady()
}

// Ready returns the pending work. It must be followed by a call to Advance.
func (n *RaftMember) Ready() Ready {
	if n.ready != nil {
		panic("consensus: Ready called twice without Advance")
	}
	rd := n.node.Ready()
	n.ready = &rd
	var out Ready
	var current map[uint64]bool // computed for the first heartbeat
	for _, m := range rd.Messages {
		if m.GetType() == pb.MsgHeartbeat {
			if current == nil {
				current = n.currentLearners()
			}
			if current[m.GetTo()] {
				continue
			}
		}
		data, err := proto.Marshal(m)
		if err != nil {
			panic(fmt.Sprintf("consensus: cannot marshal %s: %v", m.GetType(), err))
		}
		if m.GetType() == pb.MsgSnap {
			n.trackSnapshot(m.GetTo())
		}
		if requiresDurability(m.GetType()) {
			out.AfterSave = append(out.AfterSave, Message{m.GetTo(), data})
		} else {
			out.BeforeSave = append(out.BeforeSave, Message{m.GetTo(), data})
		}
	}
	out.Save = n.buildUpdate(&rd)
	out.NeedsSave = out.Save.Snapshot != nil || len(out.Save.Entries) > 0 || out.Save.HardState != wal.HardState{}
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
func requiresDurability(t pb.MessageType) bool {
	switch t {
	case pb.MsgAppResp, pb.MsgVoteResp, pb.MsgPreVoteResp, pb.MsgVote, pb.MsgPreVote:
		return true
	}
	return false
}

// buildUpdate returns what must be saved: raft's output, and any snapshot that was taken locally.
func (n *RaftMember) buildUpdate(rd *raft.Ready) wal.Update {
	u := wal.Update{Entries: fromRaft(rd.Entries), Sync: rd.MustSync}
	if h := rd.HardState; !raft.IsEmptyHardState(h) {
		u.HardState = wal.HardState{Term: h.GetTerm(), Vote: h.GetVote(), Commit: h.GetCommit()}
	}
	if s := rd.Snapshot; !raft.IsEmptySnap(s) {
		u.Snapshot, u.Reset, u.Sync = fromSnapshot(s), true, true
	} else if n.unsavedSnapshot != nil {
		u.Snapshot, u.First, u.Sync = n.unsavedSnapshot, n.unsavedFirst, true
	}
	n.unsavedSnapshot = nil
	return u
}

func fromSnapshot(s *pb.Snapshot) *wal.Snapshot {
	meta := s.GetMetadata()
	conf, err := proto.Marshal(meta.GetConfState())
	if err != nil {
		panic(fmt.Sprintf("consensus: cannot marshal configuration: %v", err))
	}
	return &wal.Snapshot{Index: meta.GetIndex(), Term: meta.GetTerm(), Conf: conf, Data: s.GetData()}
}

// Advance must be called once the last Ready has been handled. It applies committed entries and takes a snapshot if one
// is due. After an error the node must not be used.
func (n *RaftMember) Advance() (Result, error) {
	rd := n.ready
	n.ready = nil
	if err := n.applySaved(rd); err != nil {
		return Result{}, err
	}
	for _, e := range rd.CommittedEntries {
		if err := n.apply(e); err != nil {
			return Result{}, err
		}
	}
	for _, s := range rd.ReadStates {
		n.handleReadState(s.RequestCtx, s.Index)
	}
	n.node.Advance(*rd)
	n.observe()
	if err := n.compact(); err != nil {
		return Result{}, err
	}
	n.resolveReads()
	result := Result{n.outcomes, n.changed}
	n.outcomes, n.changed = nil, false
	return result, nil
}

// applySaved updates the in-memory state to match what the caller has just saved.
func (n *RaftMember) applySaved(rd *raft.Ready) error {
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

// compact snapshots the state machine and trims the log, if a snapshot is due. The snapshot is saved with the next
// Ready.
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
	n.unsavedSnapshot, n.snapshotIndex = fromSnapshot(s), n.applied
	n.unsavedFirst = 0
	var keep uint64
	keep, n.keptBytes = n.store.suffix(n.applied, n.cfg.KeepEntries, n.cfg.KeepBytes)
	// The entry at index keep is retained only for its term.
	if first, _ := n.store.FirstIndex(); keep >= first {
		n.unsavedFirst = keep
		if err := n.store.Compact(keep); err != nil && !errors.Is(err, raft.ErrCompacted) {
			return fmt.Errorf("consensus: %w", err)
		}
	}
	return nil
}
