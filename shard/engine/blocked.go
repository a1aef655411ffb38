package engine

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// blockedClients holds the clients that are blocked on a shard's keys. It only keeps their queues; Engine.ServeReady
// serves them. The zero value has no clients.
type blockedClients struct {
	queues       map[keyID]*waitQueue // never holds an empty queue
	lastPosition uint64               // the highest position that any queue has had
	ready        []keyspace.Key       // keys that may now be able to serve their waiters
}

// waitQueue holds the waiters of one key, ordered by position.
type waitQueue struct {
	waiters []queuedWaiter
	// unsettled is false only if the key cannot affect the command of any waiter, because it has nothing to give them
	// and does not hold another type. It is set by every change, before that change commits. Other shards read it.
	unsettled atomic.Bool
}

type queuedWaiter struct {
	*Waiter
	position uint64
}

// watchesDeletion reports whether any waiter has FailsIfDeleted set, in which case the queue must be checked after
// every change to the key.
func (q *waitQueue) watchesDeletion() bool {
	return slices.ContainsFunc(q.waiters, func(w queuedWaiter) bool { return w.FailsIfDeleted })
}

// awaitsOtherThan reports whether any waiter needs another type than kind.
func (q *waitQueue) awaitsOtherThan(kind keyspace.Kind) bool {
	return slices.ContainsFunc(q.waiters, func(w queuedWaiter) bool { return w.Kind != kind })
}

// len returns the number of keys with blocked clients.
func (b *blockedClients) len() int { return len(b.queues) }

// queue returns the queue of a key, or nil if no client is blocked on it.
func (b *blockedClients) queue(k *keyspace.Key) *waitQueue {
	return b.queues[keyID{k.DB, string(k.Name)}]
}

// positionsPerMilli is the number of queue positions that correspond to one millisecond.
const positionsPerMilli = 1 << 16

// nextPosition returns a position behind all waiters. It is based on the time, in Unix milliseconds, so that it is also
// behind the waiters of the shard's previous primary, which return with their old positions.
func (b *blockedClients) nextPosition(now int64) uint64 {
	return max(b.lastPosition+1, uint64(now)*positionsPerMilli)
}

// insert adds w to the key's queue at the given position, and returns that queue.
func (b *blockedClients) insert(k *keyspace.Key, w *Waiter, position uint64) *waitQueue {
	b.lastPosition = max(b.lastPosition, position)
	q := b.queue(k)
	if q == nil {
		if b.queues == nil {
			b.queues = map[keyID]*waitQueue{}
		}
		q = &waitQueue{}
		b.queues[keyID{k.DB, string(k.Name)}] = q
	}
	at, _ := slices.BinarySearchFunc(q.waiters, position, func(o queuedWaiter, position uint64) int {
		return cmp.Compare(o.position, position)
	})
	q.waiters = slices.Insert(q.waiters, at, queuedWaiter{w, position})
	return q
}

// remove removes w from the key's queue, if it is present.
func (b *blockedClients) remove(k *keyspace.Key, w *Waiter) {
	q := b.queue(k)
	if q == nil {
		return
	}
	q.waiters = slices.DeleteFunc(q.waiters, func(o queuedWaiter) bool { return o.Waiter == w })
	if len(q.waiters) == 0 {
		delete(b.queues, keyID{k.DB, string(k.Name)})
	}
}

// removeRemote removes the remote waiter of the given saga from the key's queue, if it is present.
func (b *blockedClients) removeRemote(k *keyspace.Key, saga SagaID) {
	q := b.queue(k)
	if q == nil {
		return
	}
	for _, w := range q.waiters {
		if current := w.current(); current.Remote && current.Saga == saga {
			b.remove(k, w.Waiter)
			return
		}
	}
}

// clear removes all waiters.
func (b *blockedClients) clear() { b.queues = nil }

// keyChanged records a change to a key. The key becomes ready if one of its waiters must fail when it is deleted.
func (b *blockedClients) keyChanged(k *keyspace.Key) {
	q := b.queue(k)
	if q == nil {
		return
	}
	q.unsettled.Store(true)
	if q.watchesDeletion() {
		b.markReady(k)
	}
}

// markReady records that a key may now be able to serve its waiters, if it has any.
func (b *blockedClients) markReady(k *keyspace.Key) {
	q := b.queue(k)
	if q == nil {
		return
	}
	q.unsettled.Store(true)
	key := *k
	key.Name = slices.Clone(k.Name)
	b.ready = append(b.ready, key)
}

// markDBReady marks every key in db that has waiters as ready. It is called when a database is swapped or flushed.
func (b *blockedClients) markDBReady(ks *keyspace.Keyspace, db int) {
	for _, name := range sortedNames(b.queues, db) {
		var k keyspace.Key
		ks.Key(&k, db, []byte(name))
		b.markReady(&k)
	}
}
