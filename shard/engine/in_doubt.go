package engine

import (
	"slices"
)

// A saga is in doubt if it is prepared and only a node that is down or partitioned knows whether it committed. Its keys
// stay locked until that node returns, which may take a long time, so nothing waits for them: commands are rejected so
// that they fail promptly, and other sagas are notified.

// markInDoubt marks a branch as in doubt and rejects the commands and sagas that are waiting for its keys.
func (e *Engine) markInDoubt(b *branch) {
	if b.inDoubt {
		return
	}
	b.inDoubt = true
	e.branches.inDoubt++
	e.RejectWaiters() // commands that were waiting for other sagas will be retried
	lockedInDoubt := e.branches.lockedInDoubt(&e.locks)
	for _, id := range e.branches.sagaIDs() {
		other := e.branches.live.Get(id)
		if other.waitingTask != nil && slices.ContainsFunc(e.locks.WaitingFor(uint64(id)), lockedInDoubt) {
			t := other.waitingTask
			other.waitingTask = nil
			t.finish(InDoubt)
		}
	}
}
