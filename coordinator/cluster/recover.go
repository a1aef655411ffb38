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
// operator can force the cluster to continue with the surviving nodes. The survivor with the longest Raft log starts a
// new single-voter Raft group under a new cluster ID, so messages from the lost nodes are ignored if they ever return.
// The other survivors learn of the recovery through gossip, check that they are members of the new cluster, and join it
// with their data.

var (
	errHasQuorum = errors.New("the cluster has quorum, so there is nothing to recover: to remove a node " +
		"that is permanently down, run `troupe cluster remove NODE`")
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
	// Rejection describes a failing handshake with a running node, which rules out a recovery. It is usually empty.
	Rejection string
}

// recoverer forces a cluster that has lost quorum to continue. If another node performed the recovery, recoverer moves
// this node to the recovered cluster.
type recoverer struct {
	opts    *Options
	self    *localNode
	store   *store
	net     *nodeNetwork
	raft    *raftGroup
	lease   *leaseHolder
	reports *reports
	data    *localData
}

// missing returns the nodes and data that a recovery would abandon.
func (rc *recoverer) missing() (m Missing) {
	m.Rejection = rc.net.rejections.advice()
	rc.store.read(func(s *catalog.State) {
		rc.reports.withLoads(func(loads *catalog.Loads) {
			known := false
			if m.Shards, m.Keys, known = s.Missing(rc.net.isPresent, loads); !known {
				m.Keys = Unknown
			}
		})
		for _, member := range s.Members() {
			if !rc.net.isPresent(&member) {
				m.Nodes = append(m.Nodes, member.Name)
			}
		}
	})
	return m
}

// run implements Cluster.Recover.
func (rc *recoverer) run(ctx context.Context) error {
	if !rc.raft.replacing.TryLock() {
		return errRecoveryInProgress
	}
	defer rc.raft.replacing.Unlock()
	if advice := rc.net.rejections.advice(); advice != "" && !rc.lease.valid() {
		return errors.New("a recovery could cause a split brain: " + advice)
	}
	if rc.data.isOrphan() {
		return rc.rebuildCatalog()
	}
	if err := rc.checkQuorumLost(); err != nil {
		return err
	}
	longestLogAddr, err := rc.longestLog(ctx)
	if err != nil {
		return err
	}
	if longestLogAddr != "" {
		_, err := rc.net.transport.Request(ctx, longestLogAddr, kindRecover, nil)
		return err
	}
	return rc.forceNewCluster()
}

// checkQuorumLost returns nil if the cluster has lost quorum. Otherwise it returns an error that explains why a
// recovery is not possible.
func (rc *recoverer) checkQuorumLost() error {
	if rc.raft.runner() == nil || rc.store.topology() == nil {
		return errNoCatalog
	}
	if rc.lease.valid() { // Check the lease rather than the leader, because a learner may still report its last leader.
		return errHasQuorum
	}
	st := rc.raft.status()
	present := 0
	rc.store.read(func(s *catalog.State) {
		for _, id := range st.Conf.Voters {
			if m := s.ByRaftID(id); m != nil && rc.net.isPresent(m) {
				present++
			}
		}
	})
	if present > len(st.Conf.Voters)/2 {
		return errElecting
	}
	return nil
}

// longestLog finds the survivor with the most up-to-date Raft log. It returns that node's address, or "" if it is the
// local node. That log contains every committed entry that any survivor has.
func (rc *recoverer) longestLog(ctx context.Context) (addr string, err error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryRequestTimeout)
	defer cancel()
	var others []catalog.Member
	rc.store.read(func(s *catalog.State) {
		for _, m := range s.Members() {
			if m.ID != rc.self.id.ID && rc.net.isPresent(&m) {
				others = append(others, m)
			}
		}
	})
	best := rc.raft.status()
	for i := range others {
		peerAddr := rc.net.actorAddr(&others[i].Member)
		b, err := rc.net.transport.Request(ctx, peerAddr, kindLogPosition, nil)
		if err != nil {
			return "", fmt.Errorf("node %s is up but did not report its log position (%w): try again, or stop that "+
				"node to recover without it",
				others[i].Name, err)
		}
		d := decoder{b: b}
		term, last := d.uint(), d.uint()
		if d.bad {
			return "", errMalformed
		}
		if term > best.LastTerm || term == best.LastTerm && last > best.Last {
			best.LastTerm, best.Last, addr = term, last, peerAddr
		}
	}
	return addr, nil
}

// handleLogPosition responds to a query from longestLog.
func (rc *recoverer) handleLogPosition(context.Context, transport.From, []byte) ([]byte, error) {
	r := rc.raft.runner()
	if r == nil {
		return nil, errNoLeader
	}
	st := r.Status()
	return binary.AppendUvarint(binary.AppendUvarint(nil, st.LastTerm), st.Last), nil
}

