package engine

import "github.com/troupedb/troupe/shard/locks"

// assignment tells whether the shard is on this node, and under which epoch. A new engine
// is open, under the epoch 1. While its data moves to another node the shard serves. At
// the end it is sealed: a lock on all keys, older than every saga, holds back all
// commands. If the move is committed the shard is closed and refuses those commands, so
// that their senders look for the shard elsewhere.
type assignment struct {
	closed  bool
	epoch   uint64
	sealing bool   // the lock on all keys is held or waited for
	sealers Sealer // who wants it so
	// expelling: the engine is refusing the commands that wait.
	rejectingWaiters bool
}

// sealOwner is the owner of a seal's lock, with an age before that of any saga.
const sealOwner = 1

// serves tells whether the shard is here under this epoch; 0 is any.
func (t *assignment) serves(epoch uint64) bool {
	return !t.closed && (epoch == 0 || epoch == t.epoch)
}

// Closed tells whether the shard is elsewhere.
func (e *Engine) Closed() bool { return e.closed }

// Epoch returns the epoch under which the shard serves, or has last served.
func (e *Engine) Epoch() uint64 { return e.epoch }

// Open makes the shard serve under an epoch. Versions of watched keys begin above all
// versions of older epochs, also those of a process that has ended. So no WATCH of an
// older epoch passes now.
func (e *Engine) Open(epoch uint64) {
	const epochShift, maxEpoch = 40, 1 << 22 // versions are positive integers for clients' sake
	e.closed, e.epoch = false, epoch
	if e.changes != nil {
		e.changes.Open(epoch, e.origin.from, e.origin.move)
	}
	e.versions = max(e.versions, min(epoch, maxEpoch)<<epochShift)
}

// Seal begins to hold back commands and sagas, and wounds the sagas under way, so that
// they undo themselves. See Sealed.
func (e *Engine) Seal() { SealForMove.Seal(e) }

// Sealer is who seals a shard. A move and an exchange of roles may meet, and neither knows of the other. So the shard stays sealed until
// both have let go of it.
type Sealer uint8

// The sealers.
const (
	SealForMove    Sealer = 1 << iota // as Engine.Seal
	SealForHandoff                    // its node hands it over, or ends
)

// Seal is Engine.Seal for this sealer.
func (s Sealer) Seal(e *Engine) {
	if e.sealers |= s; e.sealing {
		return
	}
	e.sealing = true
	e.locks.Acquire(locks.Key{All: true}, sealOwner)
	e.woundForSeal()
}

// Sealed tells whether the shard's data cannot change any more: each saga that has done
// something here has ended. Others may wait for their first lock.
func (e *Engine) Sealed() bool { return e.sealHeld() }

// Unseal lets the commands and sagas go on that a seal has held back.
func (e *Engine) Unseal() { SealForMove.Unseal(e) }

// Unseal is Engine.Unseal for this sealer.
func (s Sealer) Unseal(e *Engine) {
	if e.sealers &^= s; e.sealing && e.sealers == 0 {
		e.sealing = false
		e.locks.Release(sealOwner)
		e.runUnblocked()
	}
}

// Close makes the shard refuse all commands, also those that a seal has held back. It
// forgets blocked clients and watches: gateways see in the directory that they have to
// ask anew. It forgets sagas too, whose changes are lost with the data.
func (e *Engine) Close() {
	if e.changes != nil && !e.closed {
		e.changes.Close()
	}
	e.closed = true
	e.retireCounters()
	e.breakFeed()
	e.dropBranches()
	e.waiting, e.watched = map[watchKey]*waitQueue{}, map[watchKey]*watchEntry{}
	e.tracking.invalidateAll() // another node has the shard, and does not know who has read its keys
	e.sealers.Unseal(e)
	e.runUnblocked()
}

// Expel refuses the commands that wait at locks. It is called when the node may not serve
// any more, as the holders of the locks may never be heard of again.
func (e *Engine) RejectWaiters() {
	e.rejectingWaiters = true
	for _, refuse := range e.locks.RemoveCommands() {
		refuse()
	}
	e.rejectingWaiters = false
	e.runUnblocked()
}

func (e *Engine) woundForSeal() {
	for _, key := range e.locks.WaitingFor(sealOwner) {
		e.woundHolders(key, sealOwner)
	}
}

// Importing tells whether the shard is importing the data of this move; 0: of any.
func (e *Engine) Importing(move uint64) bool {
	return e.imports != nil && (move == 0 || e.imports.move == move)
}
