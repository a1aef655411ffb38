package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// errUnknownMember means that a member from a recent topology has since been removed.
var errUnknownMember = errors.New("the node is no longer a member")

// leaveTimeout is how long a leaving node waits for a catalog leader, or for down members to return and accept its
// shards. It is generous because an election takes a second and a slow machine can appear to be down.
const leaveTimeout = 10 * time.Second

// leaveTimeoutWithDisk replaces leaveTimeout for a node that persists its data, which loses nothing by giving up early.
const leaveTimeoutWithDisk = 5 * time.Second

// ErrShardsRetained means that the node could not hand off all of its shards. It remains a member, and their data stays
// on its disk.
var ErrShardsRetained = errors.New("the node's shards remain on its disk")

// Leave moves this node's shards to other members and then removes the node from the cluster, giving up when the
// context is done. If no member can accept the shards, it returns ErrShardsRetained, or catalog.NoEligibleMember if the
// node has no disk. It does so immediately if all other members are leaving too.
//
// savesData means that this node, though it has no Disk, saves the data when the whole cluster shuts down. It then
// waits for the other members to move their shards to it. Unless the leave is interrupted or fails, the node announces
// its departure through gossip.
func (c *Cluster) Leave(parent context.Context, savesData bool) error {
	c.leaving.Store(true)
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	l := leaver{c, savesData && c.opts.Disk == nil}
	c.done.Go(func() { l.cancelIfStuck(ctx, cancel) })
	err := l.drain(ctx)
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, catalog.NoEligibleMember) {
		err = cause
	}
	switch {
	case err == nil:
	case c.opts.Disk != nil && parent.Err() == nil:
		err = ErrShardsRetained
	case savesData || !errors.Is(err, catalog.NoEligibleMember):
		return err
	}
	if others, _ := c.aliveNodes(); len(others) < 2 {
		return err // No other node is up to be notified.
	}
	return errors.Join(err, c.membership.Leave())
}

// leaver holds the state of one call to Leave.
type leaver struct {
	*Cluster
	savesData bool // this node saves the data if it is the last to stop
}

