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
	makers       *keyspace.Makers // for applying the changes of prepared transactions
	shard        int              // the shard's number
	coordinators Coordinators
	roles        *commitRoles // nil until it is needed in the current epoch

	live    locks.SagaMap[SagaID, branch]
	writers int     // number of live branches that are not read-only
	inDoubt int     // number of live branches that are in doubt
	running *branch // the branch whose steps are running now

	// The remaining fields are memory that is reused, so that a task does not allocate.
	request    Request
	writer     reply.Writer
	discarded  []byte  // buffer for replies that are discarded
	spare      *branch // free list
	spareCount int
	scratch    *scratch
}

// scratch holds buffers that few tasks need. It is allocated separately so that Engine.PrefetchFields does not load it.
type scratch struct {
	each       [][]byte                     // for StepEach
	slots      [keyspace.MaxPrefetch]uint16 // hash slots of the next keys in StepEach
	holders    []uint64
	prefetcher keyspace.Prefetcher
}

// add creates and registers a branch.
func (t *branchTable) add(saga SagaID, attempt uint64, readOnly bool) *branch {
	b := t.spare
	if b != nil {
		t.spare, b.next = b.next, nil
		t.spareCount--
	} else {
		b = &branch{}
	}
	b.saga, b.attempt, b.readOnly = saga, attempt, readOnly
	t.live.Put(saga, b)
	if !readOnly {
		t.writers++
	}
	return b
}

// remove unregisters a branch that is ending.
func (t *branchTable) remove(b *branch) {
	t.live.Delete(b.saga)
	if !b.readOnly {
		t.writers--
	}
	if b.inDoubt {
		t.inDoubt--
	}
}

// maxSpare limits the number of branches kept for reuse.
const maxSpare = 256

// recycle keeps a branch that has ended for reuse.
func (t *branchTable) recycle(b *branch) {
	if t.spareCount < maxSpare {
		*b = branch{journal: b.journal, logged: b.logged, next: t.spare}
		t.spare = b
		t.spareCount++
	}
}

// sagaIDs returns the IDs of the active sagas, sorted so that map iteration order has no effect.
func (t *branchTable) sagaIDs() (ids []SagaID) {
	for id := range t.live.All() {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// wound tells a saga's coordinator that an older saga is waiting for one of its locks.
func (t *branchTable) wound(saga SagaID) {
	if b := t.live.Get(saga); b != nil {
		t.notifyCoordinator(&SagaResponse{Kind: ResponseWound, Saga: saga, Attempt: b.attempt})
	}
}

// notifyCoordinator sends an unsolicited response, such as a wound or a key offer, to a saga's coordinator.
func (t *branchTable) notifyCoordinator(resp *SagaResponse) {
	resp.Shard = t.shard
	t.coordinators.Respond(resp)
}

// appendUncommitted appends to list the sagas that have uncommitted changes on the shard.
func (t *branchTable) appendUncommitted(list []attempt) []attempt {
	for id, b := range t.live.All() { // iteration order does not matter
		if !b.journal.Empty() {
			list = append(list, attempt{id, b.attempt})
		}
	}
	return list
}

// lockedInDoubt returns a function that reports whether a key is locked by a saga in doubt.
func (t *branchTable) lockedInDoubt(table *locks.Table) func(locks.Key) bool {
	return func(key locks.Key) bool {
		if t.inDoubt == 0 {
			return false
		}
		t.scratch.holders = table.Holders(t.scratch.holders[:0], key, 0)
		return slices.ContainsFunc(t.scratch.holders, func(saga uint64) bool {
			b := t.live.Get(SagaID(saga))
			return b != nil && b.inDoubt
		})
	}
}

// checkInvariants panics if the table's counts do not match its branches.
func (t *branchTable) checkInvariants() {
	writers, inDoubt := 0, 0
	for _, b := range t.live.All() {
		if !b.readOnly {
			writers++
		}
		if b.inDoubt {
			inDoubt++
		}
	}
	if writers != t.writers || inDoubt != t.inDoubt {
		panic(fmt.Sprintf("engine: found %d writing and %d in-doubt branches, but the counts are %d and %d",
			writers, inDoubt, t.writers, t.inDoubt))
	}
}
