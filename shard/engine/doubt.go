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
	if b.doubt {
		return
	}
	b.doubt = true
	e.branches.doubts++
	e.Expel() // those who wait for others come again
	for _, id := range e.sagaIDs() {
		if other := e.branches.live.Get(id); other.waits != nil && slices.ContainsFunc(e.locks.Waits(uint64(id)), e.branches.doubtful(&e.locks)) {
			t := other.waits
			other.waits = nil
			t.finish(Doubtful)
		}
	}
}

// doubtful returns a function that tells whether a saga in doubt has locked a key.
func (s *branches) doubtful(table *locks.Table) func(locks.Key) bool {
	return func(key locks.Key) bool {
		if s.doubts == 0 {
			return false
		}
		s.holders = table.Holders(s.holders[:0], key, 0)
		return slices.ContainsFunc(s.holders, func(saga uint64) bool {
			b := s.live.Get(SagaID(saga))
			return b != nil && b.doubt
		})
	}
}
