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
	for _, inSync := range []bool{false, true} {
		p := newPair(t, 1)
		topo := *p.topo.Load()
		topo.Self, topo.Members = 2, []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2}}
		if inSync {
			topo.Members[0].InSync = []topology.Replica{{Member: 2, IncarnationID: 2}}
		}
		sock, _ := net.Pipe()
		p.replica.Accept(&topo.Members[0], sock)
		replica := p.replica.findLocal(1)
		p.applyOnReplica(&topo)
		replica.disconnectedAt.Store(new(time.Now().Add(time.Hour)))
		p.replica.Expire()
		if !isAlive(replica) {
			t.Fatal("the replica was freed too early")
		}
		replica.disconnectedAt.Store(new(time.Now().Add(-disconnectedRetention)))
		p.replica.Expire()
		if !inSync {
			<-replica.done
		} else if !isAlive(replica) {
			t.Error("an in-sync replica was freed")
		}
	}
}

// isAlive reports whether a replica still has its data once its Manager's background work is done.
func isAlive(r *localReplica) bool {
	r.mgr.wg.Wait()
	return r.whenIdle(func() {})
}
