package catalog

import (
	"errors"

	"github.com/troupedb/troupe/actors/topology"
)

// Refusal is the reason why an entry was refused. It implements error.
type Refusal uint8

// Refusal reasons. The numeric values are sent between nodes, so new ones must be added at the end.
const (
	Accepted Refusal = iota
	Replayed
	Malformed
	TooLarge
	NoCluster
	OtherCluster
	UnknownMember
	StaleIncarnation
	StaleTerm
	RaftIDTaken
	TooManyMembers
	NotDown
	NotLeaving
	OwnsShards
	NoEligibleMember
	UnknownShard
	StaleEpoch
	StalePlan
	Moving
	NotMoving
	SourceDown
	IneligibleTarget
	TooManySettings
	TooManyScripts
	WrongPassword
	NoPassword
	NameTaken
	PreviousMayServe
	DataAbandoned
	DiskMissing
	UnsupportedVersion
	TooManyReplicas
	FailoverPending
	ReplicaInUse
	ReplicaRequired
	WitnessHasShards
	RollbackRequired
	AwaitingPeers
	UnknownLoss
	CannotSpare
	SingleSlot
	TooManyShards
	Splitting
	HandoffPending
	NotReplicated
	TargetFull
	NoReport
	ReplicaUnavailable
	ClusterStopping
	DiskRequired
	MemberHasDisk
	Forgotten

	numRefusals
)

var refusals = [numRefusals]string{
	Accepted:         "accepted",
	Replayed:         "entry was already applied",
	Malformed:        "malformed entry",
	TooLarge:         "entry is too large",
	NoCluster:        "cluster has not been bootstrapped",
	OtherCluster:     "entry is for a different cluster",
	UnknownMember:    "no such member",
	StaleIncarnation: "stale member incarnation",
	StaleTerm:        "stale leader term",
	RaftIDTaken:      "raft ID is used by another member",
	TooManyMembers:   "cluster has reached the maximum number of members",
	NotDown:          "member is not down",
	NotLeaving:       "member is not leaving",
	OwnsShards:       "member still has shards",
	NoEligibleMember: "no other node can take the shards: each is down, leaving or a witness",
	UnknownShard:     "no such shard",
	StaleEpoch:       "stale epoch",
	StalePlan:        "planned shard assignments are no longer valid",
	Moving:           "shard is already moving",
	NotMoving:        "no such move",
	SourceDown:       "shard's primary is down",
	IneligibleTarget: "target member cannot accept the shard",
	TooManySettings:  "settings exceed the count or size limit",
	TooManyScripts:   "script cache is full: run SCRIPT FLUSH to empty it",
	WrongPassword:    "the node's password is not a password of the default user",
	NoPassword:       "the node has a password, but the cluster has none",
	NameTaken:        "name is used by another member",
	PreviousMayServe: "member's previous incarnation may still be serving",
	DataAbandoned:    "cluster has abandoned this node's data",
	DiskMissing:      "member's shards are in a different data directory",
	UnsupportedVersion: "this release of Troupe does not support the cluster version in force: run the same release " +
		"as the other nodes",
	TooManyReplicas:    "cluster has reached the maximum number of replication links",
	FailoverPending:    "failover of the member's previous incarnation is pending",
	ReplicaInUse:       "a shard still needs the replica",
	ReplicaRequired:    "primary is partitioned and will fail over to its replica",
	WitnessHasShards:   "member has shards and cannot become a witness: drain it first",
	RollbackRequired:   "cluster lost power: the member's log must be rolled back to the last recovery point",
	AwaitingPeers:      "the join must wait for other members",
	UnknownLoss:        "no data loss has this ID",
	CannotSpare:        "cluster needs this member for its quorum or its shards, or another member is not up",
	SingleSlot:         "shard has only one slot and cannot be split",
	TooManyShards:      "cluster has reached the limit of 1,024 shards",
	Splitting:          "another shard is being split: retry when that split has finished",
	HandoffPending:     "shard is about to change nodes because of a drain or a restart: retry when that has finished",
	NotReplicated:      "shard is not fully replicated: retry when its replicas are in sync",
	TargetFull:         "a node has no room for the data",
	NoReport:           "replica to be promoted has not reported its position in the sealed log",
	ClusterStopping:    "the cluster is stopping",
	ReplicaUnavailable: "the replica that holds the member's data is stopping or down: retry when it is up again",
	DiskRequired:       "the cluster's data nodes keep their data on disk, but this node does not",
	Forgotten:          "too many other changes have overtaken the request",
	MemberHasDisk:      "the member with this name keeps its data on disk, but this node does not",
}

func (r Refusal) Error() string {
	if r < numRefusals {
		return "catalog: " + refusals[r]
	}
	return "catalog: refused"
}

// Result is the outcome of applying an entry.
type Result struct {
	// Request echoes the entry's Request, so that the waiting proposer can be found.
	Request uint64
	// Epoch is the catalog epoch after the entry.
	Epoch uint64
	// Changed is set if the epoch was incremented. An entry that has no effect is accepted with Changed unset.
	Changed bool
	Refused Refusal
	// Number is the member number assigned by a bootstrap or join.
	Number topology.MemberNumber
	// Move is the ID of a move that was started.
	Move uint64
	// Limits is set if a join is refused with RollbackRequired. It holds the positions to which the member must roll
	// back its own log (OwnLog) and the logs that it replicates.
	Limits []LogPosition
	// Wait is set if the leader has refused a join because it must wait for other nodes; see WaitingJoins.
	Wait *JoinWait
	// Shortage is set if the leader has refused the entry with TargetFull.
	Shortage *Shortage
}

// Err returns the refusal as an error, or nil if the entry was accepted.
func (r Result) Err() error {
	if r.Refused == Accepted {
		return nil
	}
	if r.Shortage != nil {
		return r.Shortage
	}
	return r.Refused
}

func refuse(r Refusal) Result { return Result{Refused: r} }

// unchanged returns the result of an accepted entry that does not increment the epoch.
func unchanged() Result { return Result{} }

func changed() Result { return Result{Changed: true} }

// ErrNoLeader means that the catalog has no leader, or that the leader is unreachable.
var ErrNoLeader = errors.New("the catalog has no leader: a majority of the voters must be up")
