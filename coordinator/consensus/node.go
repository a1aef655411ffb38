package consensus

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupedb/troupe/coordinator/consensus/wal"
)

const (
	// MaxProposal bounds the data of one entry.
	MaxProposal = 1 << 20
	// MaxSnapshot bounds a machine's snapshot, which is one message. For a machine with more there are no
	// snapshots any more, and its log grows, see Status.Oversize.
	MaxSnapshot = 3712 << 10
	// MaxMessage bounds one message.
	MaxMessage = MaxSnapshot + 256<<10
	// MaxWaiting bounds the proposals, and the reads, that are under way.
	MaxWaiting = 4096

	maxAppend        = 256 << 10 // entries in one message; a larger one goes alone
	maxInflight      = 64        // messages with entries to one follower, unanswered
	maxInflightBytes = 4 << 20   // bytes of them
	maxUncommitted   = 4 << 20   // bytes of a leader's log that are not agreed on yet
	maxCommitted     = 4 << 20   // bytes that one Advance applies
)

var (
	// ErrOverloaded means that too much is under way; nothing was proposed.
	ErrOverloaded = errors.New("replica: too many requests under way")
	// ErrTooLarge means that data or a message exceeds its limit.
	ErrTooLarge = errors.New("replica: too large")
	// ErrDropped means that a proposal was certainly not carried out, and never will be, as other entries have
	// replaced it.
	ErrDropped = errors.New("replica: proposal dropped by a change of leader")
	// ErrUnknown means that this replica cannot tell whether a proposal was carried out.
	ErrUnknown = errors.New("replica: outcome unknown")
)

// NotLeaderError refuses what only a leader may do.
type NotLeaderError struct {
	Leader uint64 // 0: not known
}

func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("replica: not the leader, which is %d", e.Leader)
}

// Machine is the state machine that the group replicates.
type Machine interface {
	// Apply carries out an entry. The data may be kept, not changed.
	Apply(index uint64, data []byte)
	// Snapshot returns the state, for Restore. It is not changed afterwards.
	Snapshot() []byte
	// Restore replaces the state.
	Restore(data []byte) error
}

// Config of a replica; what is 0 has a default.
type Config struct {
	// ID is the replica's own in its group, for good: a log that was written under
	// one id must not be continued under another. 0 and the two greatest
	// numbers are not allowed.
	ID      uint64
	Machine Machine // in its initial state
	// State is what the log has of the group.
	State wal.State
	// Seed makes elections and the names of reads differ between replicas, and
	// between the lives of one: no two may have the same.
	Seed uint64
	// ElectionTicks is how long a follower waits for a leader, at least, and at
	// most almost twice as long: 10.
	ElectionTicks int
	// HeartbeatTicks is how often a leader makes itself heard: 3.
	HeartbeatTicks int
	// A snapshot is made after SnapshotEvery entries (4096) or SnapshotBytes of them (4 MiB). Up to KeepEntries (512)
	// and KeepBytes (1 MiB) before it stay in the log, so that a replica that lags a little does not need the snapshot.
	// The applied part of the log is therefore bounded by SnapshotBytes plus KeepBytes.
	SnapshotEvery, SnapshotBytes, KeepEntries, KeepBytes uint64
	// Warn, if set, logs unexpected events, Note raft's own messages, such as changes of the leader.
	Warn, Info func(format string, args ...any)
}

func (c *Config) setDefaults() {
	setDefault(&c.ElectionTicks, 10)
	setDefault(&c.HeartbeatTicks, 3)
	setDefault(&c.SnapshotEvery, 4096)
	setDefault(&c.SnapshotBytes, 4<<20)
	setDefault(&c.KeepBytes, 1<<20)
	setDefault(&c.KeepEntries, 512)
	if c.Info == nil {
		c.Info = func(string, ...any) {}
	}
	if c.Warn == nil {
		c.Warn = func(string, ...any) {}
	}
}

func setDefault[T int | uint64](v *T, d T) {
	if *v == 0 {
		*v = d
	}
}

// Replica is one replica of a group. It is not safe for concurrent use.
type Node struct {
	cfg   Config
	node  *raft.RawNode
	store *storage

	// What is applied: to the machine, and of the configuration.
	applied, appliedTerm uint64
	conf                 Conf
	confState            *pb.ConfState

	// The last snapshot, and what came since.
	snapshotIndex, snapshotAttemptIndex, bytesSince uint64
	keptBytes                                       uint64 // of the applied entries that bytesSince does not count
	oversize                                        int
	unsavedSnapshot                                 *wal.Snapshot // made, and not saved yet
	unsavedFirst                                    uint64

	// As seen last.
	term, lead uint64
	role       raft.StateType

	election         electionTimer
	pendingSnapshots []pendingSnapshot // snapshots to followers
	lastTicket       uint64
	proposals        []proposal
	change           *pendingChange
	reads            readQueue
	outcomes         []Outcome
	changed          bool

	ready *raft.Ready // handed out
}

