package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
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
	errAlreadyRecovered   = errors.New("the cluster has already been recovered on another node")
	errNoCatalog          = errors.New("this node has no copy of the catalog: run the command against a node that does")
	errNoDataNode         = errors.New("no running node can take over the shards, because each is a witness, is " +
		"leaving or has been failed over: start a data node that has its --dir, or else restore a backup into a " +
		"new cluster")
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
	// Refusal says why the running nodes are not enough for a recovery. It is usually empty.
	Refusal string
	// Electing is true if a quorum of the voters is reachable, so that no recovery is needed.
	Electing bool
	// WithoutCatalog names the running nodes that have lost their catalog log, and therefore cannot vote.
	WithoutCatalog []string
	// Newest is the running node with the newest catalog, or nil if that is the local node. Its view of what is missing
	// supersedes this one.
	Newest *membership.Member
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

// missing returns the nodes and data that a recovery would abandon, according to the local catalog.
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

// assess is like missing, but also asks the other survivors for their catalogs to find out whether and where a recovery
// should run.
func (rc *recoverer) assess(ctx context.Context) Missing {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	m, logs := rc.missing(), rc.surveyLogs(ctx)
	switch err := rc.checkQuorumLost(logs.withoutCatalog); {
	case rc.data.isOrphan():
		m.Newest = logs.newest
	case errors.Is(err, errElecting):
		m.Electing = logs.err == nil
	case err == nil:
		m.Newest, m.WithoutCatalog = logs.newest, logs.withoutCatalog
		if m.Newest == nil {
			if err := rc.rehearse(); err != nil {
				m.Refusal = err.Error()
			}
		}
	}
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
	surveyCtx, cancel := context.WithTimeout(ctx, recoveryRequestTimeout)
	defer cancel()
	logs := rc.surveyLogs(surveyCtx)
	if rc.data.isOrphan() {
		if n := logs.newest; n != nil {
			return fmt.Errorf("this node has lost its catalog, so a recovery here would discard the other nodes' "+
				"data: run the command against %s, which has the catalog (--host %s --port %d)",
				n.Name, n.Addr, n.ClientPort)
		}
		if logs.err != nil {
			return logs.err
		}
		return rc.rebuildCatalog()
	}
	if err := cmp.Or(rc.checkQuorumLost(logs.withoutCatalog), logs.err); err != nil {
		return err
	}
	if logs.newest != nil {
		clusterID := []byte(rc.net.clusterID())
		_, err := rc.net.transport.Request(ctx, controlAddr(logs.newest), kindForwardRecover, clusterID)
		return err
	}
	return rc.forceNewCluster()
}

// checkQuorumLost returns nil if the cluster has lost quorum. Otherwise it returns an error that explains why a
// recovery is not possible. withoutCatalog names the members that are running but cannot vote.
func (rc *recoverer) checkQuorumLost(withoutCatalog []string) error {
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
			if m := s.ByRaftID(id); m != nil && rc.net.isPresent(m) && !slices.Contains(withoutCatalog, m.Name) {
				present++
			}
		}
	})
	if present > len(st.Conf.Voters)/2 {
		return errElecting
	}
	return nil
}

// handleRecover runs a recovery on behalf of another survivor, which found this node's log to be the longest.
func (rc *recoverer) handleRecover(ctx context.Context, _ transport.From, clusterID []byte) ([]byte, error) {
	if string(clusterID) != rc.net.clusterID() {
		return nil, errAlreadyRecovered
	}
	return nil, rc.run(ctx)
}

