package engine

import (
	"slices"
)

// A saga is in doubt if it is prepared and its outcome is known only to a node that is down or partitioned. Its keys
// stay locked until that node returns, which may take a long time. Nothing is allowed to wait for those keys: commands
// are rejected promptly, and the tasks of other sagas finish with InDoubt.

// markInDoubt marks a branch as in doubt and rejects the commands and sagas that are waiting for its keys.
func (e *Engine) markInDoubt(b *branch) {
	if b.inDoubt {
		return
	}
	b.inDoubt = true
	e.branches.inDoubt++
	e.RejectWaiters() // also rejects commands waiting for other sagas; those are retried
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
