package primary

import "github.com/troupedb/troupe/actors/topology"

// Action is a step that the caller must carry out, in the order in which the Machine returns it. If the comment on an
// action names a method, the caller must call that method exactly once, with the action's result.
type Action interface{ isAction() }

// Actions on the link.
type (
	// Connect opens a link and starts to stream the log, without making commits wait. The result goes to OnConnected.
	Connect struct {
		// ReplayBacklog asks for the whole backlog if the link cannot resume, because the replica may have copies from
		// which the log has opened shards.
		ReplayBacklog bool
	}
	// Disconnect closes the link's connection, and cancels every action but Drop and those of a switchover. If commits
	// wait for the replica, they continue to do so.
	Disconnect struct{ Cause error }
	// Detach gives up a disconnected link, so that commits no longer wait for it.
	Detach struct{}
	// MakeSynchronous makes commits wait for the replica. OnCaughtUp follows once the replica has stored everything
	// that may already have been committed.
	MakeSynchronous struct{}
	// MakeAsynchronous undoes MakeSynchronous. The replica continues to receive the log.
	MakeAsynchronous struct{}
	// CompareDigest makes the replica compare one slot with the primary's.
	CompareDigest struct{}
	// Stop is the last action. The replica has no link, and is in no in-sync set.
	Stop struct{}
)

// Proposals to the catalog.
type (
	// Add adds the replica to the in-sync sets of the log and of the given shards. The result goes to OnAdded.
	Add struct{ Shards []topology.StoredShard }
	// Drop removes the replica from all in-sync sets. The result goes to OnDropped.
	Drop struct {
		Cause error
		Idle  bool // the catalog must refuse the Drop if a shard needs the replica after all
	}
)

// Actions on the replica's shards.
type (
	// Inspect asks the replica which of the given shards it holds, once it has applied everything that was sent. The
	// replica also discards any incomplete snapshot. The result goes to OnInspected.
	Inspect struct{ Shards []Shard }
	// Send sends a snapshot of the first shard. The others are missing too. The result goes to OnSent.
	Send struct{ Shards []Shard }
	// CancelSend ends the running Send early.
	CancelSend struct{}
	// RemoveShards makes the replica free the shards that are no longer selected, and stops sending their records.
	// OnRemoved follows.
	RemoveShards struct{}
	// Free makes the replica free all of its data and close the link. OnRemoved follows.
	Free struct{}
)

// The steps of a switchover.
type (
	// Seal stops serving the shards, and waits until their last changes are committed and the replica has applied them.
	// The result goes to OnSealed.
	Seal struct{ Switchover }
	// ProposeSwitchover asks the catalog to make the replica the primary of the sealed shards. OnSwitched follows once
	// the outcome is final, and the local node has applied it.
	ProposeSwitchover struct{ Switchover }
	// Unseal resumes serving the sealed shards.
	Unseal struct{}
	// Respond ends a Switchover. Err is nil if the replica has become the primary.
	Respond struct {
		Switchover
		Err error
	}
)

func (Connect) isAction()           {}
func (Disconnect) isAction()        {}
func (Detach) isAction()            {}
func (MakeSynchronous) isAction()   {}
func (MakeAsynchronous) isAction()  {}
func (CompareDigest) isAction()     {}
func (Stop) isAction()              {}
func (Add) isAction()               {}
func (Drop) isAction()              {}
func (Inspect) isAction()           {}
func (Send) isAction()              {}
func (CancelSend) isAction()        {}
func (RemoveShards) isAction()      {}
func (Free) isAction()              {}
func (Seal) isAction()              {}
func (ProposeSwitchover) isAction() {}
func (Unseal) isAction()            {}
func (Respond) isAction()           {}
