package syncutil

import "sync"

// LongMutex is a mutex whose holder may wait for a timer or the network. A sync.Mutex must not be used that way,
// because the virtual clock of testing/synctest does not advance while a goroutine waits for one, so the simulation
// would hang. The zero value is unlocked. A LongMutex must not be copied, and it serves waiters in no particular order.
type LongMutex struct {
	mu       sync.Mutex
	locked   bool
	unlocked sync.Cond
}

// Lock locks m, and waits if it is already locked.
func (m *LongMutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unlocked.L == nil {
		m.unlocked.L = &m.mu
	}
	for m.locked {
		m.unlocked.Wait()
	}
	m.locked = true
}

// TryLock locks m if it is unlocked, and reports whether it did.
func (m *LongMutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	wasLocked := m.locked
	m.locked = true
	return !wasLocked
}

// Unlock unlocks m. It panics if m is not locked.
func (m *LongMutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.locked {
		panic("syncutil: unlock of an unlocked LongMutex")
	}
	m.locked = false
	m.unlocked.Signal()
}
