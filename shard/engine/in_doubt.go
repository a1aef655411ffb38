package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/locks"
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
	for _, id := range e.sagaIDs() {
		if other := e.branches.live.Get(id); other.waitingTask != nil && slices.ContainsFunc(e.locks.WaitingFor(uint64(id)), e.branches.lockedInDoubt(&e.locks)) {
			t := other.waitingTask
			other.waitingTask = nil
			t.finish(InDoubt)
		}
	}
}

// lockedInDoubt returns a function that reports whether a key is locked by a saga in doubt.
func (s *branches) lockedInDoubt(table *locks.Table) func(locks.Key) bool {
	return func(key locks.Key) bool {
		if s.inDoubt == 0 {
			return false
		}
		s.holders = table.Holders(s.holders[:0], key, 0)
		return slices.ContainsFunc(s.holders, func(saga uint64) bool {
			b := s.live.Get(SagaID(saga))
			return b != nil && b.inDoubt
		})
	}
}
