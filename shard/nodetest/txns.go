package nodetest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/txn"
)

// remote is the home of the transactions that the node prepares, and a participant in those that the node decides.
var remote = txn.ShardEpoch{Shard: enginetest.RemoteShard, Epoch: 1}

// nextSaga returns a saga ID that is not in the log, even in the records of a previous incarnation.
func (n *Harness) nextSaga() engine.SagaID { return engine.SagaID(n.Log.Last() + 1) }

// run executes a task on shard i. The task must succeed.
func (n *Harness) run(i int, t *engine.Task) {
	t.Attempt, t.Now = 1, n.Clients[i].Now
	n.Clients[i].Engine.HandleTask(t)
	if t.Result != engine.Ran {
		n.t.Fatalf("task of kind %d on shard %d: result = %d, want Ran", t.Kind, i, t.Result)
	}
}

// deliver passes a message from the remote shard to shard i.
func (n *Harness) deliver(i int, m *txn.Message) {
	n.Clients[i].Engine.HandleTask(&engine.Task{Kind: engine.TaskMessage, Message: m, Now: n.Clients[i].Now})
}

// vote runs a random write on a random subset of the shards, and returns those shards, which have voted yes.
func (n *Harness) vote(saga engine.SagaID, id txn.ID) (shards []int) {
	for i := range n.Shards {
		r := n.request(i)
		if n.Rand.IntN(2) == 0 || n.Clients[i].Engine.Locked(0, r.Args[1]) {
			continue
		}
		if n.Rand.IntN(3) == 0 {
			n.stage(i, saga, "chunks:"+string(r.Args[1]))
		}
		n.run(i, &engine.Task{
			Saga: saga, First: true, Txn: id, SharesLog: id.Home != remote.Shard,
			Work: engine.Work{Shard: i, Steps: []engine.SagaStep{{Cmd: r.Cmd, Key: 1, Args: r.Args}}},
		})
		shards = append(shards, i)
	}
	return shards
}

// stage stores a string on shard i in several tasks, so that all chunks but the last are staged.
func (n *Harness) stage(i int, saga engine.SagaID, key string) {
	const chunks, chunkSize = 3, 20
	for from := 0; from < chunks*chunkSize; from += chunkSize {
		args := bytes.Fields(fmt.Appendf(nil, "~putchunk %s %d 0 copy_to %d %d %020d",
			key, chunks*chunkSize, from, from+chunkSize, n.Rand.Uint64()))
		n.run(i, &engine.Task{Saga: saga, First: true, Work: engine.Work{
			Shard: i, Steps: []engine.SagaStep{{Cmd: n.Clients[i].Table.Find("~putchunk"), Key: 1, Args: args}},
		}})
	}
}

// prepare prepares a transaction whose home is on another node.
func (n *Harness) prepare() {
	saga := n.nextSaga()
	if shards := n.vote(saga, enginetest.RemoteTxn(saga)); len(shards) > 0 {
		n.prepared[saga] = shards
	}
}

// findPrepared takes over the transactions that shard i has restored from a previous incarnation.
func (n *Harness) findPrepared(i int) {
	entries, err := n.Clients[i].Engine.KS.Txns.Prepared()
	if err != nil {
		n.t.Fatal(err)
	}
	for _, p := range entries {
		n.prepared[engine.SagaID(p.Saga)] = append(n.prepared[engine.SagaID(p.Saga)], i)
	}
}

func (n *Harness) preparedSagas() []engine.SagaID { return slices.Sorted(maps.Keys(n.prepared)) }

// resolve commits or aborts a prepared transaction.
func (n *Harness) resolve(saga engine.SagaID, commit bool) {
	for _, i := range n.prepared[saga] {
		n.Clients[i].Resolve(saga, commit)
	}
	delete(n.prepared, saga)
}

// ResolveAll commits or aborts all prepared transactions.
func (n *Harness) ResolveAll(commit bool) {
	defer n.lockShards()()
	for _, saga := range n.preparedSagas() {
		n.resolve(saga, commit)
	}
}

// decide commits a transaction whose home is one of the node's shards. The decision stays until forget is called.
func (n *Harness) decide(home int) {
	saga, begin := n.nextSaga(), &engine.Task{Kind: engine.TaskBegin}
	n.run(home, begin)
	shards := n.vote(saga, begin.Txn)
	n.run(home, &engine.Task{
		Kind: engine.TaskDecide, Saga: saga, Txn: begin.Txn, Participants: []txn.ShardEpoch{remote},
	})
	for _, i := range shards {
		n.run(i, &engine.Task{Kind: engine.TaskCommit, Saga: saga})
	}
	n.decided = append(n.decided, begin.Txn)
}

// forget acknowledges the oldest decision, and then sends an Ask, which makes the home delete the decision.
func (n *Harness) forget() {
	id := n.decided[0]
	n.decided = n.decided[1:]
	for _, kind := range []txn.Kind{txn.Ack, txn.Ask} {
		n.deliver(id.Home, &txn.Message{
			Kind: kind, Home: txn.ShardEpoch{Shard: id.Home}, Shards: []txn.ShardEpoch{remote}, Txn: id,
		})
	}
}

// trim lets shard i delete the remote home's resolved transactions from its done table.
func (n *Harness) trim(i int) {
	progress := txn.Progress{Next: enginetest.RemoteTxn(n.nextSaga())}
	for _, saga := range n.preparedSagas() {
		progress.Pending = append(progress.Pending, enginetest.RemoteTxn(saga))
	}
	n.deliver(i, &txn.Message{Kind: txn.Status, Home: remote, Progress: progress})
}

// Tables returns the transaction tables of each shard, as encoded by txn.Tables.AppendSnapshot.
func (n *Harness) Tables() (tables [][]byte) {
	defer n.lockShards()()
	for _, c := range n.Clients {
		tables = append(tables, c.Engine.KS.Txns.AppendSnapshot(nil))
	}
	return tables
}
