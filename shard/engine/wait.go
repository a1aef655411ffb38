package engine

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// Waiter is a blocked command such as BLPOP, BZPOPMIN or BLMOVE. It is queued on each of its keys, which may be on any
// number of shards, and is served at most once. The shards, the timeout and a client disconnect all race to claim the
// waiter, and the first claim wins.
//
// As in Redis, the outcome is that of running the whole command again once a key is ready. That takes a saga, unless
// the waiter's other keys are known not to matter, in which case the ready key's shard serves the waiter by itself.
type Waiter struct {
	// Claim tries to claim the waiter. It returns false if the waiter has already been claimed.
	Claim func() bool
	// Serve is the command that serves the waiter from a key. It either changes the key and replies, or appends nothing
	// if the key cannot serve the waiter. If Serve is nil, the waiter is always served by its saga.
	Serve *command.Info
	Args  func(key []byte) [][]byte // returns the arguments of Serve for the key that is ready
	Proto uint8
	Kind  keyspace.Kind // the type that a key must have to serve the waiter
	// FailsIfDeleted means that the waiter requires its keys to exist. If one is deleted, Serve replies with an error,
	// which ends the wait.
	FailsIfDeleted bool
	// Probe, if not nil, is a command that checks whether a key can serve the waiter. It takes the same arguments as
	// Serve and appends a reply only if the key can. It runs before the key is handed to the waiter's saga or offered
	// to another node.
	Probe *command.Info
	// Saga identifies the waiter's own saga, which Handoff starts. The engine locks the key for the saga before calling
	// Handoff, so that nothing can overtake the waiter. Handoff may be nil if Serve is set and there is only one key.
	Saga    SagaID
	Handoff func(db int, key []byte)
	// Remote means that the waiter belongs to another node, which decides whether the waiter can still be served. The
	// engine locks the key for Saga and resends ResponseKeyOffered until the coordinator responds. Of the other fields,
	// only Kind, FailsIfDeleted, Probe and Args are used.
	Remote bool
	// Done receives the reply of Serve. It is called once, after a successful Claim.
	Done func(reply []byte)
	// Successor, if not nil, returns the waiter that has taken this waiter's place in all of its queues, or nil if none
	// has. Claim must fail from that moment on. Unlike the other callbacks, it is also used while a key is locked.
	Successor atomic.Pointer[func() *Waiter]

	// queues lists the queues that the waiter has entered on this node. Its shards may extend the list concurrently.
	queues atomic.Pointer[queueList]
}

// current returns the waiter that has w's place now, which is w unless it has a successor.
func (w *Waiter) current() *Waiter {
	if successor := w.Successor.Load(); successor != nil {
		return cmp.Or((*successor)(), w)
	}
	return w
}

// queueList is an immutable linked list of queues.
type queueList struct {
	queue *waitQueue
	next  *queueList
}

// addQueue records that the waiter has entered q.
func (w *Waiter) addQueue(q *waitQueue) {
	for head := (&queueList{queue: q}); ; {
		if head.next = w.queues.Load(); w.queues.CompareAndSwap(head.next, head) {
			return
		}
	}
}

// needsSaga reports whether the waiter's command must run again as a whole, now that the key of the given queue is
// ready.
func (w *Waiter) needsSaga(ready *waitQueue) bool {
	if w.Handoff == nil {
		return false
	}
	for l := w.queues.Load(); l != nil; l = l.next {
		if l.queue != ready && l.queue.unsettled.Load() {
			return true
		}
	}
	return w.Serve == nil
}

// AddWaiter adds w to the end of the key's queue, and returns its position.
func (e *Engine) AddWaiter(k *keyspace.Key, w *Waiter) uint64 {
	position := e.blocked.nextPosition(e.KS.Now())
	e.insertWaiter(k, w, position)
	return position
}

func (e *Engine) insertWaiter(k *keyspace.Key, w *Waiter, position uint64) {
	q := e.blocked.insert(k, w, position)
	if kind, exists := e.kindOf(k); exists && kind != w.Kind {
		q.unsettled.Store(true)
	}
	w.addQueue(q)
}

