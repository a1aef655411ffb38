package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// leaveTimeout is how long a leaving node waits for a catalog leader, or for down members to return and accept its
// shards. The timeout is generous because an election takes a second and a slow machine can appear to be down.
const leaveTimeout = 10 * time.Second

// leaveTimeoutWithDisk replaces leaveTimeout for a node that persists its data, which loses nothing by giving up early.
const leaveTimeoutWithDisk = 5 * time.Second

// stuckLeaveTimeout is how long a leave may make no progress, although the catalog works and moves may be running. It
// does not apply to a node that has shards but no disk, because that node would lose data by giving up.
const stuckLeaveTimeout = 30 * time.Second

var errLeaveStuck = errors.New("the handoff has stopped making progress")

// LeaveResult is what became of a node's shards in a Leave that did not fail.
type LeaveResult int

const (
	// Left means that the shards have moved to other members, and the node is no longer a member.
	Left LeaveResult = iota
	// ShardsRetained means that the node could not hand off all of its shards. It remains a member, and their data
	// stays on its disk.
	ShardsRetained
	// NoSuccessor means that no other member can accept the shards, and the node does not retain them on a disk. Their
	// data is lost when the node stops, unless the caller saves it.
	NoSuccessor
)

// Leave moves this node's shards to other members and then removes the node from the cluster. It gives up when the
// context is done. Unless savesData is set, it does not wait if all other members are leaving too. The result is valid
// only if the error is nil.
//
// savesData means that this node has no Disk but saves the data when the whole cluster shuts down. If all members then
// leave at once, the one with the lowest number stays and collects the shards of the others (see mustStay).
//
// drainClients is called when the node has no shards left, just before it is removed. It should wait for the node's
// transactions to finish.
//
// The node announces its departure through gossip, unless the leave is interrupted, fails, or ends in NoSuccessor with
// savesData set.
func (c *Cluster) Leave(parent context.Context, savesData bool, drainClients func()) (LeaveResult, error) {
	c.joiner.leaving.Store(true)
	if c.opts.Disk != nil && c.ShardCount() > 0 && c.IsLastMember(true) {
		// Once this node is marked as leaving, the catalog may drain it to a member without a disk.
		_ = c.announceDeparture() // If this fails, the other nodes detect the stop as they would a crash.
		return ShardsRetained, nil
	}
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	l := leaver{c, savesData && c.opts.Disk == nil, drainClients}
	c.tasks.start(func() { l.cancelIfStuck(ctx, cancel) })
	err := l.drain(ctx)
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, catalog.NoEligibleMember) {
		err = cause
	}
	switch {
	case err == nil:
		return Left, c.announceDeparture()
	case c.opts.Disk != nil && parent.Err() == nil:
		_ = c.announceDeparture() // As above.
		return ShardsRetained, nil
	case errors.Is(err, catalog.NoEligibleMember):
		if !savesData {
			_ = c.announceDeparture() // As above.
		}
		return NoSuccessor, nil
	}
	return 0, err
}

// announceDeparture tells the other nodes through gossip that this node is stopping, if any of them is up.
func (c *Cluster) announceDeparture() error {
	if alive, _ := c.net.aliveNodes(); len(alive) < 2 {
		return nil
	}
	return c.net.gossip.Leave()
}

// leaver holds the state of one call to Leave.
type leaver struct {
	c            *Cluster
	savesData    bool // this node saves the data if it is the last to stop
	drainClients func()
}

