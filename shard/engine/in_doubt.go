package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/locks"
)

// A saga is in doubt here if it is prepared, and only a node that is down, or cut off, knows whether it has committed. Its keys
// stay locked until that is back, which may take long. So nobody waits for them: commands are refused, and fail in
// good time, and other sagas are told.

// beginDoubt marks a branch, and sends those away who wait for its keys.
func (e *Engine) markInDoubt(b *branch) {
	if b.inDoubt {
		return
	}
	b.inDoubt = true
	e.branches.inDoubt++
	e.RejectWaiters() // those who wait for others come again
	for _, id := range e.sagaIDs() {
		if other := e.branches.live.Get(id); other.waitingTask != nil && slices.ContainsFunc(e.locks.WaitingFor(uint64(id)), e.branches.lockedInDoubt(&e.locks)) {
			t := other.waitingTask
			other.waitingTask = nil
			t.finish(InDoubt)
		}
	}
}

// doubtful returns a function that tells whether a saga in doubt has locked a key.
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
