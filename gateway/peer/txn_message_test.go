package peer

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
)

// An Ack lets other replies overtake it. It is sent with the next saga response, or alone if none follows.
func TestAcksAreDelayed(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	r := dialAsMember(t, n, topo, 2, 1)
	message := txn.Message{
		Kind: txn.Commit, Home: txn.ShardEpoch{Shard: 2, Epoch: 5}, Txn: txn.ID{Home: 2, Epoch: 5, Seq: 1},
		Shards: []txn.ShardEpoch{{Shard: 0, Epoch: 5}},
	}
	commit := encode(kindTxnMessage, 0, message.Append(nil))
	get := encode(kindRequest, 1,
		wire.AppendRequest(binary.AppendUvarint(nil, 0), n.request(5, "GET", keyInShard(0, 1))))
	probe := encode(kindSagaRequest, 0, wire.AppendSagaRequest(nil,
		&engine.SagaRequest{Kind: engine.RequestProbe, Saga: 1<<40 | 2, Attempt: 1, Round: 1}))
	for i, c := range []struct {
		send [][]byte
		want []frameKind
	}{
		{[][]byte{commit, get}, []frameKind{kindReply, kindTxnMessage}},
		{
			[][]byte{commit, commit, get, probe},
			[]frameKind{kindReply, kindTxnMessage, kindTxnMessage, kindSagaResponse},
		},
		{[][]byte{commit}, []frameKind{kindTxnMessage}},
	} {
		await(t, "an idle shard", func() bool { return isIdle(n.net.Shards.Get(0)) }) // A busy shard sends its own Ack.
		r.send(slices.Concat(c.send...))
		for k, want := range c.want {
			if got := r.frame().kind; got != want {
				t.Fatalf("case %d: frame %d has kind %d, want %d", i, k, got, want)
			}
		}
	}
}
