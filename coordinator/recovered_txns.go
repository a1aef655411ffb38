package coordinator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/shard"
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
	position uint64 // of its prepare record in this node's log, or 0 if there is none yet
	metadata []byte // the metadata for that record
}

// NewRecoveredTxns extracts the transactions from the replayed log of a failed incarnation. Pass 0 for this node's
// previous incarnation.
func NewRecoveredTxns(incarnation topology.IncarnationID, found *replay.State) (*RecoveredTxns, error) {
	p := &RecoveredTxns{incarnation: incarnation, branches: map[int][]engine.Prepared{}, pendingShards: map[int]bool{}}
	for i := range found.Shards {
		p.pendingShards[i] = true
	}
	for i := range found.Prepared {
		if err := p.addPrepared(&found.Prepared[i]); err != nil {
			return nil, err
		}
	}
	for _, o := range found.Outcomes {
		if o.Committed {
			o.InheritedFrom = cmp.Or(o.InheritedFrom, uint64(incarnation))
			p.committed = append(p.committed, o.Saga)
		}
	}
	return p, nil
}

// addPrepared adds a prepared saga whose outcome is not in the log.
func (p *RecoveredTxns) addPrepared(found *replay.Prepared) error {
	id, position := found.Saga, found.Position
	if p.incarnation != 0 {
		id.InheritedFrom, position = cmp.Or(id.InheritedFrom, uint64(p.incarnation)), 0
	}
	record, err := participant.ParsePrepareRecord(id, found.Metadata)
	if err != nil {
		return err
	}
	operations := map[int][]byte{}
	for i := range found.Parts {
		part := &found.Parts[i]
		operations[part.Shard] = append(operations[part.Shard], part.Operations...)
	}
	for _, i := range slices.Sorted(maps.Keys(operations)) {
		if record.Locks[i] == nil {
			return fmt.Errorf("coordinator: saga %d modified shard %d without a lock", id.ID, i)
		}
	}
	for i, locks := range record.Locks { // Iteration order does not matter.
		p.branches[i] = append(p.branches[i], engine.Prepared{Saga: record.Saga, Attempt: record.Attempt,
			InheritedFrom: record.Incarnation, Locks: locks, Operations: operations[i]})
	}
	p.prepared = append(p.prepared, preparedTxn{record, position, found.Metadata})
	return nil
}

// RestoreShard restores the locks and changes of the transactions that were prepared on a shard. It does nothing if r
// is nil.
func (p *RecoveredTxns) RestoreShard(shard int, e *engine.Engine) error {
	if p == nil {
		return nil
	}
	for i := range p.branches[shard] {
		if err := p.branches[shard][i].Restore(e, makers); err != nil {
			return err
		}
	}
	return nil
}

// ShardDone records that a shard has been opened or never will be. It does nothing if r is nil.
func (p *RecoveredTxns) ShardDone(shard int) {
	if p == nil {
		return
	}
	p.mu.Lock()
	delete(p.pendingShards, shard)
	ready := p.ready
	if len(p.pendingShards) > 0 || ready == nil {
		p.mu.Unlock()
		return
	}
	p.ready = nil
	p.mu.Unlock()
	ready()
}

// onShardsDone calls ready once no shard is pending, which may be immediately.
func (p *RecoveredTxns) onShardsDone(ready func()) {
	p.mu.Lock()
	p.ready = ready
	p.mu.Unlock()
	p.ShardDone(-1)
}

// Outcomes returns the sagas that have committed on this node and that other nodes may still ask about.
func (n *Coordinators) Outcomes() (all []changelog.Saga) {
	n.participants.each(func(p *participant.Participants) { all = append(all, p.Outcomes()...) })
	return all
}

var makers = shard.Makers()

// RestoreParticipants restores the participants as soon as no shard is pending. For this node's previous incarnation,
// call it before the Coordinators are used for anything else.
func (p *RecoveredTxns) RestoreParticipants(n *Coordinators) {
	all := map[topology.IncarnationID]*participant.Participants{p.incarnation: n.participants.adopt(p.incarnation, n)}
	for _, txn := range p.prepared {
		all[txn.Incarnation] = n.participants.adopt(txn.Incarnation, n)
	}
	for _, id := range p.committed {
		of := topology.IncarnationID(id.InheritedFrom)
		all[of] = n.participants.adopt(of, n)
		// Restore commits immediately, because checkpoints must include them.
		all[of].RestoreCommitted(id, n.runtime.Now())
	}
	p.onShardsDone(func() {
		log, now := n.runtime.Log(), n.runtime.Now()
		for _, txn := range p.prepared {
			if id := (changelog.Saga{ID: uint64(txn.Saga), Attempt: txn.Attempt,
				InheritedFrom: uint64(txn.Incarnation)}); txn.position != 0 {
				log.RestorePrepared(id, txn.position)
			} else {
				log.Prepare(id, txn.metadata)
			}
			all[txn.Incarnation].Restore(txn.PrepareRecord, now)
		}
		if p.incarnation != 0 {
			for _, id := range p.committed {
				log.RewriteCommit(id)
			}
		}
		for _, of := range slices.Sorted(maps.Keys(all)) {
			all[of].Resume()
		}
		n.AdoptWithoutVotes(p.incarnation)
		p.committed = nil // The participants have them now, and r stays reachable for the life of the process.
	})
}

// AdoptWithoutVotes adopts the incarnations that this node inherited through the given log but for which that log holds
// no votes, so that the node responds on their behalf. Call it only after this or a previous incarnation has read that
// log. Before that, a no vote could contradict a logged prepare record.
func (n *Coordinators) AdoptWithoutVotes(log topology.IncarnationID) {
	d := n.env.Topology.Load()
	for _, f := range d.PreviousIncarnations {
		if f.ResolvedAs != 0 && f.SourceLog == log && f.Member == d.Self && n.participants.lookup(f.ResolvedAs) == nil {
			n.participants.adopt(f.ResolvedAs, n).Resume()
		}
	}
}
