package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// ErrNoMemberRemains means that all other data nodes are stopping or have stopped.
var ErrNoMemberRemains = errors.New("no other data node remains")

// BeginGracefulRestart records in the catalog that this node is about to stop and will soon return with the same disk.
// It returns once the catalog can operate without this node, meaning that another node is the leader and the other
// voters form a majority. CancelLeave reverses it.
func (c *Cluster) BeginGracefulRestart(ctx context.Context) error {
	return c.beginRestart(ctx, c.opts.Disk != nil, func(m *catalog.Member, at int64) *catalog.Entry {
		return catalog.NewGracefulRestart(m, false, at)
	})
}

// BeginBadDiskRestart is like BeginGracefulRestart, but the cluster will not wait for this node to return. It returns
// catalog.CannotSpare if the cluster needs this node.
func (c *Cluster) BeginBadDiskRestart(ctx context.Context) error {
	return c.beginRestart(ctx, false, catalog.NewBadDiskRestart)
}

// FailOverTo fails this node over to the given replicas, because its disk has failed. It returns catalog.CannotSpare if
// the cluster needs this node.
func (c *Cluster) FailOverTo(ctx context.Context, replicas []topology.MemberNumber) error {
	var e *catalog.Entry
	c.store.read(func(s *catalog.State) {
		var candidates []*catalog.Member
		for _, n := range replicas {
			if m := s.ByNumber(n); m != nil {
				candidates = append(candidates, m)
			}
		}
		if m := s.ByID(c.self.id.ID); m != nil && candidates != nil && m.Incarnation == c.self.incarnation {
			e = catalog.NewBadDiskFailover(m, candidates, c.opts.Clock.UnixMilli())
		}
	})
	if e == nil || !c.raft.othersFormQuorum() {
		return catalog.CannotSpare
	}
	_, err := c.Propose(ctx, e)
	return err
}

func (c *Cluster) beginRestart(
	parent context.Context, needsDisk bool, newEntry func(*catalog.Member, int64) *catalog.Entry,
) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	c.tasks.start(func() {
		if c.await(ctx, func() bool { return c.IsLastMember(needsDisk) }) == nil {
			cancel(ErrNoMemberRemains)
		}
	})
	m, ok := c.store.selfMember()
	if !ok || m.Incarnation != c.self.incarnation {
		return errIncarnationEnded
	}
	r, err := c.Propose(ctx, newEntry(&m, c.opts.Clock.UnixMilli()))
	if err != nil {
		return err
	}
	// Also wait for the entry to be applied locally, so that the handoff includes shards that failed over to this node
	// before the entry.
	return c.await(ctx, func() bool { return !c.raft.neededForQuorum() && c.store.epoch() >= r.Epoch })
}

// IsLastMember reports whether no other live member accepts shards. If needsDisk is set, it counts only the members
// that have a disk; see placement.MayHandOff.
func (c *Cluster) IsLastMember(needsDisk bool) bool {
	return !slices.ContainsFunc(c.store.topology().Members, func(m topology.Member) bool {
		return m.ID != c.self.id.ID && m.AcceptsShards() && c.net.nodes.alive(m.ID) && (m.DiskID != 0 || !needsDisk)
	})
}

// AnnounceShutdown announces through gossip that this node is stopping. The node remains a member.
func (c *Cluster) AnnounceShutdown() error { return c.net.gossip.Leave() }
