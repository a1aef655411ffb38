package session_test

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/reply"
)

// TestExpensiveRequestIsNotRetriedAfterFailover checks that cheap reads that were in flight at a failed node are served
// by the promoted replica, but expensive ones are not, because they may have caused the failure.
func TestExpensiveRequestIsNotRetriedAfterFailover(t *testing.T) {
	tr := newTroupe(t, 3, false)
	tr.change(func(d *topology.Topology) {
		d.ReplicationFactor, d.Members[1].InSync[0] = 2, topology.Replica{Member: 3, IncarnationID: 3}
	})
	for i := range tr.nodes {
		tr.follow(i)
	}
	lost, near := keyAt(1, 1), keyAt(0, 1)
	hmget := words(slices.Concat([]string{"HMGET", lost}, slices.Repeat([]string{""}, 250_000))...)
	refused := "-" + string(reply.ErrNotRetried)
	cases := []struct {
		name    string
		request []byte
		want    []string
	}{
		{"cheap read", words("LRANGE", lost, "0", "-1"), []string{"*[]"}},
		{"expensive read", hmget, []string{refused}},
		{"expensive saga", slices.Concat(words("MULTI"), hmget, words("EXEC")), []string{"+OK", "+QUEUED", refused}},
		{"cheap saga", words("MGET", lost, near), []string{"*[nil nil]"}},
	}
	var clients []*rawClient
	stopped := make(chan struct{})
	tr.busy(1, 1, func(func(int)) {
		for i, c := range cases {
			clients = append(clients, tr.dial(0))
			before := tr.nodes[1].Server.PeerNet.Served()
			clients[i].send(c.request)
			tr.await(c.name, func() bool { return tr.nodes[1].Server.PeerNet.Served() > before })
		}
		go func() { defer close(stopped); tr.stop(1) }()
		tr.await("the end of the peer connection", func() bool { return !tr.nodes[0].Connected(2) })
	})
	<-stopped
	tr.change(func(d *topology.Topology) {
		d.Members[1].State, d.Members[1].InSync, d.Members[1].IncarnationID = topology.Down, [topology.MaxReplicationFactor - 1]topology.Replica{}, 4
		for i := range d.Assignments {
			if p := &d.Assignments[i]; p.Primary == 2 {
				p.Primary, p.Epoch, p.UnderReplicated = 3, p.Epoch+1, true
			}
		}
	})
	tr.follow(2)
	tr.follow(0)
	for i, c := range cases {
		for _, want := range c.want {
			if got := clients[i].read(); got != want {
				t.Errorf("%s: got %.100q, want %q", c.name, got, want)
			}
		}
	}
}
