package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// errUnknownMember: the member was in the directory a moment ago, and is gone.
var errUnknownMember = errors.New("there is no such member any more")

// hope is how long a node that leaves waits for a leader of the catalog, or for others that are down to come
// back and take its shards. An election takes a second, and a slow machine looks like one that is gone.
const leaveTimeout = 10 * time.Second

// hopeOnDisk is hope for a node that keeps its data: nothing is lost if it does not wait.
const leaveTimeoutWithDisk = 5 * time.Second

// ErrKept: the node stays a member, as it could not hand over all of its shards. Their data is on its disk.
var ErrShardsRetained = errors.New("the node's shards are on its disk")

// Leave gives this node's shards to the others and ends its membership, until ctx ends. If no member can take them it
// returns ErrKept or, from a node without a disk, catalog.NobodyLeft; at once if all others are leaving too. But if
// this node keeps the data of a cluster that ends, without a disk, it waits until they have given it their shards. The
// others always learn that this node ends.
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
		return err // no other node is up
	}
	return errors.Join(err, c.membership.Leave())
}

// leaver is a node that leaves its cluster.
type leaver struct {
	*Cluster
	savesData bool // it keeps the data if it is the last
}

func (c leaver) drain(ctx context.Context) error {
	if err := c.markLeaving(ctx); err != nil {
		return err
	}
	for c.ShardCount() > 0 || c.raft().Status().Conf.IsVoter(c.id.RaftID) {
		if c.savesData && c.mustStay() { // then the others can give it their shards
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
	// A proposal that is repeated may have been carried out.
	_, err := c.Propose(ctx, catalog.NewLeft(c.id.ID))
	if errors.Is(err, catalog.UnknownMember) {
		return nil
	}
	return err
}

// begin makes this node one that is leaving, once others can take its shards.
func (c leaver) markLeaving(ctx context.Context) error {
	for {
		_, err := c.Propose(ctx, catalog.NewLeaving(c.id.ID, time.Now().UnixMilli()))
		if !errors.Is(err, catalog.NoEligibleMember) {
			return err
		}
		select { // until the others are back, or ctx ends
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}

// mustStay tells whether all members are leaving, and this is the first of them that have shards.
func (c leaver) mustStay() bool {
	d := c.store.topology()
	return !slices.ContainsFunc(d.Members, func(m topology.Member) bool {
		return m.AcceptsShards() || m.State == topology.Leaving && m.Number < d.Self && shardCount(d, m.Number) > 0
	})
}

// watch ends a Leave that cannot succeed.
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
		case c.opts.Disk != nil && time.Since(movedAt) > timeout: // the others have no room
			cancel(catalog.NoEligibleMember)
		case c.noMemberRemains(time.Since(began) < timeout):
			cancel(catalog.NoEligibleMember)
		case time.Since(leasedAt) > timeout:
			cancel(errNoLeader)
		}
	}
}

// nobodyStays tells whether all other members are leaving or have left. Then they need not wait for each other.
// With hope, those that are down count as staying, unless this node keeps its data: then only those count that answer.
// If it keeps the data of all, so do those count that have shards.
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

// Stay ends the leaving of this node, if it has not left yet.
func (c *Cluster) CancelLeave(ctx context.Context) error {
	c.leaving.Store(false)
	if m, ok := c.store.selfMember(); ok && m.Restarting {
		if _, err := c.Propose(ctx, catalog.NewGracefulRestart(&m, true, time.Now().UnixMilli())); err != nil {
			return err
		}
	}
	_, err := c.Propose(ctx, catalog.NewStay(c.id.ID, time.Now().UnixMilli()))
	if errors.Is(err, catalog.UnknownMember) {
		return nil // the answers to its heartbeats make it join again
	}
	return err
}

// Owned returns how many shards this node has.
func (c *Cluster) ShardCount() (n int) {
	c.store.read(func(s *catalog.State) {
		if m := s.ByID(c.id.ID); m != nil {
			n = s.ShardCount(m.Number)
		}
	})
	return n
}

// Drain makes a member give its shards to the others.
func (c *Cluster) Drain(ctx context.Context, n topology.MemberNumber) error {
	m, err := c.memberID(n)
	if err != nil {
		return err
	}
	_, err = c.Propose(ctx, catalog.NewLeaving(m, time.Now().UnixMilli()))
	return err
}

// Forget ends the membership of a member that is down. Its shards open elsewhere,
// empty.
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
			return nil // a proposal that is repeated may have been carried out
		case !errors.Is(err, catalog.StalePlan):
			return err
		}
		select { // this node may not know yet what others know
		case <-ctx.Done():
			return err
		case <-time.After(pollInterval):
		}
	}
}

// errLessSafe refuses a move: see catalog.LessSafe.
var errReducesReplication = errors.New("the node has fewer copies than the shard has now: move it when `troupe cluster status` shows that the node's are in sync")

// Move begins to move a shard. It waits a few seconds for the copies of a member that has just come.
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

// newMove returns the entry that begins to move a shard to the member with this identity.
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

// EndMove commits or aborts a move, and tells whether the catalog has it so.
func (c *Cluster) EndMove(ctx context.Context, shard int, move uint64, commit bool) error {
	e := catalog.NewMoveAbort(shard, move)
	if commit {
		e = catalog.NewMoveCommit(shard, move)
	}
	_, err := c.Propose(ctx, e)
	return err
}

// SetSettings sets settings of the whole cluster, pairs of name and value.
func (c *Cluster) SetSettings(ctx context.Context, pairs ...string) error {
	_, err := c.Propose(ctx, catalog.NewSettings(pairs...))
	return err
}

// LoadScript keeps a script in the catalog.
func (c *Cluster) LoadScript(ctx context.Context, body []byte) error {
	_, err := c.Propose(ctx, catalog.NewScriptLoad(body))
	return err
}

// FlushScripts removes all scripts from the catalog, and returns its epoch after that.
func (c *Cluster) FlushScripts(ctx context.Context) (epoch uint64, err error) {
	r, err := c.Propose(ctx, catalog.NewScriptFlush())
	return r.Epoch, err
}

// Script returns the text of a script that the catalog has.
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

// Rebalance makes the leader spread the shards at once, without the pause after a change of members. It returns
// how many moves that takes now.
func (c *Cluster) Rebalance(ctx context.Context) (moves int, err error) {
	r, _ := c.Report(ctx) // a leader that does not answer is noticed below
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
