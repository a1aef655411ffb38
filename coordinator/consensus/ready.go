package consensus

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupedb/troupe/coordinator/consensus/wal"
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
func (r *Node) HasReady() bool {
	return r.unsavedSnapshot != nil || len(r.outcomes) > 0 || r.changed || r.node.HasReady()
}

// Ready returns the pending work. It must be followed by a call to Advance.
func (r *Node) Ready() Ready {
	if r.ready != nil {
		panic("consensus: Ready called twice without Advance")
	}
	rd := r.node.Ready()
	r.ready = &rd
	var out Ready
	for _, m := range rd.Messages {
		data, err := proto.Marshal(m)
		if err != nil {
			panic(fmt.Sprintf("consensus: cannot marshal %s: %v", m.GetType(), err))
		}
		if m.GetType() == pb.MsgSnap {
			r.trackSnapshot(m.GetTo())
		}
		if requiresDurability(m.GetType()) {
			out.AfterSave = append(out.AfterSave, Message{m.GetTo(), data})
		} else {
			out.BeforeSave = append(out.BeforeSave, Message{m.GetTo(), data})
		}
	}
	out.Save = r.buildUpdate(&rd)
	out.NeedsSave = out.Save.Snapshot != nil || len(out.Save.Entries) > 0 || out.Save.HardState != wal.HardState{}
	return out
}

// requiresDurability reports whether a message may be sent only after the node's state has been saved. This includes
// vote requests, although raft does not require it. If a crash erased the requested term, the node could repeat the
// same request with a different log.
func requiresDurability(t pb.MessageType) bool {
	switch t {
	case pb.MsgAppResp, pb.MsgVoteResp, pb.MsgPreVoteResp, pb.MsgVote, pb.MsgPreVote:
		return true
	}
	return false
}

// buildUpdate returns what must be saved: raft's output, and any snapshot that was taken locally.
func (r *Node) buildUpdate(rd *raft.Ready) wal.Update {
	u := wal.Update{Entries: fromRaft(rd.Entries), Sync: rd.MustSync}
	if h := rd.HardState; !raft.IsEmptyHardState(h) {
		u.HardState = wal.HardState{Term: h.GetTerm(), Vote: h.GetVote(), Commit: h.GetCommit()}
	}
	if s := rd.Snapshot; !raft.IsEmptySnap(s) {
		u.Snapshot, u.Reset, u.Sync = fromSnapshot(s), true, true
	} else if r.unsavedSnapshot != nil {
		u.Snapshot, u.First, u.Sync = r.unsavedSnapshot, r.unsavedFirst, true
	}
	r.unsavedSnapshot = nil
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
func (r *Node) Advance() (Result, error) {
	rd := r.ready
	r.ready = nil
	if err := r.applySaved(rd); err != nil {
		return Result{}, err
	}
	for _, e := range rd.CommittedEntries {
		if err := r.apply(e); err != nil {
			return Result{}, err
		}
	}
	for _, s := range rd.ReadStates {
		r.handleReadState(s.RequestCtx, s.Index)
	}
	r.node.Advance(*rd)
	r.observe()
	if err := r.compact(); err != nil {
		return Result{}, err
	}
	r.resolveReads()
	d := Result{r.outcomes, r.changed}
	r.outcomes, r.changed = nil, false
	return d, nil
}

// applySaved updates the in-memory state to match what the caller has just saved.
func (r *Node) applySaved(rd *raft.Ready) error {
	if s := rd.Snapshot; !raft.IsEmptySnap(s) {
		meta := s.GetMetadata()
		if err := r.cfg.Machine.Restore(s.GetData()); err != nil {
			return fmt.Errorf("consensus: restore snapshot at index %d: %w", meta.GetIndex(), err)
		}
		if err := r.store.ApplySnapshot(&pb.Snapshot{Metadata: meta}); err != nil {
			return fmt.Errorf("consensus: %w", err)
		}
		r.applied, r.appliedTerm = meta.GetIndex(), meta.GetTerm()
		r.snapshotIndex, r.snapshotAttemptIndex, r.bytesSince, r.keptBytes = r.applied, r.applied, 0, 0
		r.setConf(meta.GetConfState())
		r.abandonProposals()
	}
	if err := r.store.Append(rd.Entries); err != nil {
		return fmt.Errorf("consensus: %w", err)
	}
	if raft.IsEmptyHardState(rd.HardState) {
		return nil
	}
	return r.store.SetHardState(rd.HardState)
}

func (r *Node) setConf(c *pb.ConfState) {
	r.confState, r.conf, r.changed = pb.EnsureConfState(c), confOf(c), true
}

// apply applies one committed entry.
func (r *Node) apply(e *pb.Entry) error {
	data := e.GetData()
	r.bytesSince += uint64(len(data))
	if e.GetType() == pb.EntryNormal {
		if len(data) > 0 {
			r.cfg.Machine.Apply(e.GetIndex(), data)
		}
		r.applied, r.appliedTerm = e.GetIndex(), e.GetTerm()
		r.resolveProposals(e.GetTerm(), len(data) > 0)
		r.resolveChange(e.GetTerm(), false)
		return nil
	}
	cc := &pb.ConfChangeV2{}
	if err := proto.Unmarshal(data, cc); err != nil || e.GetType() != pb.EntryConfChangeV2 {
		return fmt.Errorf("consensus: entry %d is not a valid configuration change: %v", e.GetIndex(), err)
	}
	// raft may request a snapshot during this call, so applied must not be advanced yet.
	next := r.node.ApplyConfChange(cc)
	r.applied, r.appliedTerm = e.GetIndex(), e.GetTerm()
	r.setConf(next)
	r.resolveProposals(e.GetTerm(), false)
	r.resolveChange(e.GetTerm(), true)
	return nil
}

// freshSnapshot takes a snapshot of the current state, which raft sends to a follower that is too far behind.
func (r *Node) freshSnapshot() (*pb.Snapshot, error) {
	data := r.cfg.Machine.Snapshot()
	if len(data) > MaxSnapshot {
		r.cfg.Warn("consensus: snapshot of %d bytes is too large to send", len(data))
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	index, term := r.applied, r.appliedTerm
	return &pb.Snapshot{Data: data, Metadata: &pb.SnapshotMetadata{Index: &index, Term: &term, ConfState: r.confState}},
		nil
}

// compact snapshots the machine if that is due, and trims the log. The snapshot is saved with the next Ready.
func (r *Node) compact() error {
	if r.applied-r.snapshotAttemptIndex < r.cfg.SnapshotEvery &&
		(r.bytesSince < r.cfg.SnapshotBytes || r.applied == r.snapshotAttemptIndex) {
		return nil
	}
	r.snapshotAttemptIndex, r.bytesSince, r.keptBytes = r.applied, 0, r.keptBytes+r.bytesSince
	s, err := r.freshSnapshot()
	if err != nil {
		r.oversize++
		return nil
	}
	r.unsavedSnapshot, r.snapshotIndex = fromSnapshot(s), r.applied
	r.unsavedFirst = 0
	var keep uint64
	keep, r.keptBytes = r.store.suffix(r.applied, r.cfg.KeepEntries, r.cfg.KeepBytes)
	// The entry at index keep is retained only for its term.
	if first, _ := r.store.FirstIndex(); keep >= first {
		r.unsavedFirst = keep
		if err := r.store.Compact(keep); err != nil && !errors.Is(err, raft.ErrCompacted) {
			return fmt.Errorf("consensus: %w", err)
		}
	}
	return nil
}
