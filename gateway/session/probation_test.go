package session_test

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/reply"
)

// Cheap reads that were in flight on a failed node are retried on the promoted replica. Expensive reads are not
// retried, because they may have caused the failure.
func TestExpensiveRequestIsNotRetriedAfterFailover(t *testing.T) {
	// With one loop the requests share a peer connection, so each has arrived by the time that the next one is counted.
	tc := newTestCluster(t, 3, false, func(cfg *server.Config) { cfg.Loops = 1 })
	tc.changeTopology(replicateSecondNode)
	for i := range tc.nodes {
		tc.applyTopology(i)
	}
	failedNodeKey, localKey := keyInShard(1, 1), keyInShard(0, 1)
	hmget := encodeCommand(slices.Concat([]string{"HMGET", failedNodeKey}, slices.Repeat([]string{""}, 250_000))...)
	refused := "-" + string(reply.ErrNotRetried)
	cases := []struct {
		name    string
		request []byte
		want    []string
	}{
		{"cheap read", encodeCommand("LRANGE", failedNodeKey, "0", "-1"), []string{"*[]"}},
		{"expensive read", hmget, []string{refused}},
		{"expensive saga", slices.Concat(encodeCommand("MULTI"), hmget, encodeCommand("EXEC")),
			[]string{"+OK", "+QUEUED", refused}},
		{"cheap saga", encodeCommand("MGET", failedNodeKey, localKey), []string{"*[nil nil]"}},
	}
	var clients []*rawClient
	stopped := make(chan struct{})
	tc.withLockedShard(1, 1, func(func(int)) {
		for i, c := range cases {
			clients = append(clients, tc.dial(0))
			before := tc.nodes[1].Server.PeerNet.Served()
			clients[i].send(c.request)
			tc.await(c.name, func() bool { return tc.nodes[1].Server.PeerNet.Served() > before })
		}
		go func() { defer close(stopped); tc.stop(1) }()
		tc.await("the peer connection to close", func() bool { return !tc.nodes[0].Connected(2) })
	})
	// Fail over without waiting for the node to stop, because stopping can outlast the gateway's retry period.
	defer func() { <-stopped }()
	tc.changeTopology(func(topo *topology.Topology) {
		topo.Members[1].State, topo.Members[1].InSync, topo.Members[1].IncarnationID =
			topology.Down, nil, 4
		for i := range topo.Assignments {
			if p := &topo.Assignments[i]; p.Primary == 2 {
				p.Primary, p.Epoch, p.InSync = 3, p.Epoch+1, topology.MemberSet{3}
			}
		}
	})
	tc.applyTopology(2)
	tc.applyTopology(0)
	for i, c := range cases {
		for _, want := range c.want {
			if got := clients[i].read(); got != want {
				t.Errorf("%s: got %.100q, want %q", c.name, got, want)
			}
		}
	}
}
