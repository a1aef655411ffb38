package consensus

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// ErrInvalidMessage is returned for a message that no correct node would send.
var ErrInvalidMessage = errors.New("consensus: invalid message")

func invalidMessage(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalidMessage, fmt.Sprintf(format, args...))
}

// Step processes a message from another node. If it returns an error, the message was rejected and nothing has changed.
// It does not retain msg.
func (n *RaftMember) Step(msg []byte) error {
	if len(msg) > MaxMessage {
		return fmt.Errorf("%w: message of %d bytes", ErrTooLarge, len(msg))
	}
	m := &pb.Message{}
	if err := proto.Unmarshal(msg, m); err != nil {
		return invalidMessage("%v", err)
	}
	if err := n.validate(m); err != nil {
		return err
	}
	n.detectLostEntries(m)
	if n.lost.forbids(m) || n.unsaved.forbids(m) {
		return nil
	}
	if m.GetType() == pb.MsgReadIndex && !n.settled() {
		return nil // See requestReadIndex. The sender will retry.
	}
	n.skipCommitted(m)
	if err := n.node.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) &&
		!errors.Is(err, raft.ErrProposalDropped) {
		return fmt.Errorf("consensus: %w", err)
	}
	n.observe()
	switch m.GetType() {
	case pb.MsgApp, pb.MsgHeartbeat, pb.MsgSnap:
		if m.GetTerm() == n.term && m.GetFrom() == n.lead {
			n.election.ticks = 0
		}
	case pb.MsgVote:
		if s := n.node.BasicStatus(); m.GetTerm() == s.GetTerm() && m.GetFrom() == s.GetVote() {
			n.election.ticks = 0
		}
	}
	return nil
}

// skipCommitted removes the entries that are already committed from the start of an append, because raft would ignore
// the whole message. A new leader repeats all entries until their first acknowledgement, so a node whose disk hangs
// would otherwise learn of nothing more.
func (n *RaftMember) skipCommitted(m *pb.Message) {
	s := n.node.BasicStatus()
	skipped := s.GetCommit() - min(s.GetCommit(), m.GetIndex())
	if m.GetType() == pb.MsgApp && skipped > 0 && skipped <= uint64(len(m.GetEntries())) {
		last := m.GetEntries()[skipped-1]
		m.Index, m.LogTerm, m.Entries = new(last.GetIndex()), new(last.GetTerm()), m.GetEntries()[skipped:]
	}
}

// validate rejects messages that raft does not expect and that would make it panic.
func (n *RaftMember) validate(m *pb.Message) error {
	from := m.GetFrom()
	if m.GetTo() != n.cfg.ID || from == n.cfg.ID || from == raft.None || raft.IsLocalMsgTarget(from) {
		return invalidMessage("message from %d to %d received by node %d", from, m.GetTo(), n.cfg.ID)
	}
	if (m.GetTerm() == 0) != (m.GetType() == pb.MsgReadIndex) || len(m.GetResponses()) > 0 {
		return invalidMessage("%s with term %d", m.GetType(), m.GetTerm())
	}
	if size := len(m.GetContext()); size != 0 && size != 8 && m.GetType() != pb.MsgVote {
		return invalidMessage("context of %d bytes", size)
	}
	last, _ := n.store.LastIndex()
	switch m.GetType() {
	case pb.MsgApp:
		return validateEntries(m)
	case pb.MsgSnap:
		return validateSnapshot(m)
	case pb.MsgAppResp:
		if n.isLeader() && !m.GetReject() && m.GetIndex() > last && m.GetTerm() == n.term {
			return invalidMessage("acknowledged index %d is beyond the last log index %d", m.GetIndex(), last)
		}
	case pb.MsgReadIndex, pb.MsgReadIndexResp:
		if len(m.GetEntries()) != 1 || len(m.GetEntries()[0].GetData()) != 8 {
			return invalidMessage("read request without a valid ID")
		}
	case pb.MsgVote, pb.MsgVoteResp, pb.MsgPreVote, pb.MsgPreVoteResp, pb.MsgHeartbeat, pb.MsgHeartbeatResp,
		pb.MsgTimeoutNow:
	default:
		return invalidMessage("unexpected %s from another node", m.GetType())
	}
	return nil
}

func validateEntries(m *pb.Message) error {
	index, term := m.GetIndex(), m.GetLogTerm()
	for _, e := range m.GetEntries() {
		if index++; e.GetIndex() != index || e.GetTerm() < term || e.GetTerm() > m.GetTerm() {
			return invalidMessage("unexpected entry %d with term %d, want index %d", e.GetIndex(), e.GetTerm(), index)
		}
		term = e.GetTerm()
		switch e.GetType() {
		case pb.EntryNormal:
		case pb.EntryConfChangeV2:
			if err := proto.Unmarshal(e.GetData(), &pb.ConfChangeV2{}); err != nil {
				return invalidMessage("decode configuration change: %v", err)
			}
		default:
			return invalidMessage("unexpected entry type %s", e.GetType())
		}
	}
	return nil
}

func validateSnapshot(m *pb.Message) error {
	meta := m.GetSnapshot().GetMetadata()
	if meta.GetIndex() == 0 || meta.GetTerm() == 0 || meta.GetTerm() > m.GetTerm() {
		return invalidMessage("snapshot at index %d with term %d", meta.GetIndex(), meta.GetTerm())
	}
	return confOf(meta.GetConfState()).check()
}
