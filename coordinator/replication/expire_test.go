package replication

import (
	"net"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A disconnected replica is freed after its retention period even without a topology change, unless the catalog lists
// it as in sync.
func TestExpire(t *testing.T) {
	for _, counted := range []bool{false, true} {
		p := newPair(t, 1)
		d := *p.topo.Load()
		d.Self, d.Members = 2, []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2}}
		if counted {
			d.Members[0].InSync[0] = topology.Replica{Member: 2, IncarnationID: 2}
		}
		sock, _ := net.Pipe()
		c := newLocalReplica(topology.Replica{Member: 1, IncarnationID: 1}, sock, p.replica)
		p.replica.register(c)
		p.replica.releaseUnneeded(&d)
		c.disconnectedAt.Store(new(time.Now().Add(time.Hour)))
		if p.replica.Expire(); p.replica.findLocal(1) == nil {
			t.Fatal("the replica was freed too early")
		}
		c.disconnectedAt.Store(new(time.Now().Add(-disconnectedRetention)))
		if p.replica.Expire(); (p.replica.findLocal(1) != nil) != counted {
			t.Errorf("in sync: %t, but kept: %t", counted, !counted)
		}
	}
}