func (l leaver) drain(ctx context.Context) error {
	if err := l.markLeaving(ctx); err != nil {
		return err
	}
	for l.c.ShardCount() > 0 || l.c.raft.status().Conf.IsVoter(l.c.self.id.RaftID) {
		if l.savesData && l.mustStay() { // Cancel the drain, so that the others can move their shards here.
			if _, err := l.c.Propose(ctx, catalog.NewStay(l.c.self.id.ID, l.c.opts.Clock.UnixMilli())); err != nil {
				return err
			}
			return l.drain(ctx)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
	l.drainClients()
	// UnknownMember means that an earlier attempt of this proposal succeeded.
	_, err := l.c.Propose(ctx, catalog.NewLeft(l.c.self.id.ID))
	if errors.Is(err, catalog.UnknownMember) {
		return nil
	}
	return err
}

// markLeaving marks this node as leaving, waiting until another member can accept its shards.
func (l leaver) markLeaving(ctx context.Context) error {
	for {
		_, err := l.c.Propose(ctx, catalog.NewLeaving(l.c.self.id.ID, l.c.opts.Clock.UnixMilli()))
		if !errors.Is(err, catalog.NoEligibleMember) {
			return err
		}
		select { // Wait for another member to return.
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}

// mustStay reports whether this node must stay to collect the other members' shards. That is the case if no member
// accepts shards, and this node has the lowest number among the leaving members that still have shards.
func (l leaver) mustStay() bool {
	topo := l.c.store.topology()
	return !slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
		return m.AcceptsShards() ||
			m.State == topology.Leaving && m.Number < topo.Self && shardCount(topo, m.Number) > 0
	})
}

// cancelIfStuck cancels a Leave that cannot succeed.
func (l leaver) cancelIfStuck(ctx context.Context, cancel context.CancelCauseFunc) {
	start, timeout := time.Now(), leaveTimeout
	if l.c.opts.Disk != nil {
		timeout = leaveTimeoutWithDisk
	}
	leasedAt, movedAt, progress := start, start, leaveProgress{at: start}
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.c.tasks.ctx.Done():
			cancel(errStopped)
		case <-time.After(pollInterval):
		}
		if l.c.lease.valid() {
			leasedAt = time.Now()
		}
		moving := func(a topology.Assignment) bool { return a.MoveTarget != 0 }
		if slices.ContainsFunc(l.c.store.topology().Assignments, moving) || l.c.ShardCount() == 0 {
			movedAt = time.Now()
		}
		if node := l.c.self.serving.Load(); node != nil {
			progress.observe(l.c.store.topology().LayoutVersion(), node.MoveProgress(), time.Now())
		}
		switch {
		case l.c.opts.Disk != nil && time.Since(movedAt) > timeout: // The other members probably lack the memory.
			cancel(catalog.NoEligibleMember)
		case l.noMemberRemains(time.Since(start) < timeout):
			cancel(catalog.NoEligibleMember)
		case time.Since(leasedAt) > timeout:
			cancel(errNoLeader)
		case time.Since(progress.at) > stuckLeaveTimeout && (l.c.opts.Disk != nil || l.c.ShardCount() == 0):
			cancel(errLeaveStuck)
		}
	}
}

// leaveProgress tracks when a leave last advanced. It advances when any shard changes its primary, or when one of this
// node's moves gets further than before. A move that keeps starting over therefore does not count.
type leaveProgress struct {
	at       time.Time
	layout   uint64
	mostSent map[int]int64 // in bytes, by shard
}

func (p *leaveProgress) observe(layout uint64, moves []Move, now time.Time) {
	if layout != p.layout {
		*p = leaveProgress{at: now, layout: layout, mostSent: map[int]int64{}}
	}
	for _, m := range moves {
		if m.Bytes > p.mostSent[m.Shard] {
			p.at, p.mostSent[m.Shard] = now, m.Bytes
		}
	}
}

// noMemberRemains reports whether no other data node is worth waiting for. If this node has a disk, it waits only for
// members that are up and responsive, and that have a disk too while it has shards. Without a disk it waits for members
// that are up, for down members if includeDown is set, and for leaving members with shards if l.savesData is set.
func (l leaver) noMemberRemains(includeDown bool) bool {
	topo := l.c.store.topology()
	return !slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
		switch {
		case m.Number == topo.Self || m.Witness || l.c.net.nodes.left(m.ID):
			return false
		case l.c.opts.Disk != nil:
			return m.State == topology.Up && l.c.net.nodes.alive(m.ID) &&
				(m.DiskID != 0 || shardCount(topo, topo.Self) == 0)
		}
		return m.State == topology.Up || m.State == topology.Down && includeDown ||
			m.State == topology.Leaving && l.savesData && shardCount(topo, m.Number) > 0
	})
}

// CancelLeave cancels a leave or graceful restart that has not finished.
func (c *Cluster) CancelLeave(ctx context.Context) error {
	c.joiner.leaving.Store(false)
	if m, ok := c.store.selfMember(); ok && m.Restarting {
		if _, err := c.Propose(ctx, catalog.NewGracefulRestart(&m, true, c.opts.Clock.UnixMilli())); err != nil {
			return err
		}
	}
	_, err := c.Propose(ctx, catalog.NewStay(c.self.id.ID, c.opts.Clock.UnixMilli()))
	if errors.Is(err, catalog.UnknownMember) {
		return nil // This node has already been removed. The responses to its heartbeats will make it rejoin.
	}
	return err
}
