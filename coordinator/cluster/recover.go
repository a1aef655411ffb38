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

// A cluster that has lost most of its catalog's voters for good can agree on nothing any more, not even to
// forget them. An operator can make it go on with the nodes that are left. The one with the longest log founds
// a new group of the catalog, alone, for a cluster with a new identity. So messages of the lost nodes do not
// count if they come back after all. The other survivors learn of it by gossip, ask whether they belong to it,
// and join it with their data.

var (
	errHasQuorum = errors.New("most of the nodes that vote are up, so there is nothing to recover: " +
		"a node that is down for good is removed with `troupe cluster remove NODE`")
	errElecting           = errors.New("enough nodes are here again: the catalog is electing its leader")
	errRecoveryInProgress = errors.New("the cluster is being recovered already")
	errNoCatalog          = errors.New("this node does not know the cluster's catalog: ask one that does")
)

// surveyFor bounds how long another survivor may take to tell the length of its log.
const recoveryRequestTimeout = 3 * time.Second

// Missing is what is lost with the nodes that are not up.
type Missing struct {
	Nodes  []string
	Shards int
	Keys   int64 // Unknown: not reported for all shards
}

// Missing returns what Recover would give up.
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

// here tells whether a member that the catalog knows is up with its data. Another process than the catalog knows has
// that only if it was on a disk.
func (c *Cluster) isPresent(m *catalog.Member) bool {
	node, ok := c.nodes.lookup(m.ID)
	return m.ID == c.id.ID || ok && node.Status == membership.Alive && (node.Incarnation == m.Incarnation || m.DiskID != 0)
}

// Recover makes the cluster go on without the nodes that are not up. Their data is given up.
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

// lostQuorum returns why there is nothing to recover, nil if there is.
func (c *Cluster) checkQuorumLost() error {
	if c.raft() == nil || c.Topology() == nil {
		return errNoCatalog
	}
	if c.hasLease() { // a node that does not vote may still name its last leader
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

// longestLog asks the other survivors. It returns the address of one with a longer log than this node's, "" if
// there is none. What the lost quorum has committed is in the longest log, if any survivor has it.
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
			return "", fmt.Errorf("node %s is there and does not say what it knows (%w): try again, or stop it if it is to be given up",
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

// surveyed answers longestLog.
func (c *Cluster) handleLogPosition(context.Context, transport.From, []byte) ([]byte, error) {
	r := c.raft()
	if r == nil {
		return nil, errNoLeader
	}
	st := r.Status()
	return binary.AppendUvarint(binary.AppendUvarint(nil, st.LastTerm), st.Last), nil
}

// recovered answers another survivor that was told to recover, and has found this log to be the longest.
func (c *Cluster) handleRecover(ctx context.Context, _ transport.From, _ []byte) ([]byte, error) {
	return nil, c.Recover(ctx)
}

// refound makes this node the first voter of a new group, which goes on from this node's catalog.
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
		return fmt.Errorf("the catalog does not go on at this node (%w): stop it and start it again", err)
	}
	c.store.setStatus(r.Status())
	c.raftRunner.Store(r)
	c.opts.Logger.Warn("the cluster goes on without the nodes that are missing, as it was told to", "nodes", missing.Nodes,
		"shards that begin empty", missing.Shards)
	return nil
}

// successor returns a member of the cluster that has succeeded this node's by a recovery, nil if there is none.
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

// follow asks a member of the recovered cluster whether this process belongs to it, and if so makes this node a
// member of that. Its shards stay as they are.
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
		return errors.New("the cluster was recovered without this node, whose data was given up: stop it, and start it again to join with none")
	}
	c.raft().Stop()
	for _, group := range c.nodeDir.log.Groups() {
		if err := c.nodeDir.log.Drop(group); err != nil {
			return fmt.Errorf("begin the catalog's log anew: %w", err)
		}
	}
	c.store.switchCluster(id)
	if err := c.startRaft(false); err != nil {
		return err
	}
	c.opts.Logger.Info("this node follows the cluster that was recovered")
	return nil
}

// belongs answers follow.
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
