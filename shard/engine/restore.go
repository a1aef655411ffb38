package engine

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
)

// Prepared describes a saga branch that was prepared but undecided when the node's previous process ended.
type Prepared struct {
	Saga          SagaID
	Attempt       uint64
	InheritedFrom topology.IncarnationID // see changelog.Saga
	Locks         []locks.Key
	// Operations holds the saga's changes in the format of keyspace.Import. They have not been applied to the shard's
	// data.
	Operations []byte
}

// Restore recreates the saga's branch on its shard, with its locks and changes, as if the process had never ended. It
// must be called before the shard is used. After an error the shard must not be used at all.
func (p *Prepared) Restore(e *Engine, makers *keyspace.Makers) error {
	e.keyCounts.markDirty()
	b := e.branches.add(p.Saga, p.Attempt, false)
	b.inheritedFrom = p.InheritedFrom
	for _, key := range p.Locks {
		if !e.locks.Acquire(key, uint64(p.Saga)) {
			return fmt.Errorf("engine: prepared saga %d needs key %q in database %d, which another saga has locked",
				p.Saga, key.Name, key.DB)
		}
	}
	e.outbox.beginSaga()
	e.KS.SetJournal(&b.journal)
	in := keyspace.NewImport(e.KS, makers)
	err := in.Apply(p.Operations)
	in.Finish()
	e.KS.SetJournal(nil)
	e.outbox.endSaga(b)
	e.notifyRecorders()
	return err
}
