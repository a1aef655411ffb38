package consensus

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
)

const (
	// MaxProposal is the maximum size of an entry's data, in bytes.
	MaxProposal = 1 << 20
	// MaxSnapshot is the maximum size of a state machine snapshot, which must fit in one message. If the state outgrows
	// this limit, no more snapshots are taken and the log keeps growing. See Status.Oversize.
	MaxSnapshot = 4000 << 10
	// MaxMessage is the maximum size of a message, in bytes. It must stay below transport.MaxPayload.
	MaxMessage = MaxSnapshot + 64<<10
	// MaxWaiting limits the number of pending proposals and, separately, of pending reads.
	MaxWaiting = 4096

	maxAppend        = 256 << 10 // bytes of entries per message; a larger entry is sent alone
	maxInflight      = 1024      // unacknowledged append messages per follower
	maxInflightBytes = 4 << 20   // total size of those messages
	maxUncommitted   = 4 << 20   // bytes of uncommitted entries in the leader's log
	maxCommitted     = 4 << 20   // bytes of entries applied per call to Ready
)

var (
	// ErrOverloaded means that too many requests are pending. Nothing was proposed.
	ErrOverloaded = errors.New("consensus: too many pending requests")
	// ErrTooLarge means that a proposal, snapshot or message exceeds its size limit.
	ErrTooLarge = errors.New("consensus: size limit exceeded")
	// ErrDropped means that a proposal was not applied and never will be, because other entries have replaced it.
	ErrDropped = errors.New("consensus: proposal dropped by a leader change")
	// ErrUnknown means that this node cannot determine whether a proposal was applied.
	ErrUnknown = errors.New("consensus: outcome unknown")
)

// NotLeaderError is returned for an operation that only the leader may perform.
type NotLeaderError struct {
	Leader uint64 // 0 if unknown
}

func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("consensus: not the leader (current leader: %d)", e.Leader)
}

// Machine is the state machine that the group replicates.
type Machine interface {
	// Apply applies a committed entry. It may retain data, but must not modify it.
	Apply(index uint64, data []byte)
	// Snapshot returns the encoded state, for use with Restore. The state machine must not modify the result
	// afterwards.
	Snapshot() []byte
	// Restore replaces the state with a snapshot.
	Restore(data []byte) error
}

