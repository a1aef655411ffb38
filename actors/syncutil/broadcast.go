package syncutil

import (
	"context"
	"sync"
)

// Broadcast lets goroutines wait for a condition. Unlike with sync.Cond, the wait can be cancelled. The zero value is
// ready to use, and must not be copied.
type Broadcast struct {
	mu      sync.Mutex
	changed chan struct{} // if not nil, closed by the next Notify
}

// Await blocks until holds returns true. It calls holds at once, and again after each Notify. The error is the cause of
// ctx if that is done first.
func (b *Broadcast) Await(ctx context.Context, holds func() bool) error {
	for {
		b.mu.Lock()
		if b.changed == nil {
			b.changed = make(chan struct{})
		}
		changed := b.changed
		b.mu.Unlock()
		if holds() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Notify makes all waiting goroutines check their conditions again. It does not block.
func (b *Broadcast) Notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}