// recovered returns the state that a recovery would turn the given snapshot into.
func (rc *recoverer) recovered(snapshot []byte) (*catalog.State, error) {
	if rc.data.isLoading() {
		return nil, errLoading
	}
	next, restart := catalog.New(), catalog.RestartInfo{}
	if err := next.Restore(snapshot); err != nil {
		return nil, err
	}
	if rc.opts.Disk != nil && rc.self.serving.Load() == nil {
		restart = rc.opts.Disk.RestartInfo()
	}
	next = next.AfterRestart(rc.self.id.ID, restart)
	at := rc.opts.Clock.UnixMilli()
	var err error
	rc.reports.withLoads(func(loads *catalog.Loads) { err = next.Recover(newID(), rc.net.isPresent, loads, at) })
	switch {
	case errors.Is(err, catalog.NoEligibleMember):
		return nil, errNoDataNode
	case err != nil:
		return nil, fmt.Errorf("the recovered catalog would be invalid: %w", err)
	}
	return next, nil
}

// rehearse returns the error with which a recovery of the current state would fail. It changes nothing.
func (rc *recoverer) rehearse() error {
	_, err := rc.recovered(rc.store.Snapshot())
	return err
}

// forceNewCluster makes this node the only voter of a new Raft group that continues from its catalog state.
func (rc *recoverer) forceNewCluster() error {
	if err := rc.rehearse(); err != nil { // ForceNewGroup stops Raft even if it fails.
		return err
	}
	missing := rc.missing()
	r, err := rc.raft.runner().ForceNewGroup(func() (applied uint64, err error) {
		next, err := rc.recovered(rc.store.Snapshot()) // The state now includes the uncommitted entries.
		if err != nil {
			return 0, err
		}
		return rc.install(next), nil
	})
	if err != nil {
		return fmt.Errorf("cannot recover the catalog on this node (%w): restart the node", err)
	}
	rc.raft.replace(r)
	rc.opts.Logger.Warn("cluster recovered without the missing nodes at operator request", "nodes", missing.Nodes,
		"emptied_shards", missing.Shards)
	return nil
}

// install replaces the catalog state, and returns its last applied index. Raft must be stopped.
func (rc *recoverer) install(next *catalog.State) (applied uint64) {
	rc.store.mutate(func(s *catalog.State) { *s, applied = *next, next.Applied() })
	return applied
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
	b, err := rc.net.transport.Request(ctx, controlAddr(node), kindCheckMembership, nil)
	if err != nil {
		return err
	}
	var m troupev1.MembershipResponse
	v := validator{troupev1.Decode(b, &m)}
	id := v.text(m.ClusterId, len(node.ID))
	switch {
	case v.err != nil:
		return v.err
	case !m.IsMember:
		return errors.New("the cluster was recovered without this node and has abandoned its data: restart the node " +
			"to rejoin empty")
	}
	rc.raft.runner().Stop()
	if err := rc.self.dir.log.Clear(); err != nil {
		return fmt.Errorf("reset catalog log: %w", err)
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
		isMember := m != nil && m.Incarnation == from.Incarnation
		b = troupev1.Encode(&troupev1.MembershipResponse{IsMember: isMember, ClusterId: []byte(id)})
	})
	return b, nil
}

// rebuildCatalog creates a new catalog for a node that has shard data but no catalog log (see localData.isOrphan). The
// node becomes the only member, with the data on its disk and its startup settings.
func (rc *recoverer) rebuildCatalog() error {
	if rc.raft.runner() == nil {
		return errNoCatalog
	}
	if rc.self.dir.logSetAside.Load() {
		return errors.New(rc.self.dir.damagedLogAdvice())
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
	catalog.AddConfigured(bootstrap, rc.opts.Configured)
	next, err := catalog.Rebuild(bootstrap, rc.self.id.Cluster, rc.self.id.Recoveries, stored)
	if err != nil {
		return fmt.Errorf("cannot rebuild the catalog: %w", err)
	}
	r, err := rc.raft.runner().ForceNewGroup(func() (uint64, error) { return rc.install(next), nil })
	if err != nil {
		return fmt.Errorf("cannot rebuild the catalog (%w): restart this node", err)
	}
	rc.raft.replace(r)
	rc.opts.Logger.Warn("catalog rebuilt from this node's data at operator request", "shards", len(stored),
		"total_shards", rc.self.id.Ranges.Shards())
	return nil
}