// New returns the replica that continues from cfg.State.
func New(cfg Config) (*Node, error) {
	cfg.setDefaults()
	r := &Node{cfg: cfg}
	state := &cfg.State
	r.cfg.State = wal.State{}
	r.confState = &pb.ConfState{}
	if err := proto.Unmarshal(state.Snapshot.Conf, r.confState); err != nil {
		return nil, fmt.Errorf("replica: configuration in the snapshot: %w", err)
	}
	r.conf = confOf(r.confState)
	store, err := newStorage(state, r.confState)
	if err != nil {
		return nil, err
	}
	r.store = store
	store.fresh = r.freshSnapshot
	if state.Snapshot.Index > 0 {
		if err := cfg.Machine.Restore(state.Snapshot.Data); err != nil {
			return nil, fmt.Errorf("replica: snapshot at %d: %w", state.Snapshot.Index, err)
		}
	}
	r.applied, r.appliedTerm = state.Snapshot.Index, state.Snapshot.Term
	r.snapshotIndex, r.snapshotAttemptIndex = r.applied, r.applied
	_, r.keptBytes = store.suffix(r.applied, math.MaxUint64, math.MaxUint64)
	r.node, err = raft.NewRawNode(&raft.Config{
		ID: cfg.ID, ElectionTick: cfg.ElectionTicks, HeartbeatTick: cfg.HeartbeatTicks,
		Storage: store, Applied: r.applied,
		MaxSizePerMsg: maxAppend, MaxCommittedSizePerReady: maxCommitted, MaxUncommittedEntriesSize: maxUncommitted,
		MaxInflightMsgs: maxInflight, MaxInflightBytes: maxInflightBytes,
		CheckQuorum: true, PreVote: true, StepDownOnRemoval: true, DisableProposalForwarding: true,
		Logger: logger{cfg.Info},
	})
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	r.election.random = splitMix64(cfg.Seed)
	r.reads.random = splitMix64(^cfg.Seed)
	r.observe()
	return r, nil
}

// observe notices changes of term, leader and role.
func (r *Node) observe() {
	s := r.node.BasicStatus()
	if s.GetTerm() != r.term || s.RaftState != r.role || r.election.limit == 0 {
		r.resetElection()
	}
	if s.GetTerm() != r.term || s.RaftState != r.role || s.Lead != r.lead {
		r.changed = true
		r.term, r.role, r.lead = s.GetTerm(), s.RaftState, s.Lead
		r.reads.requeue()
		r.pendingSnapshots = nil
	}
}

// leads tells whether this replica is the leader, as far as it knows.
func (r *Node) isLeader() bool { return r.role == raft.StateLeader }

// settled tells whether it is a leader that has applied an entry of its own term:
// then it has applied all that was agreed on before.
func (r *Node) settled() bool { return r.isLeader() && r.appliedTerm == r.term }

// Status of a replica.
type Status struct {
	ID, Term uint64
	Leader   uint64 // 0: not known
	IsLeader bool
	// Settled: a leader that knows and has applied all that earlier ones agreed on.
	Settled         bool
	Applied, Commit uint64
	// Last is the end of the log, First its first entry, Snapshot the entry of the
	// newest snapshot.
	First, Last, Snapshot uint64
	LastTerm              uint64 // of the entry Last
	LogBytes              uint64 // of the applied entries that are still in the log
	// Oversize counts snapshots that were not made because of MaxSnapshot.
	Oversize int
	Conf     Conf
	Peers    []Peer // what a leader knows of the others, by id
}

// Peer is another replica, as its leader sees it.
type Peer struct {
	ID, Match uint64 // its log is the leader's up to Match
	Learner   bool
	Active    bool // heard of since the last check of the quorum
}

// Status returns it. Slices are not changed afterwards.
func (r *Node) Status() Status {
	b := r.node.BasicStatus()
	first, _ := r.store.FirstIndex()
	last, _ := r.store.LastIndex()
	lastTerm, _ := r.store.Term(last)
	return Status{
		ID: r.cfg.ID, Term: r.term, Leader: r.lead, IsLeader: r.isLeader(), Settled: r.settled(),
		Applied: r.applied, Commit: b.GetCommit(), First: first, Last: last, LastTerm: lastTerm, Snapshot: r.snapshotIndex,
		LogBytes: r.keptBytes + r.bytesSince, Oversize: r.oversize, Conf: r.conf, Peers: r.peers(),
	}
}

// peers lists the others, in order; raft visits them in the order of ids.
func (r *Node) peers() []Peer {
	if !r.isLeader() {
		return nil
	}
	var peers []Peer
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, p progress) {
		if id != r.cfg.ID {
			peers = append(peers, Peer{id, p.Match, p.IsLearner, p.RecentActive})
		}
	})
	return peers
}
