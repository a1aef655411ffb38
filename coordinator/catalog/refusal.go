package catalog

import "github.com/troupedb/troupe/actors/topology"

// Refusal is the reason why an entry was refused. It is an error.
type Refusal uint8

// The refusals. Nodes send each other their values, so new ones must come last.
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
	SettingDiffers
	SettingMissing
	NameTaken
	PreviousMayServe
	DataAbandoned
	DiskMissing
	UnsupportedVersion
	TooManyReplicas
	FailoverPending
	ShardMissing
	ReplicaRequired
	WitnessHasShards
	TruncationRequired
	AwaitingPeers
	UnclaimedShards
	UnknownLoss
)

var refusals = [...]string{
	Accepted:           "accepted",
	Replayed:           "the entry was applied before",
	Malformed:          "the entry makes no sense",
	TooLarge:           "the entry is too large",
	NoCluster:          "there is no cluster yet",
	OtherCluster:       "this is another cluster",
	UnknownMember:      "no such member",
	StaleIncarnation:   "the member is in another incarnation",
	StaleTerm:          "another leader has taken over",
	RaftIDTaken:        "another member has this raft id",
	TooManyMembers:     "the cluster has as many members as it can",
	NotDown:            "the member is not down",
	NotLeaving:         "the member is not leaving",
	OwnsShards:         "the member owns shards",
	NoEligibleMember:   "nobody is left to take its shards",
	UnknownShard:       "no such shard",
	StaleEpoch:         "the epoch is another by now",
	StalePlan:          "the new owners do not fit any more",
	Moving:             "the shard is moving already",
	NotMoving:          "there is no such move",
	SourceDown:         "the shard's owner is down",
	IneligibleTarget:   "the member cannot take the shard",
	TooManySettings:    "there are too many settings, or they are too long",
	TooManyScripts:     "the library of scripts is full: SCRIPT FLUSH empties it",
	SettingDiffers:     "the cluster has another value of a setting",
	SettingMissing:     "the cluster has no value of a setting",
	NameTaken:          "another member has this name",
	PreviousMayServe:   "the member's last process may still serve",
	DataAbandoned:      "the cluster goes on without the data that the node has",
	DiskMissing:        "the data of the member's shards was in another folder",
	UnsupportedVersion: "this release of Troupe does not support the cluster version in force: run the same release as the other nodes",
	TooManyReplicas:    "the member's data has as many copies as it can",
	FailoverPending:    "a copy of what the member's last process had takes over first",
	ShardMissing:       "the copy does not have a shard that others have",
	ReplicaRequired:    "the owner reaches nobody, and its copy is up: that takes over",
	WitnessHasShards:   "the member has shards, which a witness does not keep: drain it first",
	TruncationRequired: "the cluster has lost its power, and the member's log must be cut off at the last mark",
	AwaitingPeers:      "it is not known yet whether the other members have lost their power too",
	UnclaimedShards:    "shards were handed over to the member's last process: it must look for them on its disk",
	UnknownLoss:        "no loss of data has this ID",
}

func (r Refusal) Error() string {
	if int(r) < len(refusals) {
		return "catalog: " + refusals[r]
	}
	return "catalog: refused"
}

// Result is the result of an entry.
type Result struct {
	// Request is the entry's, for the proposer that waits for it.
	Request uint64
	// Epoch is the catalog's after the entry.
	Epoch uint64
	// Changed tells that the epoch has grown. An entry without an effect is accepted and changes nothing.
	Changed bool
	Refused Refusal
	// Number is the number of a member that has joined.
	Number topology.MemberNumber
	// Move is the identity of a move that has begun. With RewindFirst it is the position at which the log is to end.
	Move uint64
}

// Err returns the refusal as an error, nil if there is none.
func (r Result) Err() error {
	if r.Refused == Accepted {
		return nil
	}
	return r.Refused
}

func refuse(r Refusal) Result { return Result{Refused: r} }

// same accepts an entry that has no effect.
func unchanged() Result { return Result{} }

func changed() Result { return Result{Changed: true} }
