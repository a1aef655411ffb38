package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// ErrNobodyStays: all other nodes are ending, or have ended.
var ErrNoMemberRemains = errors.New("no other node stays")

// Rest tells the others that this node is about to end, and will be back soon, with the same disk. It returns once the catalog goes
// on without the node: another one leads it, and most of those who vote are others. Stay takes it back.
func (c *Cluster) BeginGracefulRestart(parent context.Context) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	c.done.Go(func() {
		for ctx.Err() == nil && !c.IsLastMember() {
			time.Sleep(fastPollInterval)
		}
		cancel(ErrNoMemberRemains)
	})
	m, ok := c.store.selfMember()
	if !ok || m.Incarnation != c.incarnation {
		return errIncarnationEnded
	}
	r, err := c.Propose(ctx, catalog.NewGracefulRestart(&m, false, time.Now().UnixMilli()))
	if err != nil {
		return err
	}
	for c.neededForQuorum() || c.store.topology().Epoch < r.Epoch { // what it has taken over until then is to be lent too
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.ctx.Done():
			return errStopped
		case <-time.After(fastPollInterval):
		}
	}
	return nil
}

// Alone tells whether no other member that can have shards is up and stays so.
func (c *Cluster) IsLastMember() bool {
	return !slices.ContainsFunc(c.store.topology().Members, func(m topology.Member) bool {
		return m.ID != c.id.ID && m.AcceptsShards() && c.nodes.alive(m.ID)
	})
}

// needed tells whether the catalog stands still without this node.
func (c *Cluster) neededForQuorum() bool {
	st := c.raft().Status()
	others := 0
	for _, id := range st.Conf.Voters {
		if id != c.id.RaftID {
			others++
		}
	}
	return st.IsLeader || others <= len(st.Conf.Voters)/2 || c.leaderAddr() == ""
}

// Depart tells others that this node ends now. It is a member still.
func (c *Cluster) AnnounceShutdown() error { return c.membership.Leave() }
