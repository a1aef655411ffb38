package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// Waiter is a blocked command such as BLPOP, BZPOPMIN or BLMOVE. It is queued on each of its keys, which may be on any
// number of shards, and is served at most once. Shards that can serve it, its timeout and the disconnection of its
// client all race to claim it, and the first one wins.
type Waiter struct {
	// Claim tries to claim the waiter. It returns false if the waiter has already been claimed.
	Claim func() bool
	// Serve is the command that serves the waiter from a key. It either changes the key and replies, or appends nothing
	// if the key cannot serve the waiter.
	Serve *command.Info
	Args  func(key []byte) [][]byte // returns the arguments of Serve for the key that is ready
	Proto uint8
	Kind  keyspace.Kind // the type that a key must have to serve the waiter
	// FailsIfDeleted means that the waiter requires its keys to exist. If one is deleted, Serve replies with an error,
	// which ends the wait.
	FailsIfDeleted bool
	// Probe, if not nil, is a command that takes the same arguments as Serve and replies only if the key can serve the
	// waiter. It runs before the key is handed to the waiter's saga or offered to another node.
	Probe *command.Info
	// Handoff, if not nil, lets the waiter's own Saga serve it. The engine locks the key for that saga before it calls
	// Handoff, so that nothing can overtake the waiter. position is the waiter's place in the queue, for use with
	// SagaStep.Position.
	Saga    SagaID
	Handoff func(db int, key []byte, position uint64)
	// Remote means that the waiter belongs to another node, which decides whether it can still be served. The engine
	// locks the key for Saga and sends ResponseKeyOffered repeatedly until the coordinator reacts. Of the other fields,
	// only Kind, FailsIfDeleted, Probe and Args are used.
	Remote bool
	// Done receives the reply of Serve. It is called once, after a successful Claim.
	Done func(reply []byte)
}

// Wait adds w to the end of the key's queue.
func (e *Engine) Wait(k *keyspace.Key, w *Waiter) { e.blocked.add(k, w) }

// RemoveWaiter removes w from the key's queue, if it is present.
func (e *Engine) RemoveWaiter(k *keyspace.Key, w *Waiter) { e.blocked.remove(k, w) }

// RemoveSagaWaiter removes the remote waiter of the given saga from the key's queue.
func (e *Engine) RemoveSagaWaiter(k *keyspace.Key, saga SagaID) { e.blocked.removeRemote(k, saga) }

// Waiting returns the number of keys with blocked clients.
func (e *Engine) Waiting() int { return e.blocked.len() }

// ServeReady serves the waiters of all ready keys. Keys are handled in the order in which they became ready, and
// waiters in queue order. It is called at the end of a command or of a whole saga. Serving a waiter may make further
// keys ready.
func (e *Engine) ServeReady() {
	for len(e.blocked.ready) > 0 {
		k := e.blocked.ready[0]
		e.blocked.ready = e.blocked.ready[1:]
		if e.locks.Locked(lockOf(&k)) { // the key becomes ready again when that saga ends
			continue
		}
		if b := e.precedingSaga(&k); b != nil {
			b.deferredReady = append(b.deferredReady, k)
			continue
		}
		e.serveKey(&k)
	}
	e.blocked.ready = e.blocked.ready[:0:0]
}

// ServeReadyAfterTxn is like ServeReady, but first updates the shard's time, because the transaction may have run for
// so long that a ready key has expired. now, if not nil, returns the node's time in Unix milliseconds.
func (e *Engine) ServeReadyAfterTxn(now func() int64) {
	if len(e.blocked.ready) > 0 && now != nil {
		e.clock.advance(e.KS, now())
	}
	e.ServeReady()
}

// precedingSaga returns the branch of a saga that has been handed another key of this shard on which the next waiter of
// k is also queued, or nil if there is none. That other key became ready first, so the waiter must be served from
// whatever the saga leaves in it.
func (e *Engine) precedingSaga(k *keyspace.Key) (first *branch) {
	q := e.blocked.queue(k)
	if q == nil {
		return nil
	}
	next := slices.IndexFunc(q.waiters, func(w queuedWaiter) bool { return e.branches.live.Get(w.Saga) == nil })
	if next < 0 || q.waiters[next].Saga == 0 {
		return nil
	}
	saga := q.waiters[next].Saga
	for _, b := range e.branches.live.All() {
		if len(b.recheck) == 0 || first != nil && first.saga < b.saga {
			continue
		}
		other := e.blocked.queue(&b.recheck[0])
		if other != nil && slices.ContainsFunc(other.waiters, func(w queuedWaiter) bool { return w.Saga == saga }) {
			first = b
		}
	}
	return first
}

