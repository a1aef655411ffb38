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
func (r *Node) Step(msg []byte) error {
	if len(msg) > MaxMessage {
		return fmt.Errorf("%w: message of %d bytes", ErrTooLarge, len(msg))
	}
	m := &pb.Message{}
	if err := proto.Unmarshal(msg, m); err != nil {
		return invalidMessage("%v", err)
	}
	if err := r.validate(m); err != nil {
		return err
	}
	if m.GetType() == pb.MsgReadIndex && !r.settled() {
		return nil // See requestReadIndex. The sender will retry.
	}
	if err := r.node.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) &&
		!errors.Is(err, raft.ErrProposalDropped) {
		return fmt.Errorf("consensus: %w", err)
	}
	r.observe()
	switch m.GetType() {
	case pb.MsgApp, pb.MsgHeartbeat, pb.MsgSnap:
		if m.GetTerm() == r.term && m.GetFrom() == r.lead {
			r.election.ticks = 0
		}
	case pb.MsgVote:
		if s := r.node.BasicStatus(); m.GetTerm() == s.GetTerm() && m.GetFrom() == s.GetVote() {
			r.election.ticks = 0
		}
	}
	return nil
}

// validate rejects messages that raft does not expect and that would make it panic.
func (r *Node) validate(m *pb.Message) error {
	from := m.GetFrom()
	if m.GetTo() != r.cfg.ID || from == r.cfg.ID || from == raft.None || raft.IsLocalMsgTarget(from) {
		return invalidMessage("message from %d to %d received by node %d", from, m.GetTo(), r.cfg.ID)
	}
	if (m.GetTerm() == 0) != (m.GetType() == pb.MsgReadIndex) || len(m.GetResponses()) > 0 {
		return invalidMessage("%s with term %d", m.GetType(), m.GetTerm())
	}
	if n := len(m.GetContext()); n != 0 && n != 8 && m.GetType() != pb.MsgVote {
		return invalidMessage("context of %d bytes", n)
	}
	last, _ := r.store.LastIndex()
	switch m.GetType() {
	case pb.MsgApp:
		return validateEntries(m)
	case pb.MsgSnap:
		return validateSnapshot(m)
	case pb.MsgHeartbeat:
		// A leader sends a commit index only up to what this node has acknowledged.
		if m.GetCommit() > last {
			return invalidMessage("commit index %d is beyond the last log index %d: the log may have been lost",
				m.GetCommit(), last)
		}
	case pb.MsgAppResp:
		if r.isLeader() && !m.GetReject() && m.GetIndex() > last && m.GetTerm() == r.term {
			return invalidMessage("acknowledged index %d is beyond the last log index %d", m.GetIndex(), last)
		}
	case pb.MsgReadIndex, pb.MsgReadIndexResp:
		if len(m.GetEntries()) != 1 || len(m.GetEntries()[0].GetData()) != 8 {
			return invalidMessage("read request without a valid ID")
		}
	case pb.MsgVote, pb.MsgVoteResp, pb.MsgPreVote, pb.MsgPreVoteResp, pb.MsgHeartbeatResp, pb.MsgTimeoutNow:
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
