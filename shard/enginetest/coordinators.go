package enginetest

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// Coordinators is an engine.Coordinators that drops everything that a shard sends. Its catalog describes a cluster
// that has no replicas and has never lost data.
type Coordinators struct{}

// Respond implements engine.Coordinators.
func (Coordinators) Respond(*engine.SagaResponse) {}

// SendMessage implements engine.Coordinators.
func (Coordinators) SendMessage(*txn.Message) {}

// ShardCount implements txn.Catalog.
func (Coordinators) ShardCount() int { return RemoteShard + 1 }

// LostBefore implements txn.Catalog.
func (Coordinators) LostBefore(int) uint64 { return 0 }

// CoordinatorFailed implements txn.Catalog.
func (Coordinators) CoordinatorFailed(uint64) bool { return false }

// CanFailOver implements txn.Catalog.
func (Coordinators) CanFailOver(int) bool { return false }

// RemoteShard is a shard on another node, whose part in a transaction is played by the test.
const RemoteShard = 99

// RemoteTxn returns the ID of the saga's transaction, whose home is RemoteShard. A task that carries it prepares.
func RemoteTxn(saga engine.SagaID) txn.ID {
	return txn.ID{Home: RemoteShard, Epoch: 1, Seq: uint64(saga)}
}

// Resolve commits or aborts the first attempt of a saga that is prepared under RemoteTxn.
func (h *Harness) Resolve(saga engine.SagaID, commit bool) {
	h.t.Helper()
	t := &engine.Task{Kind: engine.TaskAbort, Saga: saga, Attempt: 1, Txn: RemoteTxn(saga), Now: h.Now}
	if commit {
		t.Kind = engine.TaskMessage
		t.Message = &txn.Message{Kind: txn.Commit, Home: txn.ShardEpoch{Shard: RemoteShard, Epoch: 1}, Txn: t.Txn}
	}
	h.Engine.HandleTask(t)
	if t.Result != engine.Ran {
		h.t.Fatalf("resolving saga %d: result = %d, want Ran", saga, t.Result)
	}
}
