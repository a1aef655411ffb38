package engine

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// branchTable holds the branches of the sagas that are active on a shard.
type branchTable struct {
	shard        int // the shard's number
	coordinators Coordinators

	live    locks.SagaMap[SagaID, branch]
	writers int     // number of live branches that are not read-only
	inDoubt int     // number of live branches that are in doubt
	running *branch // the branch whose steps are running now

	// The remaining fields are memory that is reused, so that a task does not allocate.
	request   Request
	writer    reply.Writer
	discarded []byte  // buffer for replies that are discarded
	spare     *branch // free list
	spares    int
	scratch   *scratch
}

// scratch holds buffers that only a few tasks need. It is allocated separately so that Engine.PrefetchFields does not
// load it.
type scratch struct {
	each       [][]byte                     // for StepEach
	slots      [keyspace.MaxPrefetch]uint16 // slots of the next keys of a StepEach
	holders    []uint64
	prefetcher keyspace.Prefetcher
}

// add creates and registers a branch.
func (s *branchTable) add(saga SagaID, attempt uint64, readOnly bool) *branch {
	b := s.spare
	if b != nil {
		s.spare, b.next = b.next, nil
		s.spares--
	} else {
		b = &branch{}
	}
	b.saga, b.attempt, b.readOnly = saga, attempt, readOnly
	s.live.Put(saga, b)
	if !readOnly {
		s.writers++
	}
	return b
}

// remove unregisters a branch that is ending.
func (s *branchTable) remove(b *branch) {
	s.live.Delete(b.saga)
	if !b.readOnly {
		s.writers--
	}
	if b.inDoubt {
		s.inDoubt--
	}
}

// maxSpare limits the number of branches kept for reuse.
const maxSpare = 256

// recycle keeps a branch that has ended for reuse.
func (s *branchTable) recycle(b *branch) {
	if s.spares < maxSpare {
		*b = branch{journal: b.journal, logged: b.logged, next: s.spare}
		s.spare = b
		s.spares++
	}
}

// sagaIDs returns the IDs of the active sagas, sorted so that map iteration order has no effect.
func (s *branchTable) sagaIDs() (ids []SagaID) {
	for id := range s.live.All() {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// wound notifies the coordinator of a saga that an older saga is waiting for one of its locks.
func (s *branchTable) wound(saga SagaID) {
	if b := s.live.Get(saga); b != nil {
		s.notifyCoordinator(&SagaResponse{Kind: ResponseWound, Saga: saga, Attempt: b.attempt})
	}
}

// notifyCoordinator sends a response that is not the result of a task.
func (s *branchTable) notifyCoordinator(a *SagaResponse) {
	a.Shard = s.shard
	s.coordinators.Respond(a)
}

// appendWriters appends to list the sagas that have uncommitted changes on the shard.
func (s *branchTable) appendWriters(list []attempt) []attempt {
	for id, b := range s.live.All() { // iteration order does not matter
		if !b.journal.Empty() {
			list = append(list, attempt{id, b.attempt})
		}
	}
	return list
}

// lockedInDoubt returns a function that reports whether a key is locked by a saga in doubt.
func (s *branchTable) lockedInDoubt(table *locks.Table) func(locks.Key) bool {
	return func(key locks.Key) bool {
		if s.inDoubt == 0 {
			return false
		}
		s.scratch.holders = table.Holders(s.scratch.holders[:0], key, 0)
		return slices.ContainsFunc(s.scratch.holders, func(saga uint64) bool {
			b := s.live.Get(SagaID(saga))
			return b != nil && b.inDoubt
		})
	}
}

// checkInvariants panics if the table's counts do not match its branches.
func (s *branchTable) checkInvariants() {
	writers, inDoubt := 0, 0
	for _, b := range s.live.All() {
		if !b.readOnly {
			writers++
		}
		if b.inDoubt {
			inDoubt++
		}
	}
	if writers != s.writers || inDoubt != s.inDoubt {
		panic(fmt.Sprintf("engine: %d branches write and %d are in doubt, but the counts are %d and %d",
			writers, inDoubt, s.writers, s.inDoubt))
	}
}
