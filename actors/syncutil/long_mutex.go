package syncutil

import (
	"sync"
	"sync/atomic"
)

const (
	// spinAttempts is how often Lock tries before it blocks. That takes a microsecond or two, which is less than it
	// costs to block.
	spinAttempts = 1000
	// maxOvertakes is how often the first waiter may lose the mutex to a later caller.
	maxOvertakes = 2
)

// LongMutex is a mutex whose holder may wait for a timer, the network or a disk. A sync.Mutex must not be used that
// way, because the virtual clock of testing/synctest does not advance while a goroutine waits for one, so the
// simulation would hang. Without contention it costs about as much as a sync.Mutex, and no waiter starves. The zero
// value is unlocked. A LongMutex must not be copied.
type LongMutex struct {
	locked   atomic.Bool
	awaited  atomic.Bool // the first waiter needs a signal on unlocked
	starving atomic.Bool // new callers must not overtake the first waiter

	init     sync.Once
	first    chan struct{} // holds a value while there is a first waiter; the others wait to send theirs
	unlocked chan struct{}
}

// Lock locks m, and waits if it is already locked.
func (m *LongMutex) Lock() {
	for i := 0; i < spinAttempts && !m.starving.Load(); i++ {
		if m.TryLock() {
			return
		}
	}
	m.init.Do(func() { m.first, m.unlocked = make(chan struct{}, 1), make(chan struct{}, 1) })
	m.first <- struct{}{}
	m.awaited.Store(true)
	for overtakes := 0; !m.TryLock(); overtakes++ {
		m.starving.Store(overtakes >= maxOvertakes)
		<-m.unlocked
	}
	m.awaited.Store(false)
	m.starving.Store(false)
	<-m.first
}

// TryLock locks m if it is unlocked, and reports whether it did.
func (m *LongMutex) TryLock() bool { return !m.locked.Load() && m.locked.CompareAndSwap(false, true) }

// Unlock unlocks m. It panics if m is not locked.
func (m *LongMutex) Unlock() {
	if !m.locked.Swap(false) {
		panic("syncutil: unlock of an unlocked LongMutex")
	}
	if m.awaited.Load() {
		select {
		case m.unlocked <- struct{}{}:
		default:
		}
	}
}
