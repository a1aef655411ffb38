package cluster

import (
	"context"
	"fmt"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// Resume lets the node with the given name join with the data that it has, although it is waiting for a replica that
// may have more. Writes that exist only on that replica are lost. The leader keeps this decision only in memory, so the
// call must be repeated if the leader changes before the node has joined.
func (c *Cluster) Resume(ctx context.Context, name string) error {
	if c.raft.status().IsLeader {
		return c.reports.resume(name)
	}
	addr := c.raft.leaderAddr()
	if addr == "" {
		return fmt.Errorf("this node knows of no catalog leader: run `troupe cluster resume %s %s`", name,
			c.net.otherMemberFlags())
	}
	_, err := c.net.transport.Request(ctx, addr, kindResume, []byte(name))
	return err
}

// handleResume receives a request from Cluster.Resume.
func (rs *reports) handleResume(_ context.Context, _ transport.From, name []byte) ([]byte, error) {
	if !rs.raft.status().IsLeader {
		return nil, catalog.ErrNoLeader
	}
	return nil, rs.resume(string(name))
}

// resume implements Cluster.Resume on the leader.
func (rs *reports) resume(name string) error {
	var ended *catalog.JoinWait
	rs.store.read(func(s *catalog.State) {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		ended = rs.waiting.Resume(s, name, rs.opts.leaseNow())
	})
	if ended == nil {
		return fmt.Errorf("node %s is not waiting for a replica, so there is nothing to resume", name)
	}
	rs.opts.Logger.Warn("node resumes without its replicas at operator request", "node", name, "replicas", ended.For,
		"shards", ended.Shards)
	return nil
}
