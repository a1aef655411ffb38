package admission

import (
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Controller holds a node's Limits, together with the state of the cluster that they are checked against.
type Controller struct {
	shards     *shardtable.Table
	clock      *clock.Clock
	limits     atomic.Pointer[Limits]
	draining   atomic.Bool
	minInSync  atomic.Int32 // fewest in-sync replicas of any shard, from the topology
	shardDown  atomic.Bool  // the primary of some shard is marked down
	full       fullNodes
	overdrawn  fullNodes
	fullShards fullShards
}

// NewController returns the Controller for a node's shards. It has no limits until the node's settings are
// applied.
func NewController(shards *shardtable.Table, c *clock.Clock) *Controller {
	return &Controller{shards: shards, clock: c}
}

// Limits returns the current limits, which the caller must not modify.
func (c *Controller) Limits() *Limits { return c.limits.Load() }

// SetLimits replaces the limits. The caller must not modify l afterwards.
func (c *Controller) SetLimits(l *Limits) { c.limits.Store(l) }

// SetDiskFull records whether the disk that holds the node's log is full. While it is, writes are rejected before they
// execute.
func (c *Controller) SetDiskFull(full bool) {
	for {
		old := c.limits.Load()
		next := *old
		next.DiskFull = full
		if c.limits.CompareAndSwap(old, &next) {
			return
		}
	}
}

// SetDraining records whether the node is disconnecting its clients. While it is, new connections are refused.
func (c *Controller) SetDraining(draining bool) { c.draining.Store(draining) }

// Draining reports whether the node is disconnecting its clients.
func (c *Controller) Draining() bool { return c.draining.Load() }

// ApplyTopology records the state of the shards; see TooFewReplicas and LacksCoverage.
func (c *Controller) ApplyTopology(topo *topology.Topology) {
	c.minInSync.Store(int32(topo.FaultTolerance()))
	c.shardDown.Store(hasShardDown(topo))
}

// ErrDiskFull is the error for a write that needs a full disk.
const ErrDiskFull reply.Error = "MISCONF Errors writing to the AOF file: No space left on device"

// ErrSuperseded is the error for a write on a cluster whose standby has been promoted. Its prefix makes client
// libraries reconnect, as they do after a failover of Redis.
const ErrSuperseded reply.Error = "READONLY This cluster refuses writes because its standby has been promoted"

const (
	errNoReplicas reply.Error = "NOREPLICAS Not enough good replicas to write."
	errCannotSave reply.Error = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to " +
		"persist to disk. Commands that may modify the data set are disabled, because this instance is configured " +
		"to report errors during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please " +
		"check the Redis logs for details about the RDB error."
)

// CheckImported returns the error for an imported command with these flags if it must not run on this node, and ""
// otherwise. It first evicts keys if the node is over maxmemory, whatever the flags are.
func (c *Controller) CheckImported(flags command.Flag) reply.Error {
	l := c.Limits()
	if l.MaxMemory > 0 && c.EvictAndCheckOOM(nil) && flags&command.DenyOOM != 0 {
		return reply.ErrOOM
	}
	return c.CheckWritable(l, flags)
}

// HasHeadroom reports whether the primary of a shard is below maxmemory. It is meant for an import or a standby, during
// which nodes do not evict.
func (c *Controller) HasHeadroom(shard int) bool {
	if primary := c.shards.Get(shard).RemotePrimary(); primary != 0 {
		return !c.PeerFull(primary)
	}
	return c.CheckImported(command.DenyOOM) == ""
}

// CheckWritable returns the error for a write command if the cluster has been superseded, the node cannot persist data,
// or some keys have too few replicas. Otherwise it returns "".
func (c *Controller) CheckWritable(l *Limits, flags command.Flag) reply.Error {
	switch {
	case flags&command.Write == 0:
		return ""
	case l.Superseded:
		return ErrSuperseded
	case l.DiskFull:
		return ErrDiskFull
	case l.CannotSave:
		return errCannotSave
	case c.TooFewReplicas(l):
		return errNoReplicas
	}
	return ""
}

// TooFewReplicas reports whether some keys have fewer in-sync replicas than min-replicas-to-write requires.
func (c *Controller) TooFewReplicas(l *Limits) bool {
	return int(c.minInSync.Load()) < l.MinReplicas
}
