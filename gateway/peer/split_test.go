package peer

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
)

// A peer may know of a split before or after this node does. Its requests then fail, but its connection stays open.
func TestRequestsFromAnotherTopology(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n, newer := nodes[0], txn.ShardEpoch{Shard: 1000, Epoch: 6}
	id, participants := txn.ID{Home: newer.Shard, Epoch: 6, Seq: 1}, []txn.ShardEpoch{newer}
	otherRange := engine.Work{Shard: 0, Epoch: 4, Locks: []engine.Lock{{}}}
	otherRange.Locks[0].Name = keyInShard(2, 1)
	r := dialAsMember(t, n, topo, 2, 1)
	for i, c := range []struct {
		req  engine.SagaRequest
		want engine.ResponseKind
	}{
		{engine.SagaRequest{Kind: engine.RequestRun, Work: []engine.Work{{Shard: newer.Shard, Epoch: 6}}},
			engine.ResponseRejected},
		{engine.SagaRequest{Kind: engine.RequestRun, Work: []engine.Work{otherRange}}, engine.ResponseRejected},
		{engine.SagaRequest{Kind: engine.RequestBegin, Txn: id}, engine.ResponseHomeRefused},
		{engine.SagaRequest{Kind: engine.RequestAbort, Participants: participants}, engine.ResponseAborted},
	} {
		c.req.Saga, c.req.Attempt, c.req.Round, c.req.Proto = 1<<40|2, 1, 1, 2
		r.send(encode(kindSagaRequest, 0, wire.AppendSagaRequest(nil, &c.req)))
		var resp engine.SagaResponse
		if err := wire.ParseSagaResponseInto(&resp, r.frame().content, shards); err != nil || resp.Kind != c.want {
			t.Errorf("request %d: response %v, error %v; want %v", i, resp.Kind, err, c.want)
		}
	}
	commit := txn.Message{Kind: txn.Commit, Home: newer, Txn: id, Shards: participants}
	r.send(encode(kindTxnMessage, 0, commit.Append(nil)))
	removal := keyRemoval{shard: newer.Shard, key: []byte("key")}
	r.send(encode(kindUnwatch, 0, removal.append(nil)))
	r.command(1, 0, n.request(5, "SET", keyInShard(0, 1), "x"))
	if f := r.frame(); string(f.content) != "+OK\r\n" {
		t.Errorf("the next request: kind %d, %q", f.kind, f.content)
	}
}
