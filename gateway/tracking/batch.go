package tracking

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// A batch is sent after batchPatience at the latest, and has at most maxBatch changes.
const (
	batchPatience = 20 * time.Millisecond
	maxBatch      = 1024
)

// batch collects changes for clients that follow prefixes while this node coordinates a saga. Its changes come from several
// nodes, and Redis tells those of one command in one message. Any saga that ends sends the batch, so it is short under load.
type batch struct {
	tracker *Tracker
	wanted  atomic.Bool // there are such clients
	open    atomic.Bool // changed with mu held

	mu      sync.Mutex
	changes []engine.Change
	timer   *time.Timer
}

// SagaBegins implements session.Copies.
func (b *batch) SagaBegins() {
	if !b.wanted.Load() || b.open.Load() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open.Swap(true) {
		b.timer = time.AfterFunc(batchPatience, b.SagaEnds)
	}
}

// keep takes changes; false: they are to be told at once.
func (b *batch) keep(changes []engine.Change) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open.Load() || len(b.changes)+len(changes) > maxBatch {
		return false
	}
	b.changes = append(b.changes, changes...)
	return true
}

// SagaEnds implements session.Copies.
func (b *batch) SagaEnds() {
	if !b.open.Load() {
		return
	}
	b.mu.Lock()
	changes := b.changes
	b.changes = nil
	b.open.Store(false)
	b.timer.Stop()
	b.mu.Unlock()
	b.tracker.mu.RLock()
	defer b.tracker.mu.RUnlock()
	b.tracker.broadcast(changes)
}
