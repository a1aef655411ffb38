// Package latch lets a reply wait for events on other goroutines without blocking its own.
package latch

import "sync"

// Latch counts the events for which a reply must wait. It stands in for a client's connection, which can be corked in
// the same way but only on its event loop. The zero value is open. A Latch is safe for concurrent use.
type Latch struct {
	mu     sync.Mutex
	corks  int
	opened func()
}

// Cork keeps the latch closed until a matching call of Uncork.
func (l *Latch) Cork() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.corks++
}

// Uncork undoes one call of Cork.
func (l *Latch) Uncork() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.corks--; l.corks == 0 && l.opened != nil {
		l.opened()
	}
}

// Corked reports whether the latch is closed.
func (l *Latch) Corked() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.corks > 0
}

// Await calls f, on any goroutine, as soon as the latch is open. It must be called at most once, after the last call of
// Cork. f must not block or use the latch.
func (l *Latch) Await(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.opened = f; l.corks == 0 {
		f()
	}
}
