package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// A cluster that has permanently lost a majority of its voters cannot agree on anything, not even on removing them. An
// operator can force it to continue with the surviving nodes. The survivor with the longest log starts a new
// single-voter Raft group under a new cluster ID, so messages from the lost nodes are ignored if they ever return. The
// other survivors learn of the recovery through gossip, check that they are members of the new cluster, and join it
// with their data.

var (
	errHasQuorum          = errors.New("the cluster has quorum, so there is nothing to recover: to remove a node that is permanently down, run `troupe cluster remove NODE`")
	errElecting           = errors.New("a quorum of voters is up again and is electing a catalog leader")
	errRecoveryInProgress = errors.New("a recovery is already in progress")
	errNoCatalog          = errors.New("this node has no copy of the catalog: run the command against a node that does")
)

// recoveryRequestTimeout limits requests to other survivors during a recovery.
const recoveryRequestTimeout = 3 * time.Second

// Missing describes the nodes that are not up, and the data that would be lost with them.
type Missing struct {
	Nodes  []string
	Shards int
	Keys   int64 // Unknown if some shards have no reported count
}

// Missing returns what Recover would abandon.
func (c *Cluster) Missing() (m Missing) {
	c.store.read(func(s *catalog.State) {
		c.reports.Lock()
		defer c.reports.Unlock()
		known := false
		if m.Shards, m.Keys, known = s.Missing(c.isPresent, &c.reports.loads); !known {
			m.Keys = Unknown
		}
		for _, member := range s.Members() {
			if !c.isPresent(&member) {
				m.Nodes = append(m.Nodes, member.Name)
			}
		}
	})
	return m
}

// isPresent reports whether a member is alive and still has its data. A member that has restarted has its data only if
// it uses a disk.
func (c *Cluster) isPresent(m *catalog.Member) bool {
	node, ok := c.nodes.lookup(m.ID)
	return m.ID == c.id.ID || ok && node.Status == membership.Alive && (node.Incarnation == m.Incarnation || m.DiskID != 0)
}

// Recover forces the cluster to continue without the nodes that are not up. Any data that exists only on those nodes is
// lost.
func (c *Cluster) Recover(ctx context.Context) error {
	if !c.recovering.TryLock() {
		return errRecoveryInProgress
	}
	defer c.recovering.Unlock()
	if c.isOrphan() {
		return c.rebuildCatalog()
	}
	if err := c.checkQuorumLost(); err != nil {
		return err
	}
	longest, err := c.longestLog(ctx)
	if err != nil {
		return err
	}
	if longest != "" {
		_, err := c.transport.Request(ctx, longest, kindRecover, nil)
		return err
	}
	return c.forceNewCluster()
}

// checkQuorumLost returns nil if the cluster has lost quorum, and otherwise an error that explains why it cannot be
// recovered.
func (c *Cluster) checkQuorumLost() error {
	if c.raft() == nil || c.Topology() == nil {
		return errNoCatalog
	}
	if c.hasLease() { // Check the lease rather than the leader, because a learner may still report its last leader.
		return errHasQuorum
	}
	st := c.raft().Status()
	present := 0
	c.store.read(func(s *catalog.State) {
		for _, id := range st.Conf.Voters {
			if m := s.ByRaftID(id); m != nil && c.isPresent(m) {
				present++
			}
		}
	})
	if present > len(st.Conf.Voters)/2 {
		return errElecting
	}
	return nil
}

// longestLog queries the other survivors, and returns the address of the one with the most up-to-date Raft log, or ""
// if that is this node. If any survivor has an entry that the lost quorum committed, it is in that log.
func (c *Cluster) longestLog(ctx context.Context) (addr string, err error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryRequestTimeout)
	defer cancel()
	var others []catalog.Member
	c.store.read(func(s *catalog.State) {
		for _, m := range s.Members() {
			if m.ID != c.id.ID && c.isPresent(&m) {
				others = append(others, m)
			}
		}
	})
	best := c.raft().Status()
	for i := range others {
		to := c.actorAddr(&others[i].Member)
		b, err := c.transport.Request(ctx, to, kindLogPosition, nil)
		if err != nil {
			return "", fmt.Errorf("node %s is up but did not report its log position (%w): try again, or stop that node to recover without it",
				others[i].Name, err)
		}
		d := decoder{b: b}
		term, last := d.uint(), d.uint()
		if d.bad {
			return "", errMalformed
		}
		if term > best.LastTerm || term == best.LastTerm && last > best.Last {
			best.LastTerm, best.Last, addr = term, last, to
		}
	}
	return addr, nil
}