// Config configures a RaftMember. Zero values select the defaults.
type Config struct {
	// ID permanently identifies the node in its group. A log that was written under one ID must never be continued
	// under another. 0 and the two largest values are reserved.
	ID      uint64
	Machine Machine // must be in its initial state
	// State is the group's saved state, as loaded from the log.
	State wal.State
	// Seed randomizes election timeouts and read request IDs. It must differ between nodes, and between restarts of one
	// node.
	Seed uint64
	// ElectionTicks is the minimum number of ticks that a follower waits for a leader before it campaigns. The actual
	// timeout is random, and less than twice as long. The default is 10.
	ElectionTicks int
	// HeartbeatTicks is the number of ticks between a leader's heartbeats. The default is 3.
	HeartbeatTicks int
	// A snapshot is taken after SnapshotEvery entries (default 4096) or SnapshotBytes of entry data (4 MiB). Up to
	// KeepEntries (512) entries and KeepBytes (1 MiB) of data from before the snapshot stay in the log, so that a
	// slightly lagging node does not need the snapshot. The size of the applied entries in the log is therefore bounded
	// by SnapshotBytes plus KeepBytes.
	SnapshotEvery, SnapshotBytes, KeepEntries, KeepBytes uint64
	// Warn logs unexpected events, and Info logs the raft library's own warnings and errors. Either may be nil.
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

func setDefault[T int | uint64](v *T, def T) {
	if *v == 0 {
		*v = def
	}
}

// RaftMember is one voter or learner of a Raft group. It is not safe for concurrent use.
type RaftMember struct {
	cfg     Config
	node    *raft.RawNode
	store   *storage
	unsaved saveQueue

	// The last applied entry, and the configuration as of that entry.
	applied, appliedTerm uint64
	conf                 Conf
	confState            *pb.ConfState

	// The indexes of the last snapshot and the last attempt to take one, and the bytes applied since that attempt.
	snapshotIndex, snapshotAttemptIndex, bytesSinceAttempt uint64
	// keptBytes is the size of the applied entries in the log up to the last snapshot attempt.
	keptBytes uint64
	oversize  int

	// The last observed term, leader and role.
	term, lead uint64
	role       raft.StateType

	// activeBeforeTick lists the peers that raft considered active before the leader's last tick. A tick that checks
	// the quorum marks all peers as inactive until they respond again.
	activeBeforeTick []uint64

	election         electionTimer
	lost             lostEntries
	pendingSnapshots []pendingSnapshot
	lastTicket       uint64
	proposals        []proposal
	change           *pendingChange
	reads            readQueue
	outcomes         []Outcome
	changed          bool
}

// New returns a RaftMember that resumes from cfg.State.
func New(cfg Config) (*RaftMember, error) {
	cfg.setDefaults()
	n := &RaftMember{cfg: cfg}
	state := &cfg.State
	n.cfg.State = wal.State{}
	n.confState = &pb.ConfState{}
	if err := proto.Unmarshal(state.Snapshot.Conf, n.confState); err != nil {
		return nil, fmt.Errorf("consensus: decode snapshot configuration: %w", err)
	}
	n.conf = confOf(n.confState)
	store, err := newStorage(state, n.confState)
	if err != nil {
		return nil, err
	}
	n.store = store
	store.takeSnapshot = n.freshSnapshot
	if state.Snapshot.Index > 0 {
		if err := cfg.Machine.Restore(state.Snapshot.Data); err != nil {
			return nil, fmt.Errorf("consensus: restore snapshot at index %d: %w", state.Snapshot.Index, err)
		}
	}
	n.applied, n.appliedTerm = state.Snapshot.Index, state.Snapshot.Term
	n.snapshotIndex, n.snapshotAttemptIndex = n.applied, n.applied
	_, n.keptBytes = store.suffix(n.applied, math.MaxUint64, math.MaxUint64)
	n.node, err = raft.NewRawNode(&raft.Config{
		ID: cfg.ID, ElectionTick: cfg.ElectionTicks, HeartbeatTick: cfg.HeartbeatTicks,
		Storage: store, Applied: n.applied,
		MaxSizePerMsg: maxAppend, MaxCommittedSizePerReady: maxCommitted, MaxUncommittedEntriesSize: maxUncommitted,
		MaxInflightMsgs: maxInflight, MaxInflightBytes: maxInflightBytes,
		CheckQuorum: true, PreVote: true, StepDownOnRemoval: true, DisableProposalForwarding: true,
		AsyncStorageWrites: true, Logger: logger{cfg.Info},
	})
	if err != nil {
		return nil, fmt.Errorf("consensus: %w", err)
	}
	n.election.random = splitMix64(cfg.Seed)
	n.reads.random = splitMix64(^cfg.Seed)
	n.observe()
	return n, nil
}

// observe detects changes of term, leader and role. After a change, it queues the reads in flight again and forgets the
// pending snapshots. A new term or role also restarts the election timer.
func (n *RaftMember) observe() {
	s := n.node.BasicStatus()
	n.observeElection(&s)
	if s.GetTerm() != n.term || s.RaftState != n.role || s.Lead != n.lead {
		n.changed = true
		n.term, n.role, n.lead = s.GetTerm(), s.RaftState, s.Lead
		n.reads.requeue()
		n.pendingSnapshots = nil
	}
}

// isLeader reports whether this node believes that it is the leader.
func (n *RaftMember) isLeader() bool { return n.role == raft.StateLeader }

// settled reports whether this node is the leader and has applied an entry from its own term, which implies that it has
// applied everything committed in earlier terms.
func (n *RaftMember) settled() bool { return n.isLeader() && n.appliedTerm == n.term }

// Status is a snapshot of a RaftMember's state.
type Status struct {
	ID, Term uint64
	Leader   uint64 // 0 if unknown
	IsLeader bool
	// Settled is set if the node is the leader and has applied everything committed in earlier terms.
	Settled         bool
	Applied, Commit uint64
	// First and Last are the indexes of the first and last log entries. Snapshot is the index of the latest snapshot.
	First, Last, Snapshot uint64
	LastTerm              uint64 // term of the entry at Last
	LogBytes              uint64 // size of the applied entries that are still in the log
	// Oversize counts the snapshots that were skipped because they exceeded MaxSnapshot.
	Oversize int
	// SyncTicks is the number of whole ticks that the current sync of the log, or a recent one, has taken.
	SyncTicks int
	Log       LogCondition
	Conf      Conf
	Peers     []Peer // the other nodes, sorted by ID; set only on the leader
}

// Peer is another node of the group, as the leader sees it.
type Peer struct {
	ID, Match uint64 // the peer's log matches the leader's up to index Match
	Learner   bool
	Active    bool // the peer has responded since the last quorum check before the latest tick
}

// Status returns the node's current status. The node never modifies the returned slices.
func (n *RaftMember) Status() Status {
	b := n.node.BasicStatus()
	first, _ := n.store.FirstIndex()
	last, _ := n.store.LastIndex()
	lastTerm, _ := n.store.Term(last)
	return Status{
		ID: n.cfg.ID, Term: n.term, Leader: n.lead, IsLeader: n.isLeader(), Settled: n.settled(),
		Applied: n.applied, Commit: b.GetCommit(), First: first, Last: last, LastTerm: lastTerm,
		Snapshot: n.snapshotIndex, Log: n.lost.condition, SyncTicks: n.unsaved.syncTicks(),
		LogBytes: n.keptBytes + n.bytesSinceAttempt, Oversize: n.oversize, Conf: n.conf, Peers: n.peers(),
	}
}

// peers returns the other nodes. They are sorted by ID, because raft visits them in that order.
func (n *RaftMember) peers() []Peer {
	if !n.isLeader() {
		return nil
	}
	var peers []Peer
	n.node.WithProgress(func(id uint64, _ raft.ProgressType, p progress) {
		if id != n.cfg.ID {
			active := p.RecentActive || slices.Contains(n.activeBeforeTick, id)
			peers = append(peers, Peer{id, p.Match, p.IsLearner, active})
		}
	})
	return peers
}