// handleRecover runs a recovery on behalf of another survivor, which found this node's log to be the longest.
func (rc *recoverer) handleRecover(ctx context.Context, _ transport.From, _ []byte) ([]byte, error) {
	return nil, rc.run(ctx)
}

// forceNewCluster makes this node the only voter of a new Raft group that continues from its catalog state.
func (rc *recoverer) forceNewCluster() error {
	missing, restart := rc.missing(), catalog.RestartInfo{}
	if rc.opts.Disk != nil && rc.self.hooks.Load() == nil {
		restart = rc.opts.Disk.RestartInfo()
	}
	r, err := rc.raft.runner().ForceNewGroup(func() (applied uint64, err error) {
		rc.store.mutate(func(s *catalog.State) {
			next := s.AfterRestart(rc.self.id.ID, restart)
			rc.reports.withLoads(func(loads *catalog.Loads) {
				err = next.Recover(newID(), rc.net.isPresent, loads, rc.opts.Clock.UnixMilli())
			})
			if err == nil {
				*s = *next
			}
			applied = s.Applied()
		})
		return applied, err
	})
	if err != nil {
		return fmt.Errorf("cannot recover the catalog on this node (%w): restart the node", err)
	}
	rc.raft.replace(r)
	rc.opts.Logger.Warn("cluster recovered without the missing nodes at operator request", "nodes", missing.Nodes,
		"emptied_shards", missing.Shards)
	return nil
}

// joinRecoveredCluster asks a node of the recovered cluster whether this incarnation is a member, and if so switches to
// that cluster. The node's shards are unaffected.
func (rc *recoverer) joinRecoveredCluster(ctx context.Context, node *membership.Member) error {
	if !rc.raft.replacing.TryLock() {
		return nil
	}
	defer rc.raft.replacing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, recoveryRequestTimeout)
	defer cancel()
	addr := net.JoinHostPort(node.Addr, strconv.Itoa(node.ActorPort))
	b, err := rc.net.transport.Request(ctx, addr, kindCheckMembership, nil)
	if err != nil {
		return err
	}
	d := decoder{b: b}
	isMember, id := d.intBelow(2), d.text(len(node.ID))
	switch {
	case d.bad:
		return errMalformed
	case isMember == 0:
		return errors.New("the cluster was recovered without this node and has abandoned its data: restart the node " +
			"to rejoin empty")
	}
	rc.raft.runner().Stop()
	for _, group := range rc.self.dir.log.Groups() {
		if err := rc.self.dir.log.Drop(group); err != nil {
			return fmt.Errorf("reset catalog log: %w", err)
		}
	}
	rc.store.switchCluster(id)
	if err := rc.raft.start(false); err != nil {
		return err
	}
	rc.opts.Logger.Info("joined the recovered cluster")
	return nil
}

// handleCheckMembership responds to a query from joinRecoveredCluster.
func (rc *recoverer) handleCheckMembership(_ context.Context, from transport.From, _ []byte) (b []byte, err error) {
	rc.store.read(func(s *catalog.State) {
		m := s.ByID(from.ID)
		id, _ := s.Cluster()
		isMember := 0
		if m != nil && m.Incarnation == from.Incarnation {
			isMember = 1
		}
		b = append(binary.AppendUvarint([]byte{byte(isMember)}, uint64(len(id))), id...)
	})
	return b, nil
}

// rebuildCatalog creates a new catalog for a node that has shard data but no catalog log (see localData.isOrphan). The
// node becomes the only member, with the data on its disk and its startup settings.
func (rc *recoverer) rebuildCatalog() error {
	if rc.raft.runner() == nil {
		return errNoCatalog
	}
	slots, err := rc.self.id.slots()
	if err != nil {
		return err
	}
	stored, err := rc.data.shardsInRanges(slots)
	if err != nil {
		return err
	}
	at := rc.opts.Clock.UnixMilli()
	bootstrap := catalog.NewBootstrap(newID(), rc.opts.Cluster, slots, rc.net.selfMember(), at,
		rc.opts.initialSettings()...)
	r, err := rc.raft.runner().ForceNewGroup(func() (applied uint64, err error) {
		rc.store.mutate(func(s *catalog.State) {
			var next *catalog.State
			if next, err = catalog.Rebuild(bootstrap, rc.self.id.Cluster, rc.self.id.Recoveries, stored); err == nil {
				*s, applied = *next, next.Applied()
			}
		})
		return applied, err
	})
	if err != nil {
		return fmt.Errorf("cannot rebuild the catalog (%w): restart this node", err)
	}
	rc.raft.replace(r)
	rc.opts.Logger.Warn("catalog rebuilt from this node's data at operator request", "shards", len(stored),
		"total_shards", rc.self.id.Ranges.Shards())
	return nil
}
