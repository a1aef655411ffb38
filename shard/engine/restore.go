package engine

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
)

// Prepared is what a saga has on this shard that was prepared when the node's process ended.
type Prepared struct {
	Saga          SagaID
	Attempt       uint64
	InheritedFrom topology.IncarnationID // see changelog.Saga
	Locks         []locks.Key
	// Operations are its changes, see keyspace.Import. The shard's data has none of them.
	Operations []byte
}

// Restore brings the saga's branch back to its shard: from then on it is as if the process had not
// ended. Call it before anybody uses the shard. After an error nobody may.
func (p *Prepared) Restore(e *Engine, makers *keyspace.Makers) error {
	e.markCountsDirty()
	b := e.newBranch(p.Saga, p.Attempt, false)
	b.inheritedFrom = p.InheritedFrom
	for _, key := range p.Locks {
		if !e.locks.Acquire(key, uint64(p.Saga)) {
			return fmt.Errorf("engine: saga %d was prepared with %q of database %d, which another one has locked", p.Saga, key.Name, key.DB)
		}
	}
	e.beginSaga()
	e.KS.SetJournal(&b.journal)
	in := keyspace.NewImport(e.KS, makers)
	err := in.Apply(p.Operations)
	in.Finish()
	e.KS.SetJournal(nil)
	e.endSaga(b)
	e.notifyRecorders()
	return err
}
