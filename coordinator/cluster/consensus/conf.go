package consensus

import (
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

var (
	// ErrChangeInProgress means that another configuration change has not finished. Only one may run at a time.
	ErrChangeInProgress = errors.New("consensus: configuration change in progress")
	// ErrInvalidChange means that a change is not valid for the current configuration.
	ErrInvalidChange = errors.New("consensus: invalid configuration change")
	// ErrLearnerBehind means that a learner cannot be promoted because it is unresponsive or lagging. Promoting it
	// would be unsafe, because its vote could be needed immediately.
	ErrLearnerBehind = errors.New("consensus: learner is not up to date")
)

const (
	// MaxMembers is the maximum number of nodes in a group, including learners.
	MaxMembers = 1023
	// maxPromoteLag is how many entries a learner may be behind and still be promoted.
	maxPromoteLag = 256
)

// Conf is the membership of a Raft group. In a joint configuration, decisions need a majority of both Voters and
// Outgoing.
type Conf struct {
	Voters, Learners       []uint64
	Outgoing, LearnersNext []uint64
}

func confOf(c *pb.ConfState) Conf {
	return Conf{
		sorted(c.GetVoters()), sorted(c.GetLearners()), sorted(c.GetVotersOutgoing()), sorted(c.GetLearnersNext()),
	}
}

func sorted(ids []uint64) []uint64 {
	ids = slices.Clone(ids)
	slices.Sort(ids)
	return ids
}

// Joint reports whether the group is in a joint configuration, in which several nodes change roles at once.
func (c Conf) Joint() bool { return len(c.Outgoing) > 0 }

// IsVoter reports whether id is a current or outgoing voter.
func (c Conf) IsVoter(id uint64) bool {
	return slices.Contains(c.Voters, id) || slices.Contains(c.Outgoing, id)
}

// Contains reports whether id is a voter or a learner.
func (c Conf) Contains(id uint64) bool { return c.IsVoter(id) || slices.Contains(c.Learners, id) }

// IsSoleVoter reports whether id is the only voter.
func (c Conf) IsSoleVoter(id uint64) bool {
	return !c.Joint() && len(c.Voters) == 1 && c.Voters[0] == id
}

// check returns an error if the configuration is invalid.
func (c Conf) check() error {
	ids := slices.Concat(c.Voters, c.Learners)
	slices.Sort(ids)
	switch {
	case len(c.Voters) == 0 || len(ids) > MaxMembers || len(c.Outgoing) > MaxMembers:
		return invalidMessage("invalid group size: %d voters among %d nodes", len(c.Voters), len(ids))
	case ids[0] == 0 || len(slices.Compact(ids)) != len(c.Voters)+len(c.Learners):
		return invalidMessage("duplicate or zero node ID")
	case len(slices.Compact(slices.Clone(c.Outgoing))) != len(c.Outgoing) ||
		len(slices.Compact(slices.Clone(c.LearnersNext))) != len(c.LearnersNext):
		return invalidMessage("duplicate node ID")
	}
	for _, id := range c.LearnersNext {
		if !slices.Contains(c.Outgoing, id) || slices.Contains(ids, id) {
			return invalidMessage("pending learner is not an outgoing voter")
		}
	}
	for _, id := range c.Learners {
		if slices.Contains(c.Outgoing, id) {
			return invalidMessage("learner is also an outgoing voter")
		}
	}
	return nil
}

// ChangeKind is the type of a configuration change.
type ChangeKind uint8

// Configuration changes.
const (
	AddLearner ChangeKind = iota + 1
	// Promote turns an up-to-date learner into a voter.
	Promote
	// AddVoter makes any node a voter immediately, before it has any data. Adding an unresponsive second voter makes
	// the group lose quorum.
	AddVoter
	// Demote turns a voter into a learner.
	Demote
	Remove
)

// Change is a change to one node's role.
type Change struct {
	Kind ChangeKind
	ID   uint64
}

// ProposeConf proposes configuration changes, which take effect together. It returns a ticket that identifies the
// request. Advance delivers an Outcome with that ticket when the change is complete.
func (n *RaftMember) ProposeConf(changes ...Change) (ticket uint64, err error) {
	switch {
	case !n.isLeader():
		return 0, &NotLeaderError{n.lead}
	case !n.settled() || n.change != nil || n.conf.Joint():
		// raft would silently replace the change with an empty entry.
		return 0, ErrChangeInProgress
	}
	next, cc := n.conf, &pb.ConfChangeV2{}
	for i, c := range changes {
		if slices.ContainsFunc(changes[:i], func(o Change) bool { return o.ID == c.ID }) {
			return 0, fmt.Errorf("%w: node %d appears twice", ErrInvalidChange, c.ID)
		}
		single, err := n.toRaftChange(c)
		if err != nil {
			return 0, err
		}
		cc.Changes = append(cc.Changes, single)
		next = next.withChange(c)
	}
	if err := next.check(); err != nil || len(changes) == 0 {
		return 0, fmt.Errorf("%w: result would be voters %v, learners %v", ErrInvalidChange, next.Voters, next.Learners)
	}
	if err := n.node.ProposeConfChange(cc); err != nil {
		return 0, ErrOverloaded
	}
	n.lastTicket++
	n.change = &pendingChange{proposal: proposal{n.term, n.lastTicket}}
	return n.lastTicket, nil
}

// toRaftChange validates c against the current configuration and converts it to raft's representation.
func (n *RaftMember) toRaftChange(c Change) (*pb.ConfChangeSingle, error) {
	voter, learner := slices.Contains(n.conf.Voters, c.ID), slices.Contains(n.conf.Learners, c.ID)
	var kind pb.ConfChangeType
	var valid bool
	switch c.Kind {
	case AddLearner:
		kind, valid = pb.ConfChangeAddLearnerNode, !voter && !learner
	case Promote:
		kind, valid = pb.ConfChangeAddNode, learner
		if valid && !n.upToDate(c.ID) {
			return nil, ErrLearnerBehind
		}
	case AddVoter:
		kind, valid = pb.ConfChangeAddNode, !voter
	case Demote:
		kind, valid = pb.ConfChangeAddLearnerNode, voter
	case Remove:
		kind, valid = pb.ConfChangeRemoveNode, voter || learner
	default:
		valid = false
	}
	if !valid {
		return nil, fmt.Errorf("%w: change kind %d for node %d, with voters %v and learners %v",
			ErrInvalidChange, c.Kind, c.ID, n.conf.Voters, n.conf.Learners)
	}
	return &pb.ConfChangeSingle{Type: kind.Enum(), NodeId: &c.ID}, nil
}

func (n *RaftMember) upToDate(id uint64) bool {
	for _, p := range n.peers() {
		if p.ID == id {
			// New peers start out as active, but Match is 0 until they respond.
			return p.Active && p.Match > 0 && p.Match+maxPromoteLag >= n.applied
		}
	}
	return false
}

// withChange returns the configuration that results from applying ch.
func (c Conf) withChange(ch Change) Conf {
	without := func(ids []uint64) []uint64 {
		return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return id == ch.ID })
	}
	next := Conf{Voters: without(c.Voters), Learners: without(c.Learners)}
	switch ch.Kind {
	case Promote, AddVoter:
		next.Voters = append(next.Voters, ch.ID)
	case AddLearner, Demote:
		next.Learners = append(next.Learners, ch.ID)
	}
	return next
}
