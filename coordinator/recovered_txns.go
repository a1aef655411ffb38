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

// Past has the sagas that the log of a process says were prepared, or have committed, which has ended. It was this node's
// last one, or another node's whose shards this one has taken over. The participants come back once all shards are there
// that the log has. Until then orders to them count as lost.
type RecoveredTxns struct {
	incarnation topology.IncarnationID // of another node; 0: of this one
	prepared    []preparedTxn
	committed   []changelog.Saga
	branches    map[int][]engine.Prepared // by shard

	mu            sync.Mutex
	pendingShards map[int]bool // that are still to come
	ready         func()
}

type preparedTxn struct {
	*participant.PrepareRecord
	position uint64 // of its record in this node's log, 0: it has none yet
	metadata []byte // what that is to say
}

// NewPast returns what the log of a process says of sagas: of another node's, or of this node's last one, with of 0.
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

// prepare adds a saga that was prepared, and whose outcome the log does not have.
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
			return fmt.Errorf("coordinator: saga %d has changed shard %d without a lock", id.ID, i)
		}
	}
	for i, locks := range record.Locks { // the order has no effect
		p.branches[i] = append(p.branches[i], engine.Prepared{Saga: record.Saga, Attempt: record.Attempt, InheritedFrom: record.Incarnation, Locks: locks, Operations: operations[i]})
	}
	p.prepared = append(p.prepared, preparedTxn{record, position, found.Metadata})
	return nil
}

// Restore gives a shard back what sagas have prepared there.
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

// Came tells that a shard is there, or will not come.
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

// await calls ready once all shards are there, perhaps at once.
func (p *RecoveredTxns) onShardsDone(ready func()) {
	p.mu.Lock()
	p.ready = ready
	p.mu.Unlock()
	p.ShardDone(-1)
}

// Outcomes returns the sagas that have committed on this node and may still be asked for.
func (n *Coordinators) Outcomes() (all []changelog.Saga) {
	n.participants.each(func(p *participant.Participants) { all = append(all, p.Outcomes()...) })
	return all
}

var makers = shard.Makers()

// Revive brings the participants back. For this node's last process call it before anybody else uses n.
func (p *RecoveredTxns) RestoreParticipants(n *Coordinators) {
	all := map[topology.IncarnationID]*participant.Participants{p.incarnation: n.participants.adopt(p.incarnation, n)}
	for _, txn := range p.prepared {
		all[txn.Incarnation] = n.participants.adopt(txn.Incarnation, n)
	}
	for _, id := range p.committed {
		of := topology.IncarnationID(id.InheritedFrom)
		all[of] = n.participants.adopt(of, n)
		all[of].RestoreCommitted(id, n.runtime.Now()) // at once, for checkpoints
	}
	p.onShardsDone(func() {
		log, now := n.runtime.Log(), n.runtime.Now()
		for _, txn := range p.prepared {
			if id := (changelog.Saga{ID: uint64(txn.Saga), Attempt: txn.Attempt, InheritedFrom: uint64(txn.Incarnation)}); txn.position != 0 {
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
		p.committed = nil // The participants have them now, and p stays reachable for the life of the process.
	})
}

// Unpromised makes the node answer for the processes that it has taken over with the log of one, and of which it has no promises. Call it
// only once that log was read, by this process or an earlier one: until then a no could be against a promise.
func (n *Coordinators) AdoptWithoutVotes(log topology.IncarnationID) {
	d := n.env.Topology.Load()
	for _, f := range d.PreviousIncarnations {
		if f.ResolvedAs != 0 && f.SourceLog == log && f.Member == d.Self && n.participants.lookup(f.ResolvedAs) == nil {
			n.participants.adopt(f.ResolvedAs, n).Resume()
		}
	}
}
