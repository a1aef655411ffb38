package mailbox

import "testing"

// newParallel returns a mailbox that waits for its lock even on a machine with one CPU.
func newParallel() *Mailbox { return &Mailbox{parallel: true} }

// TestWaitIsNotRepeated verifies that a holder is waited for only once, and that the next holder is waited for again.
func TestWaitIsNotRepeated(t *testing.T) {
	m := newParallel()
	for range 2 {
		if !m.TryLockWait() || m.state.Load() != locked {
			t.Fatalf("an idle mailbox is in state %d after TryLockWait", m.state.Load())
		}
		if m.TryLockWait() || m.state.Load() != lockedLong || !m.Locked() {
			t.Fatalf("a busy mailbox is in state %d after TryLockWait", m.state.Load())
		}
		m.Unlock()
	}
}

// TestOutOfOrderYieldsToBlockedHolder verifies that the caller gives up before its time is over, which would mark the
// lock, and that a caller that keeps to the order does wait.
func TestOutOfOrderYieldsToBlockedHolder(t *testing.T) {
	m := newParallel()
	m.TryLock()
	m.SetBlocked(true)
	if m.TryLockOutOfOrder() || m.state.Load() != locked {
		t.Error("TryLockOutOfOrder waited for a blocked holder")
	}
	if m.TryLockWait() || m.state.Load() != lockedLong {
		t.Error("TryLockWait did not wait for a blocked holder")
	}
}
