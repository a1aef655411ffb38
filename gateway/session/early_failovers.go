package session

import (
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// earlyFailovers tracks the catalog leases of nodes that were failed over early. Such a node is down, so no query
// reaches it, but it can run functions and accept passwords until its lease expires.
type earlyFailovers struct {
	mu        sync.Mutex
	joined    bool              // a topology of the cluster has been seen
	latest    topology.Failover // the latest early failover that has been seen
	leasesEnd time.Duration     // by Clock.Elapsed
}

// DownPeersFencedIn returns how long it takes until every node that an earlier call to Peers has omitted has lost its
// catalog lease. A change that all nodes must observe may not be acknowledged before then.
func (srv *Server) DownPeersFencedIn() time.Duration {
	e := &srv.earlyFailovers
	e.mu.Lock()
	defer e.mu.Unlock()
	topo, now := srv.Topology.Load(), srv.Clock.Elapsed()
	for _, f := range slices.Backward(topo.Failovers) {
		if !f.Early {
			continue
		}
		// A node that is starting cannot tell the age of a failover, but need not wait if no member is down any more.
		isDown := func(m topology.Member) bool { return m.State == topology.Down }
		if f != e.latest && (e.joined || slices.ContainsFunc(topo.Members, isDown)) {
			e.leasesEnd = now + catalog.DownAfter*time.Millisecond
		}
		e.latest = f
		break
	}
	e.joined = topo.ClusterID != ""
	return max(e.leasesEnd-now, 0)
}