// handleLogPosition responds to a query from longestLog.
func (c *Cluster) handleLogPosition(context.Context, transport.From, []byte) ([]byte, error) {
	r := c.raft()
	if r == nil {
		return nil, errNoLeader
	}
	st := r.Status()
	return binary.AppendUvarint(binary.AppendUvarint(nil, st.LastTerm), st.Last), nil
}

// handleRecover runs a recovery on behalf of another survivor, which found this node's log to be the longest.
func (c *Cluster) handleRecover(ctx context.Context, _ transport.From, _ []byte) ([]byte, error) {
	return nil, c.Recover(ctx)
}

// forceNewCluster makes this node the only voter of a new Raft group that continues from its catalog state.
func (c *Cluster) forceNewCluster() error {
	missing, restart := c.Missing(), catalog.RestartInfo{}
	if c.opts.Disk != nil && c.hooks.Load() == nil {
		restart = c.opts.Disk.RestartInfo()
	}
	r, err := c.raft().ForceNewGroup(func() (applied uint64, err error) {
		c.store.mutate(func(s *catalog.State) {
			c.reports.Lock()
			defer c.reports.Unlock()
			next := s.AfterRestart(c.id.ID, restart)
			if err = next.Recover(newID(), c.isPresent, &c.reports.loads, time.Now().UnixMilli()); err == nil {
				*s = *next
			}
			applied = s.Applied()
		})
		return applied, err
	})
	if err != nil {
		return fmt.Errorf("cannot recover the catalog on this node (%w): restart the node", err)
	}
	c.store.setStatus(r.Status())
	c.raftRunner.Store(r)
	c.opts.Logger.Warn("cluster recovered without the missing nodes at operator request", "nodes", missing.Nodes,
		"emptied_shards", missing.Shards)
	return nil
}

// recoveredClusterNode returns a live node of a newer cluster that was recovered from this node's, or nil if there is
// none.
func (c *Cluster) recoveredClusterNode() (found *membership.Member) {
	origin, recoveries := "", 0
	c.store.read(func(s *catalog.State) { origin, recoveries = s.Origin() })
	if origin == "" {
		return nil
	}
	for _, m := range c.membership.Members() {
		if m.Status == membership.Alive && m.ClusterID == origin && m.Recovery.Count > recoveries {
			found, recoveries = &m, m.Recovery.Count
		}
	}
	return found
}

// joinRecoveredCluster asks a node of the recovered cluster whether this incarnation is a member, and if so switches to
// that cluster. The node's shards are unaffected.
func (c *Cluster) joinRecoveredCluster(ctx context.Context, to *membership.Member) error {
	if !c.recovering.TryLock() {
		return nil
	}
	defer c.recovering.Unlock()
	ctx, cancel := context.WithTimeout(ctx, recoveryRequestTimeout)
	defer cancel()
	b, err := c.transport.Request(ctx, net.JoinHostPort(to.Addr, strconv.Itoa(to.ActorPort)), kindCheckMembership, nil)
	if err != nil {
		return err
	}
	d := decoder{b: b}
	belongs, id := d.below(2), d.text(len(to.ID))
	switch {
	case d.bad:
		return errMalformed
	case belongs == 0:
		return errors.New("the cluster was recovered without this node and has abandoned its data: restart the node to rejoin empty")
	}
	c.raft().Stop()
	for _, group := range c.nodeDir.log.Groups() {
		if err := c.nodeDir.log.Drop(group); err != nil {
			return fmt.Errorf("reset catalog log: %w", err)
		}
	}
	c.store.switchCluster(id)
	if err := c.startRaft(false); err != nil {
		return err
	}
	c.opts.Logger.Info("joined the recovered cluster")
	return nil
}

// handleCheckMembership responds to a query from joinRecoveredCluster.
func (c *Cluster) handleCheckMembership(_ context.Context, from transport.From, _ []byte) (b []byte, err error) {
	c.store.read(func(s *catalog.State) {
		m := s.ByID(from.ID)
		id, _ := s.Cluster()
		yes := 0
		if m != nil && m.Incarnation == from.Incarnation {
			yes = 1
		}
		b = append(binary.AppendUvarint([]byte{byte(yes)}, uint64(len(id))), id...)
	})
	return b, nil
}