// kindOf returns the type of a key's value. An expired key counts as missing, but is not removed.
func (e *Engine) kindOf(k *keyspace.Key) (kind keyspace.Kind, exists bool) {
	defer func(hide bool) { e.KS.HideExpired = hide }(e.KS.HideExpired)
	e.KS.HideExpired = true
	if r := e.KS.Peek(k); r != 0 {
		return e.KS.Kind(r), true
	}
	return 0, false
}

// WaitStep adds w to the key's queue at the given position, or at the end if that is 0. It appends the position to out
// as an integer, with which the client can regain its place if it has to block again.
func (e *Engine) WaitStep(k *keyspace.Key, w *Waiter, position uint64, out *reply.Writer) {
	if position == 0 {
		position = e.AddWaiter(k, w)
	} else {
		e.insertWaiter(k, w, position)
	}
	out.Int(int64(position))
}

// RemoveWaiter removes w from the key's queue, if it is present.
func (e *Engine) RemoveWaiter(k *keyspace.Key, w *Waiter) { e.blocked.remove(k, w) }

// RemoveSagaWaiter removes the remote waiter of the given saga from the key's queue.
func (e *Engine) RemoveSagaWaiter(k *keyspace.Key, saga SagaID) { e.blocked.removeRemote(k, saga) }

// HasRemoteWaiter reports whether any waiter in the key's queue belongs to another node.
func (e *Engine) HasRemoteWaiter(db int, name []byte) bool {
	q := e.blocked.queue(&keyspace.Key{DB: uint8(db), Name: name})
	return q != nil && slices.ContainsFunc(q.waiters, func(w queuedWaiter) bool { return w.current().Remote })
}

// BlockedKeyCount returns the number of keys with blocked clients.
func (e *Engine) BlockedKeyCount() int { return e.blocked.len() }

