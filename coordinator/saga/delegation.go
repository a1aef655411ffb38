package saga

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/latch"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/commit"
	"github.com/troupedb/troupe/shard/engine"
)

// Delegation describes a call whose client is connected to another node. That node has sent the whole call here,
// because this node is the owner of its keys.
type Delegation struct {
	// Slot is the slot of a key by which the client's node has chosen this node.
	Slot uint16
	// Abandoned becomes true when the client's node can no longer receive the outcome. The call then aborts unless it
	// is already committing.
	Abandoned *atomic.Bool
	// Returned is set if the call has ended without any effect and must go back to its client's node. Its output must
	// then be ignored.
	Returned bool
	// Messages delays the reply until the messages that the call has published have reached their subscribers' nodes.
	Messages latch.Latch
}

// Moved reports whether another node owns the call's keys in topo.
func (d *Delegation) Moved(topo *topology.Topology) bool { return !topo.IsLocal(topo.Shard(d.Slot)) }

// isDelegated reports whether the call, or one of the calls of its batch, is delegated.
func (c *Call) isDelegated() bool { return c.Delegation != nil || c.Batch != nil && c.Batch.Delegated }

// Abandoned reports whether the call is delegated, and its client's node can no longer receive the outcome. For a
// batch, it reports whether that holds for any of its calls.
func (c *Call) Abandoned() bool {
	if c.Batch != nil && c.Batch.Delegated {
		return slices.ContainsFunc(c.Batch.Calls, func(call Call) bool { return call.Abandoned() })
	}
	return c.Delegation != nil && c.Delegation.Abandoned.Load()
}

// needsClient is the panic value that unwinds a delegated call which only its client's node can run.
type needsClient struct{}

// ReturnIfDelegated sends a delegated call back to its client's node. In that case it does not return, and the program
// is rolled back.
func (m Mode) ReturnIfDelegated() {
	if m.t.Call.Delegation != nil {
		panic(needsClient{})
	}
}

// mustReturn reports whether a call whose attempt has aborted is delegated and cannot be completed by this node.
func (c *Coordinator) mustReturn() bool {
	d, cause := c.call.Delegation, c.attempt.Cause()
	return c.call.isDelegated() && (c.run.needsClient || cause == commit.NoLocalHome || cause == commit.LeaseLost ||
		c.cannotReachOtherNode() || c.call.Abandoned() || d != nil && d.Moved(c.env.Topology.Load()))
}

// cannotReachOtherNode reports whether the attempt has aborted because of a node that the client's node may be able to
// reach. It excludes a call that may have crashed that node, because its probation would not travel back with it.
func (c *Coordinator) cannotReachOtherNode() bool {
	return c.attempt.Cause() == commit.Unavailable && c.spansNodes &&
		c.call.Limits != engine.Probation && !c.attempt.MayHaveCrashedNode()
}

// returnCall ends a delegated call that has had no effect; see Delegation.Returned. The error makes a batch split.
func (c *Coordinator) returnCall() {
	if d := c.call.Delegation; d != nil {
		d.Returned = true
	}
	c.replyWithError(ErrDown)
}
