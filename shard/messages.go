package shard

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Message is a message for a shard, other than a command or a saga task. Only this package can define messages.
type Message interface{ apply(*engine.Engine) }

// operation is the message with which the methods of Handle run code on the shard. The function may use the engine only
// until it returns.
type operation func(*engine.Engine)

func (op operation) apply(e *engine.Engine) { op(e) }

// GuardedRequest is a command that may have become inadmissible by the time it leaves the mailbox. The shard calls
// Guard first, and refuses the command if the result is false. Request.Done must be set, and is called either way.
type GuardedRequest struct {
	Request engine.Request
	Guard   func() bool
}

// handle is like engine.Engine.HandleMessage.
func (m *GuardedRequest) handle(e *engine.Engine) (accepted bool) {
	if !m.Guard() {
		m.Request.Refused = true
		m.Request.Done()
		return true
	}
	return e.HandleMessage(&m.Request)
}

// DeclineOffer unlocks the key that was granted to a blocked call's saga, because its coordinator cannot be reached or
// the call has run inline.
type DeclineOffer struct {
	Saga engine.SagaID
	// MayReturn is set if the coordinator is only partitioned from this node. The offer is then withdrawn instead of
	// the saga being aborted.
	MayReturn bool
	Now       int64 // the node's time in Unix milliseconds
}

func (m DeclineOffer) apply(e *engine.Engine) {
	kind := engine.TaskAbort
	if m.MayReturn {
		kind = engine.TaskWithdraw
	}
	e.HandleTask(&engine.Task{Kind: kind, Saga: m.Saga, Now: m.Now})
}

// RemoveWaiter removes a blocked client of this node from the queue of a key.
type RemoveWaiter struct {
	DB     int
	Key    []byte
	Waiter *engine.Waiter
}

func (m RemoveWaiter) apply(e *engine.Engine) {
	if k, open := resolveKey(e, m.DB, m.Key); open {
		e.RemoveWaiter(&k, m.Waiter)
	}
}

// RemoveSagaWaiter removes a blocked client of another node, which is known by its saga, from the queue of a key.
type RemoveSagaWaiter struct {
	DB   int
	Key  []byte
	Saga engine.SagaID
}

func (m RemoveSagaWaiter) apply(e *engine.Engine) {
	if k, open := resolveKey(e, m.DB, m.Key); open {
		e.RemoveSagaWaiter(&k, m.Saga)
	}
}

// Unwatch removes one watcher from a key.
type Unwatch struct {
	DB      int
	Key     []byte
	Version uint64 // the result of engine.Engine.Watch
}

func (m Unwatch) apply(e *engine.Engine) {
	if k, open := resolveKey(e, m.DB, m.Key); open {
		e.Unwatch(&k, m.Version)
	}
}

// resolveKey returns the key with the given name. It fails if the shard is closed, which has removed all waiters and
// watchers, or if it lacks the key's slot.
func resolveKey(e *engine.Engine, db int, name []byte) (k keyspace.Key, ok bool) {
	if e.Closed() {
		return k, false
	}
	e.KS.Key(&k, db, name)
	return k, e.KS.Covers(k.Slot)
}
