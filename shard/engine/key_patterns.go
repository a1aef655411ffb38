package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/slot"
)

// SetKeyPatterns gives an open shard another version of the key patterns, and logs that. No stored key may change its
// slot, and no saga may hold a key that does. The shard drops the watches and the blocked clients of such keys, as
// Close does for all keys.
//
// A shard that is sealed for a switchover changes only once it is unsealed. Its copies would otherwise differ, because
// the nodes take them at different points after the seal.
func (e *Engine) SetKeyPatterns(next *topology.KeyPatterns) {
	if next.Encode() == e.KS.KeyPatterns().Encode() {
		return
	}
	if next.Changing() != nil {
		// The next write to a matching key may go to another shard, which does not know who has cached the key.
		e.tracking.invalidateAll()
	}
	changesSlot := func(id keyID) bool { return e.KS.ChangesSlot(next, []byte(id.name)) }
	maps.DeleteFunc(e.watches.entries, func(id keyID, _ *watchEntry) bool { return changesSlot(id) })
	maps.DeleteFunc(e.blocked.queues, func(id keyID, _ *waitQueue) bool { return changesSlot(id) })
	e.assignment.nextPatterns, e.assignment.patternsPending = next, true
	if e.assignment.sealers&SealForHandoff == 0 || !e.Sealed() {
		e.applyKeyPatterns()
	}
}

// applyKeyPatterns passes the patterns of the last call to SetKeyPatterns to the keyspace and the log, unless that has
// been done or the shard has closed.
func (e *Engine) applyKeyPatterns() {
	pending := e.assignment.patternsPending
	e.assignment.patternsPending = false
	if pending && !e.assignment.closed {
		// Shards that are one step apart agree on the slots of the stored keys (key-patterns.md, invariant 1).
		if invariants.Enabled && len(e.KS.KeysChangingSlot(e.assignment.nextPatterns)) > 0 {
			panic("engine: the new key patterns change the slot of a stored key")
		}
		e.KS.SetKeyPatterns(e.assignment.nextPatterns)
		e.notifyShadowAndScans()
		e.outbox.appendLog()
	}
}

// frozen reports whether a changing pattern applies to a key.
func (e *Engine) frozen(name []byte) bool {
	changing := e.KS.KeyPatterns().Changing()
	return changing != nil && slot.Applies(changing, name)
}

// servesKeyOf reports whether the shard serves a request's key, if it has one.
func (e *Engine) servesKeyOf(r *Request) bool {
	return r.Key == 0 || e.KS.Serves(r.Args[r.Key], r.Slot) && !e.awaitsPoint()
}

// assertHoldsKey panics if a command is about to run on a key that belongs to another shard, or to another slot under
// the shard's key patterns. A changing pattern does not matter, because the sagas that it finds running may finish.
func (e *Engine) assertHoldsKey(r *Request) {
	if r.Key > 0 && (!e.KS.Covers(r.Slot) || e.KS.KeyPatterns() != nil && e.KS.SlotOf(r.Args[r.Key]) != r.Slot) {
		panic(fmt.Sprintf("engine: %s runs on key %q in slot %d, where the shard does not keep it",
			r.Cmd.FullName, r.Args[r.Key], r.Slot))
	}
}

// servesKeysOf reports whether the shard serves all keys of a task. Without key patterns, the task's epoch implies
// that.
func (e *Engine) servesKeysOf(t *Task) bool {
	if e.awaitsPoint() {
		return !slices.ContainsFunc(t.Steps, func(s SagaStep) bool { return s.Key > 0 || s.readsIndex() })
	}
	if e.KS.KeyPatterns() == nil {
		return true
	}
	serves := !slices.ContainsFunc(t.Locks, func(l Lock) bool {
		return (!l.All || l.Serve) && !e.KS.ServesName([]byte(l.Name))
	})
	t.eachKey(func(_ *SagaStep, key locks.Key) { serves = serves && e.KS.ServesName([]byte(key.Name)) })
	return serves
}
