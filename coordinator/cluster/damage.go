package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
)

// A node's shard data and its catalog log are judged separately. A node whose data is unreadable keeps its vote, and
// one whose log is unreadable keeps its data. Nothing is given up until a quorum has shown that it is not needed.

// salvageWhenSpared waits until replicas have taken over the shards of a node with unreadable data, and then salvages
// that data, which can serve as a stale copy. It fails without changing any file if a shard has no replica, because an
// operator may be able to restore what is missing.
func (j *joiner) salvageWhenSpared(ctx context.Context) error {
	if j.unreadable == nil {
		return nil
	}
	j.opts.Logger.Warn("data directory is damaged; checking whether replicas can take over", "error", j.unreadable)
	for {
		changed := j.store.nextChange()
		current := j.raft.confirmQuorum(ctx) == nil
		topo := j.store.topology()
		onlyHere := func(a topology.Assignment) bool { return a.Primary == topo.Self && a.Replicas().Len() == 0 }
		switch {
		case slices.ContainsFunc(topo.Assignments, onlyHere), j.net.recoveredClusterNode() != nil:
			return j.unreadable
		case current && topo.ShardCount(topo.Self) == 0:
			j.unreadable = nil
			return j.withProgress(j.opts.Disk.Salvage)
		}
		j.tellLeader(kindUnreadable, nil, j.proposer.reports.handleUnreadable)
		j.progress("the data in --dir is damaged: waiting for replicas to take over this node's shards. Start the " +
			"other nodes. If that is not possible, stop this node and follow the advice in its log")
		if err := j.wait(ctx, changed, j.opts.leaseNow()+progressInterval.Milliseconds()); err != nil {
			return err
		}
	}
}

// handleUnreadable records that the replicas of the sender need not wait for its return.
func (rs *reports) handleUnreadable(from transport.From, _ []byte) {
	rs.store.read(func(s *catalog.State) {
		if m := s.ByID(from.ID); m != nil {
			rs.withLoads(func(loads *catalog.Loads) { loads.ReportUnreadable(m) })
		}
	})
}

// openLog opens the catalog log. If that is corrupt and other nodes may have the catalog, it sets the log aside and
// opens an empty one, for which the node gets a new Raft ID.
func (nd *nodeDir) openLog(opts *Options) (err error) {
	nd.log, err = wal.Open(nd.lock)
	if id, _ := nd.readIdentity(); errors.Is(err, wal.ErrCorrupt) && id.Cluster != "" && !opts.Isolated {
		opts.Logger.Warn("catalog log is damaged: rejoining with an empty log", "error", err)
		if err = wal.SetAside(nd.lock); err == nil {
			nd.log, err = wal.Open(nd.lock)
		}
	}
	if err != nil {
		return err
	}
	names, err := nd.lock.List()
	nd.logSetAside.Store(slices.Contains(names, wal.SetAsideName))
	return err
}

// damagedLogAdvice explains the wait of a node that has set its log aside. Such a node refuses to build a new catalog
// until an operator has removed that log, because it has lost the users, and any client could ask it to.
func (nd *nodeDir) damagedLogAdvice() string {
	return fmt.Sprintf("the catalog log is damaged: waiting for a quorum of the other nodes. Only if no other node "+
		"has the catalog, move %s away and restart this node", filepath.Join(nd.dir, catalogDir, wal.SetAsideName))
}

// removeDamagedLog removes the log that openLog has set aside, if any. The cluster must have admitted the node.
func (nd *nodeDir) removeDamagedLog() error {
	if !nd.logSetAside.Swap(false) {
		return nil
	}
	if err := nd.lock.Remove(wal.SetAsideName); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// retrySave implements runner.Config.RetrySave. A data node that serves must not exit, because its memory may have the
// only current copy of its shards. It gives them up instead if the cluster can spare it; see Cluster.LogFailing.
func (g *raftGroup) retrySave(err error) bool {
	r := g.runner()
	if r == nil || g.self.serving.Load() == nil || g.opts.Disk == nil {
		return false
	}
	if !r.DiskFailing() {
		g.opts.Logger.Error("cannot write the catalog log; this node acknowledges no catalog changes until it can",
			"error", err)
	}
	_ = g.self.dir.recreate() // If this fails, so does the next attempt.
	return true
}

// LogFailing reports whether this node cannot write its catalog log.
func (c *Cluster) LogFailing() bool {
	r := c.raft.runner()
	return r != nil && r.DiskFailing()
}

// RestoreFiles writes the node's identity and catalog log again from memory, because they may have been deleted
// together with its data. The node must have a directory.
func (c *Cluster) RestoreFiles() error {
	if err := c.self.dir.recreate(); err != nil {
		return err
	}
	return c.self.dir.log.Rewrite()
}

// recreate restores the catalog's directory and the identity file if they have been deleted.
func (nd *nodeDir) recreate() error {
	nd.mu.Lock()
	defer nd.mu.Unlock()
	if err := nd.lock.Relock(); err != nil {
		return err
	}
	switch id, err := nd.readIdentity(); {
	case err == nil && id.ID != "" && id.ID != nd.saved.ID:
		return fmt.Errorf("--dir %s now belongs to another node", nd.dir)
	case err == nil && id.RaftID == nd.saved.RaftID:
		return nil
	}
	return nd.writeSavedIdentity()
}
