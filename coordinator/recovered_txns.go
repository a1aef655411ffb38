package coordinator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// RecoveredTxns holds the prepared and committed transactions found in a dead process's log. That process was either
// this node's previous incarnation or a failed primary that this node has replaced. Its participants are restored once
// every shard in the log has been opened or discarded. Until then, requests to them are dropped.
type RecoveredTxns struct {
	incarnation topology.IncarnationID // the failed primary, or 0 for this node's previous incarnation
	prepared    []preparedTxn
	committed   []changelog.Saga
	branches    map[int][]engine.Prepared // by shard

	mu            sync.Mutex
	pendingShards map[int]bool // shards for which ShardDone has not been called yet
	ready         func()
}

type preparedTxn struct {
	*participant.PrepareRecord
	position uint64 // the position of its prepare record in this node's log, or 0 if there is none yet
	metadata []byte // the prepare record's metadata
}

// NewRecoveredTxns extracts the transactions from the replayed log of a failed incarnation. Pass 0 for this node's
// previous incarnation.
func NewRecoveredTxns(incarnation topology.IncarnationID, replayed *replay.State) (*RecoveredTxns, error) {
	r := &RecoveredTxns{incarnation: incarnation, branches: map[int][]engine.Prepared{}, pendingShards: map[int]bool{}}
	for i := range replayed.Shards {
		r.pendingShards[i] = true
	}
	for i := range replayed.Prepared {
		if err := r.addPrepared(&replayed.Prepared[i]); err != nil {
			return nil, err
		}
	}
	for _, outcome := range replayed.Outcomes {
		if outcome.Committed {
			outcome.InheritedFrom = cmp.Or(outcome.InheritedFrom, uint64(incarnation))
			r.committed = append(r.committed, outcome.Saga)
		}
	}
	return r, nil
}

// addPrepared adds a prepared saga whose outcome is not in the log.
func (r *RecoveredTxns) addPrepared(prepared *replay.Prepared) error {
	id, position := prepared.Saga, prepared.Position
	if r.incarnation != 0 {
		id.InheritedFrom, position = cmp.Or(id.InheritedFrom, uint64(r.incarnation)), 0
	}
	record, err := participant.ParsePrepareRecord(id, prepared.Metadata)
	if err != nil {
		return err
	}
	operations := map[int][]byte{}
	for i := range prepared.Parts {
		part := &prepared.Parts[i]
		operations[part.Shard] = append(operations[part.Shard], part.Operations...)
	}
	for _, i := range slices.Sorted(maps.Keys(operations)) {
		if record.Locks[i] == nil {
			return fmt.Errorf("coordinator: saga %d modified shard %d without a lock", id.ID, i)
		}
	}
	for i, locks := range record.Locks {
		r.branches[i] = append(r.branches[i], engine.Prepared{Saga: record.Saga, Attempt: record.Attempt,
			InheritedFrom: record.Incarnation, Locks: locks, Operations: operations[i]})
	}
	r.prepared = append(r.prepared, preparedTxn{record, position, prepared.Metadata})
	return nil
}

// PreparedOn returns the transactions that were prepared on a shard, or nil if r is nil.
func (r *RecoveredTxns) PreparedOn(shard int) []engine.Prepared {
	if r == nil {
		return nil
	}
	return r.branches[shard]
}

// ShardDone records that a shard has been opened or never will be. It does nothing if r is nil.
func (r *RecoveredTxns) ShardDone(shard int) {
	if r == nil {
		return
	}
	r.mu.Lock()
	delete(r.pendingShards, shard)
	ready := r.ready
	if len(r.pendingShards) > 0 || ready == nil {
		r.mu.Unlock()
		return
	}
	r.ready = nil
	r.mu.Unlock()
	ready()
}

// onShardsDone calls ready once no shard is pending, which may be immediately.
func (r *RecoveredTxns) onShardsDone(ready func()) {
	r.mu.Lock()
	r.ready = ready
	r.mu.Unlock()
	r.ShardDone(-1)
}

// Outcomes returns the sagas that have committed on this node and that other nodes may still ask about.
func (cs *Coordinators) Outcomes() (all []changelog.Saga) {
	cs.participants.each(func(p *participant.Participants) { all = append(all, p.Outcomes()...) })
	return all
}

// RestoreParticipants restores the participants as soon as no shard is pending. For this node's previous incarnation,
// call it before the Coordinators are used for anything else.
func (r *RecoveredTxns) RestoreParticipants(cs *Coordinators) {
	sets := map[topology.IncarnationID]*participant.Participants{
		r.incarnation: cs.participants.adopt(r.incarnation, cs),
	}
	for _, txn := range r.prepared {
		sets[txn.Incarnation] = cs.participants.adopt(txn.Incarnation, cs)
	}
	for _, id := range r.committed {
		incarnation := topology.IncarnationID(id.InheritedFrom)
		sets[incarnation] = cs.participants.adopt(incarnation, cs)
		// Restore commits immediately, because checkpoints must include them.
		sets[incarnation].RestoreCommitted(id, cs.runtime.Now())
	}
	r.onShardsDone(func() {
		log, now := cs.runtime.Log(), cs.runtime.Now()
		for _, txn := range r.prepared {
			if id := (changelog.Saga{ID: uint64(txn.Saga), Attempt: txn.Attempt,
				InheritedFrom: uint64(txn.Incarnation)}); txn.position != 0 {
				log.RestorePrepared(id, txn.position)
			} else {
				log.Prepare(id, txn.metadata)
			}
			sets[txn.Incarnation].Restore(txn.PrepareRecord, now)
		}
		if r.incarnation != 0 {
			for _, id := range r.committed {
				log.LogCommitAgain(id)
			}
		}
		for _, incarnation := range slices.Sorted(maps.Keys(sets)) {
			sets[incarnation].Resume()
		}
		cs.AdoptWithoutVotes(r.incarnation)
		r.committed = nil // The participants have them now, and r stays reachable for the life of the process.
	})
}

// AdoptWithoutVotes adopts every incarnation that this node inherited through the given log and that has no votes in
// it, so that the node responds on their behalf. log identifies the incarnation that wrote the log. Call it only after
// this node has read the log, in this or an earlier incarnation. Otherwise the node could vote no on a saga that has a
// prepare record in the log.
func (cs *Coordinators) AdoptWithoutVotes(log topology.IncarnationID) {
	topo := cs.env.Topology.Load()
	for _, previous := range topo.PreviousIncarnations {
		if previous.ResolvedAs != 0 && previous.SourceIncarnation == log && previous.Member == topo.Self &&
			cs.participants.lookup(previous.ResolvedAs) == nil {
			cs.participants.adopt(previous.ResolvedAs, cs).Resume()
		}
	}
}
