package engine

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/locks"
)

// assignment records whether this node is the shard's primary, and under which epoch. A new engine is open under epoch
// 1.
//
// A shard keeps serving while its data moves to another node. At the end of the move, the shard is sealed. The seal is
// a lock on all keys that takes priority over every saga and holds back all commands. If the move commits, the shard is
// closed and rejects the waiting commands, so that their senders retry at the new primary.
type assignment struct {
	closed  bool
	epoch   uint64
	sealing bool   // the seal holds the all-keys lock or is waiting for it
	sealers Sealer // the set of Sealers that have requested the seal
	// patternsPending is set if a sealed shard has yet to adopt nextPatterns.
	patternsPending bool
	nextPatterns    *topology.KeyPatterns
	// rejectingWaiters is true during RejectWaiters.
	rejectingWaiters bool
}

// sealOwner is the lock owner ID of a seal. It is lower than every saga ID, so wound-wait treats the seal as the oldest
// owner.
const sealOwner = 1

// serves reports whether the shard is open under the given epoch. Epoch 0 matches any epoch.
func (a *assignment) serves(epoch uint64) bool {
	return !a.closed && (epoch == 0 || epoch == a.epoch)
}

// Closed reports whether the shard is closed, which means that this node does not serve it.
func (e *Engine) Closed() bool { return e.assignment.closed }

// Epoch returns the epoch under which the shard serves or last served.
func (e *Engine) Epoch() uint64 { return e.assignment.epoch }

// Open makes the shard serve under the given epoch. It advances the WATCH version past every version issued in earlier
// epochs, even by a previous process, so that no WATCH from an earlier epoch can succeed.
func (e *Engine) Open(epoch uint64) {
	const epochShift, maxEpoch = 40, 1 << 22 // clients see versions, which must stay positive integers
	if e.memory.limited {                    // The data that the shard opens with must not count as growth.
		e.reportMemory(1)
	}
	e.assignment.closed, e.assignment.epoch, e.branches.roles = false, epoch, nil
	if e.outbox.log != nil {
		e.outbox.log.LogOpened(epoch, e.transfers.origin)
	} else {
		e.KS.Backlog.Stop() // Without a log, it would miss the shard's changes.
	}
	e.watches.skipTo(min(epoch, maxEpoch) << epochShift)
	e.samples.count = 0
	e.stamps.Reset(e.KS.Now())
	e.updateAvailability()
}

// Seal starts sealing the shard for a move. It holds back new commands and sagas, and wounds the running sagas, so that
// they roll back if they have to wait for a lock. Sealed reports when the seal is complete.
func (e *Engine) Seal() { SealForMove.Seal(e) }

// Sealer identifies a reason for sealing a shard. A move and a switchover can overlap without knowing about each other,
// so the shard stays sealed until both have unsealed it.
type Sealer uint8

// The sealers.
const (
	SealForMove    Sealer = 1 << iota // the shard is moving; used by Engine.Seal
	SealForHandoff                    // the node is handing off its shards or shutting down
)

// Seal starts sealing e on behalf of s; see Engine.Seal.
func (s Sealer) Seal(e *Engine) {
	e.assignment.sealers |= s
	if e.assignment.sealing {
		return
	}
	e.assignment.sealing = true
	e.updateAvailability()
	e.branches.locks.Acquire(locks.Key{All: true}, sealOwner)
	e.branches.woundForSeal()
}

// Sealed reports whether the seal is complete: every saga that ran on the shard has ended or is in doubt, so the data
// can no longer change. Other sagas may still be waiting for their first lock.
func (e *Engine) Sealed() bool { return e.sealHeld() }

// Sealing reports whether the shard is sealed or is being sealed.
func (e *Engine) Sealing() bool { return e.assignment.sealing }

// Unseal undoes Seal. Once no Sealer remains, the commands and sagas that were held back resume.
func (e *Engine) Unseal() { SealForMove.Unseal(e) }

// Unseal withdraws the seal requests in s. The shard is unsealed once no request remains.
func (s Sealer) Unseal(e *Engine) {
	if e.assignment.sealers &^= s; e.assignment.sealing && e.assignment.sealers == 0 {
		e.assignment.sealing = false
		e.applyKeyPatterns()
		e.updateAvailability()
		e.branches.locks.Release(sealOwner)
		e.runUnblocked()
	}
}

// Close makes the shard reject all commands, including those held back by a seal. It drops all blocked clients and
// watches; gateways register them again when they see the topology change. It also drops all sagas, whose changes are
// discarded along with the data.
func (e *Engine) Close() { e.CloseAt(topology.Base{}) }

// CloseAt is like Close, for a shard that has been switched over at base. The node's replicas keep its data.
func (e *Engine) CloseAt(base topology.Base) {
	if e.outbox.log != nil && !e.assignment.closed {
		e.outbox.log.LogClosed(base)
	}
	e.stopServing()
}

// stopServing closes the shard without logging that.
func (e *Engine) stopServing() {
	e.assignment.closed = true
	e.counters.retire(e.KS)
	e.breakFeed()
	e.branches.dropAll(e.KS)
	e.updateAvailability()
	e.blocked.clear()
	e.watches.clear()
	e.tracking.invalidateAll() // the new primary does not know which clients have cached the keys
	e.assignment.sealers.Unseal(e)
	e.runUnblocked()
}

// RejectWaiters rejects the commands that are waiting for locks. It is called when the lock holders might not finish
// for a long time, for example because the node is no longer allowed to serve.
func (e *Engine) RejectWaiters() {
	e.assignment.rejectingWaiters = true
	// Each function calls runAfterWait, which refuses its request while rejectingWaiters is set.
	for _, reject := range e.branches.locks.RemoveCommands() {
		reject()
	}
	e.assignment.rejectingWaiters = false
	e.runUnblocked()
}

// Importing reports whether the shard is importing data for the given move. If move is 0, any move matches.
func (e *Engine) Importing(move uint64) bool {
	return e.transfers.incoming != nil && (move == 0 || e.transfers.incoming.move == move)
}
