package engine

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// branchTable holds the branches of the sagas that are active on a shard, and their locks. It decides which saga
// waits and which is wounded, whereas the Engine runs their tasks.
type branchTable struct {
	locks locks.Table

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
func (bt *branchTable) add(saga SagaID, attempt uint64, readOnly bool) *branch {
	b := bt.spare
	if b != nil {
		bt.spare, b.next = b.next, nil
		bt.spareCount--
	} else {
		b = &branch{}
	}
	b.saga, b.attempt, b.readOnly = saga, attempt, readOnly
	bt.live.Put(saga, b)
	if !readOnly {
		bt.writers++
	}
	return b
}

// remove unregisters a branch that is ending.
func (bt *branchTable) remove(b *branch) {
	bt.live.Delete(b.saga)
	b.memory.release()
	if !b.readOnly {
		bt.writers--
	}
	if b.inDoubt {
		bt.inDoubt--
	}
}

// maxSpare limits the number of branches kept for reuse.
const maxSpare = 256

// recycle keeps a branch that has ended for reuse.
func (bt *branchTable) recycle(b *branch) {
	if bt.spareCount < maxSpare {
		*b = branch{journal: b.journal, logged: b.logged, next: bt.spare}
		bt.spare = b
		bt.spareCount++
	}
}

// sagaIDs returns the IDs of the active sagas, sorted so that map iteration order has no effect.
func (bt *branchTable) sagaIDs() (ids []SagaID) {
	for id := range bt.live.All() {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// wound tells a saga's coordinator that an older saga is waiting for one of its locks.
func (bt *branchTable) wound(saga SagaID) {
	if b := bt.live.Get(saga); b != nil {
		bt.notifyCoordinator(&SagaResponse{Kind: ResponseWound, Saga: saga, Attempt: b.attempt})
	}
}

// notifyCoordinator sends an unsolicited response, such as a wound or a key offer, to a saga's coordinator.
func (bt *branchTable) notifyCoordinator(resp *SagaResponse) {
	resp.Shard = bt.shard
	bt.coordinators.Respond(resp)
}

// appendUncommitted appends to list the sagas that have uncommitted changes on the shard.
func (bt *branchTable) appendUncommitted(list []attempt) []attempt {
	for id, b := range bt.live.All() { // iteration order does not matter
		if !b.journal.Empty() {
			list = append(list, attempt{id, b.attempt})
		}
	}
	return list
}

// isRunning reports whether an attempt has a branch on the shard. A tick drops the staged changes of any other attempt,
// which a previous primary has left behind.
func (bt *branchTable) isRunning(a txn.Attempt) bool {
	b := bt.live.Get(SagaID(a.Saga))
	return b != nil && b.attempt == a.Number
}

// dropAll ends all branches of a closed shard. Their changes have either been lost or been transferred to another
// node, so their journals are released without a rollback.
func (bt *branchTable) dropAll(ks *keyspace.Keyspace) {
	for _, id := range bt.sagaIDs() {
		b := bt.live.Get(id)
		bt.remove(b)
		bt.locks.Release(uint64(id))
		ks.Commit(&b.journal)
		if b.waitingTask != nil {
			b.waitingTask.finish(Rejected)
		}
		if b.nextAttempt != nil {
			b.nextAttempt.finish(Rejected)
		}
	}
}

// prefetch prefetches the keys of the next steps.
func (bt *branchTable) prefetch(ks *keyspace.Keyspace, steps []SagaStep) {
	for i := range steps[:min(len(steps), keyspace.MaxPrefetch)] {
		if s := &steps[i]; s.Key > 0 && s.Each == nil {
			bt.scratch.prefetcher.Add(ks, s.DB, ks.SlotOf(s.Args[s.Key]), s.Args[s.Key])
		}
	}
	bt.scratch.prefetcher.Fetch()
}

// checkInvariants panics if the table's counts do not match its branches.
func (bt *branchTable) checkInvariants() {
	writers, inDoubt := 0, 0
	for _, b := range bt.live.All() {
		if !b.readOnly {
			writers++
		}
		if b.inDoubt {
			inDoubt++
		}
	}
	if writers != bt.writers || inDoubt != bt.inDoubt {
		panic(fmt.Sprintf("engine: found %d writing and %d in-doubt branches, but the counts are %d and %d",
			writers, inDoubt, bt.writers, bt.inDoubt))
	}
}