// serveKey serves the key's waiters in queue order, for as long as the key can serve them.
func (e *Engine) serveKey(k *keyspace.Key) {
	for i := 0; e.blocked.queue(k) != nil && i < len(e.blocked.queue(k).waiters); {
		w := e.blocked.queue(k).waiters[i]
		switch e.serve(k, w) {
		case served, alreadyClaimed:
			e.RemoveWaiter(k, w.Waiter)
		case notServable:
			i++
		case handedOver:
			e.RemoveWaiter(k, w.Waiter)
			return
		}
	}
}

type serveResult int

const (
	served         serveResult = iota
	alreadyClaimed             // the waiter was claimed elsewhere
	notServable                // the key is missing or has the wrong type
	handedOver                 // the key is now locked for the waiter's saga
)

func (e *Engine) serve(k *keyspace.Key, w queuedWaiter) serveResult {
	if r := e.KS.Peek(k); !w.FailsIfDeleted && (r == 0 || e.KS.Kind(r) != w.Kind) {
		return notServable
	}
	if w.Probe != nil && (w.Remote || w.Handoff != nil) && !e.probe(k, w) {
		return notServable
	}
	if w.Remote {
		return e.offer(k, w)
	}
	if w.Handoff != nil {
		return e.handOver(k, w)
	}
	// Serve runs under a journal, because its changes must be rolled back if the waiter cannot be claimed.
	out := reply.Writer{Proto: w.Proto}
	var j keyspace.Journal
	r := Request{Cmd: w.Serve, DB: int(k.DB), Slot: k.Slot, Key: 1, Args: w.Args(k.Name), Out: &out}
	events := len(e.outbox.events)
	e.Step(&r, &j)
	servable := len(out.Buf) > 0 && (out.Errs == 0 || w.FailsIfDeleted)
	if !servable || !w.Claim() {
		e.KS.Rollback(&j)
		e.outbox.events = e.outbox.events[:events]
		if !servable {
			return notServable
		}
		return alreadyClaimed
	}
	e.KS.Commit(&j)
	e.outbox.appendLog()
	w.Done(out.Buf)
	return served
}

// probe runs the waiter's Probe command and reports whether it replied.
func (e *Engine) probe(k *keyspace.Key, w queuedWaiter) bool {
	var out reply.Writer
	events := len(e.outbox.events)
	defer func() { e.outbox.events = e.outbox.events[:events] }()
	e.Step(&Request{Cmd: w.Probe, DB: int(k.DB), Slot: k.Slot, Key: 1, Args: w.Args(k.Name), Out: &out}, nil)
	return len(out.Buf) > 0
}

// offer locks the key for the saga of a waiter on another node. That saga may be waiting in several queues, but is
// never given a second key on the same shard.
func (e *Engine) offer(k *keyspace.Key, w queuedWaiter) serveResult {
	if e.branches.live.Get(w.Saga) != nil {
		return notServable
	}
	b := e.grantKey(w.Saga, k)
	b.offer = &SagaResponse{
		Kind: ResponseKeyOffered, Saga: w.Saga, DB: int(k.DB), Key: slices.Clone(k.Name), Position: w.position,
	}
	b.lastNotified = e.clock.resendTime(e.KS)
	e.branches.notifyCoordinator(b.offer)
	e.woundIfOlderWaits(w.Saga, lockOf(k))
	return handedOver
}

// withdrawOffer releases a key that was offered to a waiter, so that others can use it. The offer is still resent,
// because the waiter has left the queue and would otherwise wait forever. When the offer finally arrives, the waiter's
// saga locks the key in the normal way and sees what is left.
func (e *Engine) withdrawOffer(b *branch) {
	if b.readOnly { // already withdrawn
		return
	}
	b.readOnly = true
	e.branches.writers--
	e.releaseLocks(b.saga)
	e.blocked.ready = append(append(e.blocked.ready, b.recheck...), b.deferredReady...)
	b.recheck, b.deferredReady = nil, nil
	e.ServeReady()
}

// handOver locks the key for the waiter's saga.
func (e *Engine) handOver(k *keyspace.Key, w queuedWaiter) serveResult {
	if !w.Claim() {
		return alreadyClaimed
	}
	e.grantKey(w.Saga, k)
	w.Handoff(int(k.DB), k.Name, w.position)
	e.woundIfOlderWaits(w.Saga, lockOf(k))
	return handedOver
}

func lockOf(k *keyspace.Key) locks.Key { return locks.Key{DB: k.DB, Name: string(k.Name)} }