func (c leaver) drain(ctx context.Context) error {
	if err := c.markLeaving(ctx); err != nil {
		return err
	}
	for c.ShardCount() > 0 || c.raft().Status().Conf.IsVoter(c.id.RaftID) {
		if c.savesData && c.mustStay() { // Cancel the drain, so that the others can move their shards here.
			if _, err := c.Propose(ctx, catalog.NewStay(c.id.ID, time.Now().UnixMilli())); err != nil {
				return err
			}
			return c.drain(ctx)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
	if hooks := c.hooks.Load(); hooks != nil {
		hooks.BeforeLeave()
	}
	// UnknownMember means that an earlier attempt of this proposal succeeded.
	_, err := c.Propose(ctx, catalog.NewLeft(c.id.ID))
	if errors.Is(err, catalog.UnknownMember) {
		return nil
	}
	return err
}

// markLeaving marks this node as leaving, waiting until another member can accept its shards.
func (c leaver) markLeaving(ctx context.Context) error {
	for {
		_, err := c.Propose(ctx, catalog.NewLeaving(c.id.ID, time.Now().UnixMilli()))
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

// mustStay reports whether no member accepts shards and no lower-numbered leaving member still has any.
func (c leaver) mustStay() bool {
	d := c.store.topology()
	return !slices.ContainsFunc(d.Members, func(m topology.Member) bool {
		return m.AcceptsShards() || m.State == topology.Leaving && m.Number < d.Self && shardCount(d, m.Number) > 0
	})
}

// cancelIfStuck cancels a Leave that cannot succeed.
func (c leaver) cancelIfStuck(ctx context.Context, cancel context.CancelCauseFunc) {
	began, timeout := time.Now(), leaveTimeout
	if c.opts.Disk != nil {
		timeout = leaveTimeoutWithDisk
	}
	leasedAt, movedAt := began, began
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.ctx.Done():
			cancel(errStopped)
		case <-time.After(pollInterval):
		}
		if c.hasLease() {
			leasedAt = time.Now()
		}
		if slices.ContainsFunc(c.store.topology().Assignments, func(p topology.Assignment) bool { return p.MoveTarget != 0 }) || c.ShardCount() == 0 {
			movedAt = time.Now()
		}
		switch {
		case c.opts.Disk != nil && time.Since(movedAt) > timeout: // The other members probably lack the memory.
			cancel(catalog.NoEligibleMember)
		case c.noMemberRemains(time.Since(began) < timeout):
			cancel(catalog.NoEligibleMember)
		case time.Since(leasedAt) > timeout:
			cancel(errNoLeader)
		}
	}
}

// noMemberRemains reports whether all other data nodes are leaving or have left, in which case waiting for them is
// pointless. If this node has a disk, only members that are up and responsive count as remaining. Otherwise members
// that are down also count while countDown is set, and leaving members with shards count if this node saves the
// cluster's data.
func (c leaver) noMemberRemains(countDown bool) bool {
	d := c.store.topology()
	return !slices.ContainsFunc(d.Members, func(m topology.Member) bool {
		switch {
		case m.Number == d.Self || m.Witness || c.nodes.left(m.ID):
			return false
		case c.opts.Disk != nil:
			return m.State == topology.Up && c.nodes.alive(m.ID)
		}
		return m.State == topology.Up || m.State == topology.Down && countDown ||
			m.State == topology.Leaving && c.savesData && shardCount(d, m.Number) > 0
	})
}

// CancelLeave cancels a leave or graceful restart that has not finished.
func (c *Cluster) CancelLeave(ctx context.Context) error {
	c.leaving.Store(false)
	if m, ok := c.store.selfMember(); ok && m.Restarting {
		if _, err := c.Propose(ctx, catalog.NewGracefulRestart(&m, true, time.Now().UnixMilli())); err != nil {
			return err
		}
	}
	_, err := c.Propose(ctx, catalog.NewStay(c.id.ID, time.Now().UnixMilli()))
	if errors.Is(err, catalog.UnknownMember) {
		return nil // The responses to its heartbeats will make it rejoin.
	}
	return err
}

// ShardCount returns the number of shards for which this node is the primary.
func (c *Cluster) ShardCount() (n int) {
	c.store.read(func(s *catalog.State) {
		if m := s.ByID(c.id.ID); m != nil {
			n = s.ShardCount(m.Number)
		}
	})
	return n
}

// Drain starts moving all of member n's shards to other members.
func (c *Cluster) Drain(ctx context.Context, n topology.MemberNumber) error {
	m, err := c.memberID(n)
	if err != nil {
		return err
	}
	_, err = c.Propose(ctx, catalog.NewLeaving(m, time.Now().UnixMilli()))
	return err
}

// Remove removes a member that is down from the cluster. Its shards fail over to a replica if there is one, and
// otherwise restart empty on other members.
func (c *Cluster) Remove(ctx context.Context, n topology.MemberNumber) error {
	id, err := c.memberID(n)
	if err != nil {
		return err
	}
	for {
		var e *catalog.Entry
		c.store.read(func(s *catalog.State) {
			c.reports.Lock()
			defer c.reports.Unlock()
			e, err = s.NewRemove(id, c.reports.loads.Keys(s, n), time.Now().UnixMilli())
		})
		if err == nil {
			_, err = c.Propose(ctx, e)
		}
		switch {
		case errors.Is(err, catalog.UnknownMember):
			return nil // An earlier attempt of this proposal succeeded.
		case !errors.Is(err, catalog.StalePlan):
			return err
		}
		select { // This node's catalog state may be behind.
		case <-ctx.Done():
			return err
		case <-time.After(pollInterval):
		}
	}
}

// errReducesReplication refuses a move. See catalog.State.MoveReducesReplication.
var errReducesReplication = errors.New("the target node has fewer in-sync replicas than the shard has now: retry when `troupe cluster status` shows that its replicas are in sync")

// Move starts moving a shard. If the target has just joined, it waits a few seconds for the target's replicas to be in
// sync.
func (c *Cluster) Move(ctx context.Context, shard int, to topology.MemberNumber) error {
	id, err := c.memberID(to)
	if err != nil {
		return err
	}
	for deadline := time.Now().Add(catalog.ReplicaWaitTimeout * time.Millisecond); ; time.Sleep(pollInterval) {
		var e *catalog.Entry
		c.store.read(func(s *catalog.State) { e, err = newMove(s, shard, id) })
		if err == nil {
			_, err = c.Propose(ctx, e)
		}
		if !errors.Is(err, errReducesReplication) || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// newMove returns the entry that starts moving a shard to the member with the given ID.
func newMove(s *catalog.State, shard int, id string) (*catalog.Entry, error) {
	if shard < 0 || shard >= s.Shards() {
		return nil, catalog.UnknownShard
	}
	a := s.Assignment(shard)
	if to := s.ByID(id); to != nil && to.AcceptsShards() && a.MoveTarget == 0 && s.MoveReducesReplication(s.ByNumber(a.Primary), to) {
		return nil, errReducesReplication
	}
	return catalog.NewMoveBegin(shard, a.Epoch, id), nil
}

// EndMove commits or aborts a move. It returns nil once the catalog has applied the decision.
func (c *Cluster) EndMove(ctx context.Context, shard int, move uint64, commit bool) error {
	e := catalog.NewMoveAbort(shard, move)
	if commit {
		e = catalog.NewMoveCommit(shard, move)
	}
	_, err := c.Propose(ctx, e)
	return err
}

// SetSettings changes cluster-wide settings, given as name-value pairs.
func (c *Cluster) SetSettings(ctx context.Context, pairs ...string) error {
	_, err := c.Propose(ctx, catalog.NewSettings(pairs...))
	return err
}

// LoadScript stores a script in the catalog.
func (c *Cluster) LoadScript(ctx context.Context, body []byte) error {
	_, err := c.Propose(ctx, catalog.NewScriptLoad(body))
	return err
}

// FlushScripts removes all scripts from the catalog, and returns the resulting catalog epoch.
func (c *Cluster) FlushScripts(ctx context.Context) (epoch uint64, err error) {
	r, err := c.Propose(ctx, catalog.NewScriptFlush())
	return r.Epoch, err
}

// Script returns the body of a script that is stored in the catalog.
func (c *Cluster) Script(sha string) (body string, ok bool) {
	c.store.read(func(s *catalog.State) { body, ok = s.Script(sha) })
	return body, ok
}

func (c *Cluster) memberID(n topology.MemberNumber) (id string, err error) {
	c.store.read(func(s *catalog.State) {
		if m := s.ByNumber(n); m != nil {
			id = m.ID
		}
	})
	if id == "" {
		return "", errUnknownMember
	}
	return id, nil
}

// Rebalance asks the leader to balance the shards now, without the usual delay after a membership change. It returns
// the number of moves in the current plan.
func (c *Cluster) Rebalance(ctx context.Context) (moves int, err error) {
	r, _ := c.Report(ctx) // An unresponsive leader is detected below.
	moves = len(r.Plan)
	if c.raft().Status().IsLeader {
		c.rebalanceRequested.Store(true)
		return moves, nil
	}
	addr := c.leaderAddr()
	if addr == "" {
		return 0, errNoLeader
	}
	_, err = c.transport.Request(ctx, addr, kindRebalance, nil)
	return moves, err
}
