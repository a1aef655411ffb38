package replication

import (
	"net"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A copy whose link has ended is freed after a while without another directory, unless the catalog counts it.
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
			t.Fatal("the copy is freed too early")
		}
		c.disconnectedAt.Store(new(time.Now().Add(-disconnectedRetention)))
		if p.replica.Expire(); (p.replica.findLocal(1) != nil) != counted {
			t.Errorf("the catalog counts the copy: %t, it is kept: %t", counted, !counted)
		}
	}
}
