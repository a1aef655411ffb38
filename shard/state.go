package shard

import (
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// State describes a shard at one instant.
type State struct {
	Closed    bool   // this node does not serve the shard
	Sealing   bool   // a move, split or switchover has sealed the shard, or is about to
	InDoubt   bool   // a transaction on the shard is in doubt
	Importing bool   // a move is bringing the shard to this node
	Epoch     uint64 // the epoch under which the shard serves or last served
	Time      int64  // the shard's time in Unix milliseconds
	Keys      int    // the number of keys in all databases
	Changes   uint64 // see engine.Engine.Changes

	// ImportedBytes is how much that move has delivered. Unless it is 0, the log has the move's first record.
	ImportedBytes int64

	// FirstSlot, Slots and Seed are the parameters of the keyspace; see keyspace.Keyspace.Params.
	FirstSlot, Slots int
	Seed             uint64

	// Backlog is the backlog of the shard's data. Unlike the other fields, it keeps changing.
	Backlog *backlog.Backlog
}

// stateOf returns the state of an engine that the caller owns.
func stateOf(e *engine.Engine) State {
	s := State{Closed: e.Closed(), Importing: e.Importing(0), Epoch: e.Epoch(), Time: e.KS.Now(), Changes: e.Changes}
	s.Sealing, s.InDoubt, s.Backlog = e.Sealing(), e.HasInDoubt(), e.KS.Backlog
	s.ImportedBytes = e.ImportProgress().Bytes
	s.FirstSlot, s.Slots, s.Seed = e.KS.Params()
	for db := range keyspace.Databases {
		s.Keys += e.KS.Len(db)
	}
	return s
}

// State returns the shard's state. It blocks.
func (h *Handle) State() (s State) {
	h.call(func(e *engine.Engine) { s = stateOf(e) })
	return s
}

// UsedMemory returns the size of the shard's data in bytes. It blocks.
func (h *Handle) UsedMemory() (bytes int64) {
	h.call(func(e *engine.Engine) { bytes, _ = e.MemoryUsage() })
	return bytes
}

// Digest computes the digest of one slot and calls report on the shard, so that no change comes in between. It does
// nothing if the shard is closed, lacks the slot or has any saga locks. It blocks.
func (h *Handle) Digest(slot int, report func(epoch, digest uint64)) {
	h.call(func(e *engine.Engine) {
		if !e.Closed() && e.KS.Covers(uint16(slot)) && !e.AnyLocked() {
			report(e.Epoch(), e.KS.Digest(slot))
		}
	})
}
