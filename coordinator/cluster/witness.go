package cluster

import (
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
)

// witness watches the data nodes from a node that votes but stores no data. In a cluster with two data nodes, either
// can fail, because the witness and the other one form a majority. Once both are permanently gone, the witness's
// catalog is useless.
type witness struct {
	opts  *Options
	self  *localNode
	tasks *taskGroup
	store *store
	net   *network
}

// run watches until the node stops. When all data nodes have stopped and none has a disk, it makes
// the witness discard its catalog, and calls stop. New nodes would otherwise wait for the old ones, instead of
// bootstrapping a cluster from the data that the old ones saved.
func (w *witness) run(stop func()) {
	var since time.Time // when the last data node disappeared
	for {
		select {
		case <-w.tasks.ctx.Done():
			return
		case <-time.After(pollInterval):
		}
		switch alive, left := w.dataNodeStatus(); {
		case alive:
			since = time.Time{}
		case since.IsZero() && !left:
			since = time.Now()
		case left || time.Since(since) > clusterGoneTimeout:
			w.opts.Logger.Warn("all data nodes have stopped and none has a disk: witness is waiting for a new cluster")
			w.self.dir.dropLogOnClose.Store(true)
			stop()
			return
		}
	}
}

// dataNodeStatus reports whether any data node is alive or can return with its data. If not, left reports whether all
// of them announced their departure.
func (w *witness) dataNodeStatus() (alive, left bool) {
	left = true
	for _, m := range w.store.topology().Members {
		node, known := w.net.nodes.lookup(m.ID)
		switch {
		case m.Witness:
		case m.DiskID != 0 || known && node.Status == membership.Alive && node.Incarnation == m.Incarnation:
			return true, false
		default:
			left = left && known && node.Status == membership.Left
		}
	}
	return false, left
}

// HasWitness reports whether the cluster has a witness.
func HasWitness(topo *topology.Topology) bool {
	for i := range topo.Members {
		if topo.Members[i].Witness {
			return true
		}
	}
	return false
}
