package cluster

import (
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
)

// A witness has a vote and no data. With two other nodes either of these may die: the witness and the one that is left are most
// of the voters. When both have ended for good there is nothing that its catalog could tell anybody.

// attend runs at a witness until it stops. Once all nodes that had shards have ended, and none has its data on a disk, it makes
// the witness forget the cluster, and calls over. Else the next nodes would wait for the last ones, in place of founding a cluster
// with what those have saved.
func (c *Cluster) witnessLoop(stop func()) {
	var since time.Time // when nobody was there any more
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-time.After(pollInterval):
		}
		switch alive, left := c.dataNodeStatus(); {
		case alive:
			since = time.Time{}
		case since.IsZero() && !left:
			since = time.Now()
		case left || time.Since(since) > clusterGoneTimeout:
			c.opts.Logger.Warn("all nodes with shards have ended, and none of them has a disk: this witness waits for a new cluster")
			c.nodeDir.dropLogOnClose.Store(true)
			stop()
			return
		}
	}
}

// keepers tells whether a member that keeps keys is up, or will be back with them; if not, whether all have said that they end.
func (c *Cluster) dataNodeStatus() (alive, left bool) {
	left = true
	for _, m := range c.store.topology().Members {
		node, known := c.nodes.lookup(m.ID)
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

// Witnessed tells whether there is a witness.
func HasWitness(d *topology.Topology) bool {
	for i := range d.Members {
		if d.Members[i].Witness {
			return true
		}
	}
	return false
}
