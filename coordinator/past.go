package coordinator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/replay"
)

// Past has the sagas that the log of a process says were prepared, or have committed, which has ended. It was this node's
// last one, or another node's whose shards this one has taken over. The participants come back once all shards are there
// that the log has. Until then orders to them count as lost.
type RecoveredTxns struct {
	of        directory.IncarnationID // of another node; 0: of this one
	prepared  []prepared
	committed []changelog.Saga
	branches  map[int][]engine.Prepared // by shard

	mu     sync.Mutex
	shards map[int]bool // that are still to come
	ready  func()
}

type prepared struct {
	*participant.Promise
	position uint64 // of its record in this node's log, 0: it has none yet
	about    []byte // what that is to say
}

// NewPast returns what the log of a process says of sagas: of another node's, or of this node's last one, with of 0.
func NewRecoveredTxns(of directory.IncarnationID, found *replay.State) (*RecoveredTxns, error) {
	p := &RecoveredTxns{of: of, branches: map[int][]engine.Prepared{}, shards: map[int]bool{}}
	for i := range found.Shards {
		p.shards[i] = true
	}
	for i := range found.Prepared {
		if err := p.prepare(&found.Prepared[i]); err != nil {
			return nil, err
		}
	}
	for _, o := range found.Outcomes {
		if o.Committed {
			o.InheritedFrom = cmp.Or(o.InheritedFrom, uint64(of))
			p.committed = append(p.committed, o.Saga)
		}
	}
	return p, nil
}

// prepare adds a saga that was prepared, and whose outcome the log does not have.
func (p *RecoveredTxns) prepare(found *replay.Prepared) error {
	id, position := found.Saga, found.Position
	if p.of != 0 {
		id.InheritedFrom, position = cmp.Or(id.InheritedFrom, uint64(p.of)), 0
	}
	promise, err := participant.ReadPromise(id, found.Metadata)
	if err != nil {
		return err
	}
	operations := map[int][]byte{}
	for i := range found.Parts {
		part := &found.Parts[i]
		operations[part.Shard] = append(operations[part.Shard], part.Operations...)
	}
	for _, i := range slices.Sorted(maps.Keys(operations)) {
		if promise.Locks[i] == nil {
			return fmt.Errorf("coordinator: saga %d has changed shard %d without a lock", id.ID, i)
		}
	}
	for i, locks := range promise.Locks { // the order has no effect
		p.branches[i] = append(p.branches[i], engine.Prepared{Saga: promise.Saga, Attempt: promise.Attempt, InheritedFrom: promise.Of, Locks: locks, Operations: operations[i]})
	}
	p.prepared = append(p.prepared, prepared{promise, position, found.Metadata})
	return nil
}

// Restore gives a shard back what sagas have prepared there.
func (p *RecoveredTxns) Restore(shard int, e *engine.Engine) error {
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
func (p *RecoveredTxns) Came(shard int) {
	if p == nil {
		return
	}
	p.mu.Lock()
	delete(p.shards, shard)
	ready := p.ready
	if len(p.shards) > 0 || ready == nil {
		p.mu.Unlock()
		return
	}
	p.ready = nil
	p.mu.Unlock()
	ready()
}

// await calls ready once all shards are there, perhaps at once.
func (p *RecoveredTxns) await(ready func()) {
	p.mu.Lock()
	p.ready = ready
	p.mu.Unlock()
	p.Came(-1)
}

// Outcomes returns the sagas that have committed on this node and may still be asked for.
func (n *Coordinators) Outcomes() (all []changelog.Saga) {
	n.participants.each(func(p *participant.Participants) { all = append(all, p.Outcomes()...) })
	return all
}

var makers = shard.Makers()

// Revive brings the participants back. For this node's last process call it before anybody else uses n.
func (p *RecoveredTxns) Revive(n *Coordinators) {
	all := map[directory.IncarnationID]*participant.Participants{p.of: n.participants.takeOver(p.of, n)}
	for _, was := range p.prepared {
		all[was.Of] = n.participants.takeOver(was.Of, n)
	}
	for _, id := range p.committed {
		of := directory.IncarnationID(id.InheritedFrom)
		all[of] = n.participants.takeOver(of, n)
		all[of].Remember(id, n.base.Now()) // at once, for checkpoints
	}
	p.await(func() {
		log, now := n.base.Log(), n.base.Now()
		for _, was := range p.prepared {
			if id := (changelog.Saga{ID: uint64(was.Saga), Attempt: was.Attempt, InheritedFrom: uint64(was.Of)}); was.position != 0 {
				log.RestorePrepared(id, was.position)
			} else {
				log.Prepare(id, was.about)
			}
			all[was.Of].Restore(was.Promise, now)
		}
		if p.of != 0 {
			for _, id := range p.committed {
				log.RewriteCommit(id)
			}
		}
		for _, of := range slices.Sorted(maps.Keys(all)) {
			all[of].Wake()
		}
		n.AdoptWithoutVotes(p.of)
		p.committed = nil // The participants have them now, and p stays reachable for the life of the process.
	})
}

// Unpromised makes the node answer for the processes that it has taken over with the log of one, and of which it has no promises. Call it
// only once that log was read, by this process or an earlier one: until then a no could be against a promise.
func (n *Coordinators) AdoptWithoutVotes(log directory.IncarnationID) {
	d := n.env.Topology.Load()
	for _, f := range d.PreviousIncarnations {
		if f.ResolvedAs != 0 && f.SourceLog == log && f.Member == d.Self && n.participants.of(f.ResolvedAs) == nil {
			n.participants.takeOver(f.ResolvedAs, n).Wake()
		}
	}
}