// ServeReady serves the waiters of all ready keys. It is called at the end of a command or of a whole saga. Keys are
// handled in the order in which they became ready, and each key's waiters in queue order. Serving a waiter may make
// further keys ready.
func (e *Engine) ServeReady() {
	if len(e.blocked.ready) == 0 {
		return
	}
	for len(e.blocked.ready) > 0 {
		k := e.blocked.ready[0]
		e.blocked.ready = e.blocked.ready[1:]
		if e.branches.locks.Locked(lockOf(&k)) { // the key becomes ready again when the lock holder ends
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

// ServeReadyAfterTxn updates the shard's time and then calls ServeReady. The update matters because a ready key may
// have expired while the transaction ran. now, if not nil, returns the node's time in Unix milliseconds.
func (e *Engine) ServeReadyAfterTxn(now func() int64) {
	if len(e.blocked.ready) > 0 && now != nil {
		e.clock.advance(e.KS, now())
	}
	e.ServeReady()
}

// precedingSaga returns the branch that must end before k's next waiter can be served, or nil if there is none.
//
// A waiter may be queued on several keys of this shard. If one of its other keys has already been handed to a saga,
// that key became ready before k. The waiter must then be served from whatever the saga leaves in that key.
func (e *Engine) precedingSaga(k *keyspace.Key) (first *branch) {
	q := e.blocked.queue(k)
	if q == nil {
		return nil
	}
	next := slices.IndexFunc(q.waiters, func(w queuedWaiter) bool {
		return e.branches.live.Get(w.current().Saga) == nil
	})
	if next < 0 || q.waiters[next].Saga == 0 {
		return nil
	}
	saga := q.waiters[next].current().Saga
	isNext := func(w queuedWaiter) bool { return w.current().Saga == saga }
	for _, b := range e.branches.live.All() {
		if len(b.recheck) == 0 || first != nil && first.saga < b.saga {
			continue
		}
		other := e.blocked.queue(&b.recheck[0])
		if other != nil && slices.ContainsFunc(other.waiters, isNext) {
			first = b
		}
	}
	return first
}

// serveKey serves the key's waiters in queue order, until the key can serve no more.
func (e *Engine) serveKey(k *keyspace.Key) {
	q := e.blocked.queue(k)
	if q == nil {
		return
	}
	for i := 0; i < len(q.waiters); {
		q.waiters[i].Waiter = q.waiters[i].current()
		w := q.waiters[i]
		switch e.serve(k, q, w) {
		case served, alreadyClaimed:
			if w.current() == w.Waiter { // Otherwise it has just been replaced, and its successor is next.
				e.RemoveWaiter(k, w.Waiter)
			}
		case notServable:
			i++
		case handedOver:
			e.RemoveWaiter(k, w.Waiter)
			return
		}
	}
	kind, exists := e.kindOf(k)
	q.unsettled.Store(exists && q.awaitsOtherThan(kind))
}

type serveResult int

const (
	served         serveResult = iota
	alreadyClaimed             // the waiter was claimed elsewhere
	notServable                // the key is missing or has the wrong type
	handedOver                 // the key is now locked for the waiter's saga
)

// serve tries to serve a waiter from the key k, whose queue is q.
func (e *Engine) serve(k *keyspace.Key, q *waitQueue, w queuedWaiter) serveResult {
	switch kind, exists := e.kindOf(k); {
	case !w.FailsIfDeleted && (!exists || kind != w.Kind):
		return notServable
	case !w.Remote && !w.needsSaga(q):
		return e.runServe(k, w)
	case w.Probe != nil && !e.probe(k, w):
		return notServable
	case w.Remote:
		return e.offer(k, w)
	default:
		return e.handOver(k, w)
	}
}

// runServe runs the waiter's Serve command. It uses a journal, because the changes must be rolled back if the waiter
// cannot be claimed.
func (e *Engine) runServe(k *keyspace.Key, w queuedWaiter) serveResult {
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

// offer locks the key for a remote waiter's saga and notifies the saga's coordinator. The saga may be waiting in
// several queues, but is never given a second key on the same shard.
func (e *Engine) offer(k *keyspace.Key, w queuedWaiter) serveResult {
	if e.branches.live.Get(w.Saga) != nil {
		return notServable
	}
	b := e.branches.grantKey(w.Saga, k)
	b.offer = &SagaResponse{
		Kind: ResponseKeyOffered, Saga: w.Saga, DB: int(k.DB), Key: slices.Clone(k.Name),
	}
	b.lastNotified = e.clock.resendTime(e.KS)
	e.branches.notifyCoordinator(b.offer)
	e.branches.woundIfOlderWaits(w.Saga, lockOf(k))
	return handedOver
}

// withdrawOffer unlocks a key that was offered to a waiter, so that other clients can use it. The offer continues to be
// resent, because the waiter has left the queue and would otherwise wait forever. When the offer finally arrives, the
// waiter's saga locks the key in the normal way and checks whether it can still be served.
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

// handOver claims the waiter, locks the key for the waiter's saga, and calls Handoff.
func (e *Engine) handOver(k *keyspace.Key, w queuedWaiter) serveResult {
	if !w.Claim() {
		return alreadyClaimed
	}
	e.branches.grantKey(w.Saga, k)
	w.Handoff(int(k.DB), k.Name)
	e.branches.woundIfOlderWaits(w.Saga, lockOf(k))
	return handedOver
}

// Grantee returns the waiter's saga to which a key has been handed over or offered, unless that saga has started.
// Otherwise it returns 0. The waiter's command may use the key without its saga, and must then end the grant with a
// TaskAbort.
func (e *Engine) Grantee(db int, name []byte) SagaID {
	bt := &e.branches
	bt.scratch.holders = bt.locks.Holders(bt.scratch.holders[:0], locks.KeyOf(db, name), sealOwner)
	if len(bt.scratch.holders) != 1 || e.frozen(name) || e.awaitsPoint() {
		return 0
	}
	if b := bt.live.Get(SagaID(bt.scratch.holders[0])); b != nil && b.attempt == 0 && !b.prepared {
		return b.saga
	}
	return 0
}

func lockOf(k *keyspace.Key) locks.Key { return locks.Key{DB: k.DB, Name: string(k.Name)} }
