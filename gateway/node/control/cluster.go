package control

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/recovery"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Cluster provides the cluster operations that commands need in addition to the topology. Methods that take a context
// wait for the catalog. They are called off the event loops, possibly concurrently, and their error messages are shown
// to users.
type Cluster interface {
	Recoverer

	// Rebalance starts the moves that spread the shards evenly, and returns the number of moves.
	Rebalance(ctx context.Context) (moves int, err error)
	// Drain starts moving all shards off the given members. It returns once the catalog has committed the request. Use
	// Status to follow its progress. Unless force is set, it fails with a *catalog.Shortage if the data would not fit.
	Drain(ctx context.Context, force bool, nodes ...topology.MemberNumber) error
	// Remove removes a member that is down. Any data that existed only in that member's memory is lost.
	Remove(ctx context.Context, node topology.MemberNumber) error
	// Move starts moving a shard to another node.
	Move(ctx context.Context, shard int, to topology.MemberNumber) error
	// Split starts moving the upper half of a shard's slots to a new shard on the given node, which may be the shard's
	// primary. If to is 0, the cluster chooses the node.
	Split(ctx context.Context, shard int, to topology.MemberNumber) error
	// CheckRestore returns a *catalog.Shortage if data of the given sizes cannot fit in place of the cluster's own.
	CheckRestore(ctx context.Context, sizes *catalog.SlotSizes) error
	// PlaceForRestore moves the shards, which must be empty, to where data of the given sizes fits.
	PlaceForRestore(ctx context.Context, sizes *catalog.SlotSizes) error
	// StopCluster makes all nodes stop without handoffs. It returns once the other nodes have confirmed that.
	StopCluster(ctx context.Context) error
	// AcknowledgeLoss acknowledges all losses up to and including the given ID, so that they are no longer reported.
	AcknowledgeLoss(ctx context.Context, through uint64) error

	// SetSettings atomically sets CONFIG values for the whole cluster. The arguments are pairs of name and value that
	// have already been validated. When it returns, the catalog has committed them, and each node applies them shortly
	// afterwards through config.Store.Adopt.
	SetSettings(ctx context.Context, pairs ...string) error
	// UnsetSettings removes the cluster's values of the named settings. Each node applies that shortly afterwards
	// through config.Store.AdoptAll.
	UnsetSettings(ctx context.Context, names ...string) error
	// Configure tells the catalog the new result of config.Store.Named, after this node has rewritten its file.
	Configure(ctx context.Context, pairs []string) error
	// SwapSettings takes two lists of name-value pairs. If the current settings match the first list, it applies the
	// second.
	SwapSettings(ctx context.Context, before, after []string) (swapped bool, err error)
	// AdvanceKeyPatterns installs the next version of the key patterns. It returns false if another version came first,
	// or if next commits a change and the topology's LayoutVersion is no longer layout.
	AdvanceKeyPatterns(ctx context.Context, next *topology.KeyPatterns, layout uint64) (advanced bool, err error)
	// AdvanceUpstream installs the next version of the state of an import or a standby. It returns false if another
	// version came first. Each node applies it shortly afterwards through upstreamstate.Store.Apply.
	AdvanceUpstream(ctx context.Context, next *catalog.Upstream) (advanced bool, err error)
	// FlushDisks waits until all earlier changes are durable on every running node that has a disk.
	FlushDisks(ctx context.Context) error

	// LoadScript stores a script.
	LoadScript(ctx context.Context, body []byte) error
	// FlushScripts removes all scripts and returns the catalog epoch at which they were removed. Each node empties its
	// cache (script.Engine.Flush) when it reaches that epoch.
	FlushScripts(ctx context.Context) (epoch uint64, err error)
	// Script returns the body of the script with the given lower-case SHA1. It does not block.
	Script(sha string) (body string, ok bool)
	// SwapFunctions replaces the cluster's libraries with next, provided that their version still equals was.Version.
	// It returns false if another change committed first. Each node installs the new libraries
	// (script.Engine.SetFunctions) shortly afterwards, and always before its lease is renewed.
	SwapFunctions(ctx context.Context, was, next *script.Functions) (swapped bool, err error)

	// ReplicationStats returns this node's counters, both as a primary and as a replica.
	ReplicationStats() replication.Stats
	// HasRecoveryPoint reports whether there is a recovery point to which all nodes return after a power loss.
	HasRecoveryPoint() bool
	// SecondCluster returns the name and address of a node in another cluster with the same name, or "".
	SecondCluster() string
	// ViewReplica calls f with this node's replica of another node's shard, and returns f's result. It never blocks,
	// and returns false if there is no up-to-date replica. f must not modify the keyspace.
	ViewReplica(shard int, f func(*keyspace.Keyspace) bool) bool
	// Flusher returns the component that reports when changes are durable on disk.
	Flusher() *recovery.Flusher

	// Links returns the connections between this node and its peers. It does not block.
	Links() []PeerLink
	// Isolated reports whether the node is a cluster of one that no other node can join.
	Isolated() bool
	// JoinCommand returns the command line that adds a node to the cluster, or "" if this node is isolated.
	JoinCommand() string
	// RecentSplits returns the result of SplitHistory.Recent.
	RecentSplits() []SplitStatus
	// LastAbort returns the ID of the last move or split that this node gave up and the cause, or zero values if there
	// has been none.
	LastAbort() (move uint64, cause string)
	// RejectionStats counts the traffic rejected on the cluster's ports. Rejections on the peer port are counted by
	// peer.Network.
	RejectionStats() cluster.RejectionStats
	// CatalogLog returns the index of the catalog's last applied entry, and the size in bytes of the applied entries
	// that are still in the log.
	CatalogLog() (index, bytes uint64)
}

// Recoverer is the subset of Cluster that is also available while a restarted node is waiting to rejoin.
type Recoverer interface {
	// Status returns the known state of all members, shards and moves.
	Status(ctx context.Context) (*ClusterStatus, error)
	// Recover lets the cluster continue without its missing members when they include a majority of the catalog's
	// voters. Data that only those members held is lost.
	Recover(ctx context.Context) error
	// Resume lets the node with the given name join without the replicas that it is waiting for. The writes that only
	// those replicas have are lost.
	Resume(ctx context.Context, name string) error
}

// ForceDrainAdvice ends the error with which TROUPE DRAIN refuses a drain that would not fit.
const ForceDrainAdvice = "To drain anyway, add FORCE to the command"
