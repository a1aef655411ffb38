package engine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// Waiter is a blocked command (BLPOP, BZPOPMIN, BLMOVE, ...). It stands in the queue of
// each of its keys, on any number of shards, and is served once. A shard that can serve
// it, its timeout and the end of its client each try to claim it; the first one has it.
type Waiter struct {
	// Claim claims the waiter; false: somebody else has.
	Claim func() bool
	// Serve is the command that serves it at a key. It replies and changes the key, or
	// appends nothing if the key does not suit.
	Serve *command.Info
	Args  func(key []byte) [][]byte // of Serve, for the key that is ready
	Proto uint8
	Kind  keyspace.Kind // what a key must hold to serve it
	// Ends tells that the waiter needs its keys: if one is gone, Serve answers with an error, which ends
	// the wait.
	FailsIfDeleted bool
	// Probe, if not nil, is a command with the arguments of Serve that answers if a key of that kind suits the
	// waiter. It is asked before the waiter's saga, or another node, is given the key.
	Probe *command.Info
	// Handoff, if not nil, lets the waiter's own saga serve it. The engine locks the key
	// for that saga before it calls Handoff, so nobody overtakes it. position is where
	// the waiter stood in the queue, for WaitAt.
	Saga    SagaID
	Handoff func(db int, key []byte, position uint64)
	// Remote: the waiter is another node's, which decides whether it can still be served.
	// The engine locks the key for Saga and tells the coordinators with AnswerHanded,
	// again and again until they react. Of the other fields only Kind, Ends and Probe with its Args count.
	Remote bool
	// Done takes the reply of Serve. It is called once, after Claim.
	Done func(reply []byte)
}

// waitQueue has the waiters of a key in the order of their positions.
type waitQueue struct{ waiters []queuedWaiter }

type queuedWaiter struct {
	*Waiter
	position uint64
}

// Wait adds w at the end of the queue of the key.
func (e *Engine) Wait(k *keyspace.Key, w *Waiter) {
	e.positions++
	e.WaitAt(k, w, e.positions)
}

// WaitAt puts w back into the queue of the key, at the position that it had. It lost that
// as the key was handed to its saga, which the key did not serve after all.
func (e *Engine) WaitAt(k *keyspace.Key, w *Waiter, position uint64) {
	key := watchKey{k.DB, string(k.Name)}
	q := e.waiting[key]
	if q == nil {
		q = &waitQueue{}
		e.waiting[key] = q
	}
	at, _ := slices.BinarySearchFunc(q.waiters, position, func(o queuedWaiter, position uint64) int {
		return cmp.Compare(o.position, position)
	})
	q.waiters = slices.Insert(q.waiters, at, queuedWaiter{w, position})
}

// RemoveWaiter removes w from the queue of the key, if it is there.
func (e *Engine) RemoveWaiter(k *keyspace.Key, w *Waiter) {
	at := watchKey{k.DB, string(k.Name)}
	q := e.waiting[at]
	if q == nil {
		return
	}
	q.waiters = slices.DeleteFunc(q.waiters, func(o queuedWaiter) bool { return o.Waiter == w })
	if len(q.waiters) == 0 {
		delete(e.waiting, at)
	}
}

// RemoveSagaWaiter removes the waiter of another node's saga from the queue of the key.
func (e *Engine) RemoveSagaWaiter(k *keyspace.Key, saga SagaID) {
	q := e.waiting[watchKey{k.DB, string(k.Name)}]
	if q == nil {
		return
	}
	for _, w := range q.waiters {
		if w.Remote && w.Saga == saga {
			e.RemoveWaiter(k, w.Waiter)
			return
		}
	}
}

// Waiting returns how many keys have blocked clients.
func (e *Engine) Waiting() int { return len(e.waiting) }

func (e *Engine) markReady(k *keyspace.Key) {
	at := watchKey{k.DB, string(k.Name)}
	if e.waiting[at] == nil {
		return
	}
	key := *k
	key.Name = []byte(at.name)
	e.ready = append(e.ready, key)
}

// needed tells whether a client waits that needs the key, so that it is to be told of each change.
func (q *waitQueue) watchesDeletion() bool {
	return q != nil && slices.ContainsFunc(q.waiters, func(w queuedWaiter) bool { return w.FailsIfDeleted })
}

// MarkDBReady marks every awaited key of a database as ready: SWAPDB has replaced its keys.
func (e *Engine) MarkDBReady(db int) {
	var at []watchKey
	for k := range e.waiting {
		if int(k.db) == db {
			at = append(at, k)
		}
	}
	sortKeys(at) // map order must not have effects
	for _, k := range at {
		var key keyspace.Key
		e.KS.Key(&key, int(k.db), []byte(k.name))
		e.markReady(&key)
	}
}

