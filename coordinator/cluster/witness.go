package cluster

import (
	"context"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/join"
)

// witness runs on a node that votes but stores no data, and watches the data nodes. A witness lets a cluster with two
// data nodes survive the failure of either, because the witness and the remaining data node form a majority. Once all
// data nodes are permanently gone, the witness's catalog is useless.
type witness struct {
	opts  *Options
	self  *localNode
	tasks *taskGroup
	store *store
	net   *nodeNetwork
}

// run watches the data nodes until this node stops. When all of them have stopped and none has a disk, it discards the
// witness's catalog and tells the subscriber to stop the node. New data nodes would otherwise wait for their
// predecessors, instead of bootstrapping a new cluster from the saved data.
func (w *witness) run(s Subscriber) {
	allStopped := func() bool {
		alive, _ := w.dataNodeStatus()
		return !alive
	}
	for returned := true; returned; {
		returned = w.store.Await(w.tasks.ctx, allStopped) == nil && w.awaitReturn()
	}
	if w.tasks.ctx.Err() != nil {
		return
	}
	w.opts.Logger.Warn("all data nodes have stopped and none has a disk: witness is waiting for a new cluster")
	w.self.dir.dropLogOnClose.Store(true)
	s.Stop(ErrSuperseded)
}

// awaitReturn reports whether a data node returns within join.ClusterGoneTimeout. It does not wait for nodes that have
// announced their departure.
func (w *witness) awaitReturn() (alive bool) {
	ctx, cancel := context.WithTimeout(w.tasks.ctx, join.ClusterGoneTimeout*time.Millisecond)
	defer cancel()
	_ = w.store.Await(ctx, func() (left bool) { // After a timeout, alive is false.
		alive, left = w.dataNodeStatus()
		return alive || left
	})
	return alive
}

// dataNodeStatus reports whether any data node is alive or can return with its data. If alive is false, left reports
// whether all data nodes announced their departure.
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