// ServeReady serves the waiters of the keys that are ready: keys in the order in which
// they became ready, waiters in the order of the queue. It is called at the end of a
// command or of a whole saga. Serving may make further keys ready.
func (e *Engine) ServeReady() {
	for len(e.ready) > 0 {
		k := e.ready[0]
		e.ready = e.ready[1:]
		if e.locks.Locked(lockOf(&k)) { // it is ready again when that saga ends
			continue
		}
		if b := e.precedingSaga(&k); b != nil {
			b.deferredReady = append(b.deferredReady, k)
			continue
		}
		e.serveKey(&k)
	}
	e.ready = e.ready[:0:0]
}

// ServeLate is ServeReady after a transaction, which may have taken so long that a ready key has expired. now, if not nil, returns
// the node's time in Unix milliseconds.
func (e *Engine) ServeReadyAfterTxn(now func() int64) {
	if len(e.ready) > 0 && now != nil {
		e.advance(now())
	}
	e.ServeReady()
}

// ahead returns the saga of a waiter that was given another key of the shard, for which the next waiter of k waits, too. What
// is left there is his, as that key was ready first. It returns nil if there is none.
func (e *Engine) precedingSaga(k *keyspace.Key) (first *branch) {
	q := e.waiting[watchKey{k.DB, string(k.Name)}]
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
		other := e.waiting[watchKey{b.recheck[0].DB, string(b.recheck[0].Name)}]
		if other != nil && slices.ContainsFunc(other.waiters, func(w queuedWaiter) bool { return w.Saga == saga }) {
			first = b
		}
	}
	return first
}

// serveKey serves the key's waiters in their order, as long as it suits them.
func (e *Engine) serveKey(k *keyspace.Key) {
	at := watchKey{k.DB, string(k.Name)}
	for i := 0; e.waiting[at] != nil && i < len(e.waiting[at].waiters); {
		w := e.waiting[at].waiters[i]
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
	alreadyClaimed             // somebody else claimed it
	notServable                // the key is absent or of another type
	handedOver                 // the waiter's saga has the key now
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
	// Serve runs under a journal, as only a claimed waiter may change the key.
	out := reply.Writer{Proto: w.Proto}
	var j keyspace.Journal
	r := Request{Cmd: w.Serve, DB: int(k.DB), Slot: k.Slot, Key: 1, Args: w.Args(k.Name), Out: &out}
	events := len(e.events)
	e.Step(&r, &j)
	servable := len(out.Buf) > 0 && (out.Errs == 0 || w.FailsIfDeleted)
	if !servable || !w.Claim() {
		e.KS.Rollback(&j)
		e.events = e.events[:events]
		if !servable {
			return notServable
		}
		return alreadyClaimed
	}
	e.KS.Commit(&j)
	e.appendLog()
	w.Done(out.Buf)
	return served
}

// answers tells whether a waiter's Probe answers.
func (e *Engine) probe(k *keyspace.Key, w queuedWaiter) bool {
	var out reply.Writer
	events := len(e.events)
	defer func() { e.events = e.events[:events] }()
	e.Step(&Request{Cmd: w.Probe, DB: int(k.DB), Slot: k.Slot, Key: 1, Args: w.Args(k.Name), Out: &out}, nil)
	return len(out.Buf) > 0
}

// offer locks the key for the saga of a waiter on another node. If that saga, which may
// wait in several queues, has a key of this shard already, it gets no second one.
func (e *Engine) offer(k *keyspace.Key, w queuedWaiter) serveResult {
	if e.branches.live.Get(w.Saga) != nil {
		return notServable
	}
	b := e.grantKey(w.Saga, k)
	b.offer, b.lastNotified = &SagaResponse{Kind: ResponseKeyOffered, Saga: w.Saga, DB: int(k.DB), Key: slices.Clone(k.Name), Position: w.position}, e.resendClock()
	e.notifyCoordinator(b.offer)
	e.woundIfOlderWaits(w.Saga, lockOf(k))
	return handedOver
}

// withdraw gives a key to others that was offered to a waiter. The offer is still repeated: the waiter has left the queue, and
// would wait for ever. Once it hears of it, its saga locks the key as any other does, and sees what is left.
func (e *Engine) withdrawOffer(b *branch) {
	if b.readOnly { // it was withdrawn before
		return
	}
	b.readOnly = true
	e.branches.writers--
	e.releaseLocks(b.saga)
	e.ready = append(append(e.ready, b.recheck...), b.deferredReady...)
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

func sortKeys(keys []watchKey) {
	slices.SortFunc(keys, func(a, b watchKey) int { return strings.Compare(a.name, b.name) })
}
