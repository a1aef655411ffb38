package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

const (
	// proposeRetryInterval is the delay before a failed proposal is retried.
	proposeRetryInterval = 100 * time.Millisecond
	// proposeTimeout limits a single attempt.
	proposeTimeout = 2 * time.Second
)

// errNoLeader means that the catalog has no leader, or that the leader is unreachable.
var errNoLeader = errors.New("the catalog has no leader: a majority of the voters must be up")

var errStopped = errors.New("the node is stopping")

// Propose submits an entry to the catalog's leader and returns its result. It retries until ctx is done, which is safe
// because each entry names the state that it applies to. A refusal is returned as an error.
func (c *Cluster) Propose(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	if len(e.Encode()) > catalog.MaxEntry {
		return catalog.Result{}, catalog.TooLarge
	}
	for {
		r, err := c.proposeOnce(ctx, e)
		if err == nil {
			return r, r.Err()
		}
		select {
		case <-ctx.Done():
			return r, fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		case <-c.ctx.Done():
			return r, errStopped
		case <-time.After(proposeRetryInterval):
		}
	}
}

func (c *Cluster) proposeOnce(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if c.raft().Status().IsLeader {
		return c.proposeLocally(ctx, e)
	}
	addr := c.leaderAddr()
	if addr == "" {
		return catalog.Result{}, errNoLeader
	}
	return c.proposeAt(ctx, addr, kindLeaderPropose, e)
}

func (c *Cluster) proposeAt(ctx context.Context, addr string, kind transport.Kind, e *catalog.Entry) (catalog.Result, error) {
	b, err := c.transport.Request(ctx, addr, kind, e.Encode())
	if err != nil {
		return catalog.Result{}, err
	}
	return parseResult(b)
}

// proposeLocally proposes an entry on this node, which must be the leader.
func (c *Cluster) proposeLocally(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	if first, refused := c.screenProposal(e); refused != catalog.Accepted {
		return catalog.Result{Refused: refused}, nil
	} else if first != nil {
		if r, err := c.proposeLocally(ctx, first); err != nil {
			return catalog.Result{}, err
		} else if r.Refused == catalog.IneligibleTarget && e.GetRemove() != nil {
			// The shards would restart empty even though a replica exists.
			return catalog.Result{Refused: catalog.FailoverPending}, nil
		}
	}
	if _, unchanged := c.preview(e); unchanged {
		// The preview is valid only once this node has applied everything that is committed.
		if err := c.raft().ReadIndex(ctx); err != nil {
			return catalog.Result{}, err
		}
		if r, unchanged := c.preview(e); unchanged {
			return r, nil
		}
	}
	e.Request = rand.Uint64()
	wait := c.store.await(e.Request)
	defer c.store.cancelWait(e.Request)
	if err := c.raft().Propose(ctx, e.Encode()); err != nil {
		return catalog.Result{}, err
	}
	select {
	case r := <-wait:
		return r, nil
	default:
		return catalog.Result{}, consensus.ErrUnknown // The entry was applied as part of a snapshot.
	}
}

// preview calls catalog.State.Preview on the local state.
func (c *Cluster) preview(e *catalog.Entry) (r catalog.Result, unchanged bool) {
	c.store.read(func(s *catalog.State) { r, unchanged = s.Preview(e) })
	return r, unchanged
}

// CatalogLog returns the index of the last entry that this node has applied, and the size in bytes of the applied
// entries that are still in its log.
func (c *Cluster) CatalogLog() (index, bytes uint64) {
	r := c.raft()
	if r == nil {
		return 0, 0
	}
	status := r.Status()
	return status.Applied, status.LogBytes
}

var errNotOwnJoin = errors.New("a join request may carry only the sender's own join")

// isOwnJoin reports whether e is the join of the process that sent it. A non-member may propose nothing else.
func isOwnJoin(from transport.From, e *catalog.Entry) bool {
	m := e.GetJoin().GetMember()
	return m != nil && string(m.GetId()) == from.ID && m.GetIncarnation() == from.Incarnation
}

// handleJoin receives a join from a node that may not know the leader. It validates the entry itself, because the
// leader treats a forwarded entry as this member's own.
func (c *Cluster) handleJoin(ctx context.Context, from transport.From, payload []byte) ([]byte, error) {
	e, err := troupev1.DecodeCatalogEntry(payload)
	if err != nil {
		return nil, err
	}
	if !isOwnJoin(from, e) {
		return nil, errNotOwnJoin
	}
	if addr := c.leaderAddr(); addr != "" && addr != from.Address {
		return c.transport.Request(ctx, addr, kindLeaderPropose, payload)
	}
	return c.handlePropose(ctx, from, payload)
}

// handlePropose receives a proposal that is addressed to the leader.
func (c *Cluster) handlePropose(ctx context.Context, from transport.From, payload []byte) ([]byte, error) {
	if r := c.raft(); r == nil || !r.Status().IsLeader {
		return nil, errNoLeader
	}
	e, err := troupev1.DecodeCatalogEntry(payload)
	if err != nil {
		return nil, err
	}
	switch e.GetChange().(type) {
	case *troupev1.CatalogEntry_Bootstrap, *troupev1.CatalogEntry_Lead, *troupev1.CatalogEntry_Down, *troupev1.CatalogEntry_Up,
		*troupev1.CatalogEntry_Failover, *troupev1.CatalogEntry_RaiseVersion, *troupev1.CatalogEntry_Truncate:
		return nil, errMalformed // Only the leader itself may propose these.
	}
	isMember := false
	c.store.read(func(s *catalog.State) { isMember = s.ByID(from.ID) != nil })
	switch {
	case isMember || isOwnJoin(from, e):
	case e.GetJoin() != nil:
		// A removed node forwarded it. An error, unlike a refusal, lets the joiner try another node.
		return nil, errNotOwnJoin
	default:
		return encodeResult(catalog.Result{Refused: catalog.UnknownMember}), nil
	}
	if join := e.GetJoin(); join != nil {
		if err := c.checkNameAvailable(ctx, join); errors.Is(err, catalog.NameTaken) {
			return encodeResult(catalog.Result{Refused: catalog.NameTaken}), nil
		} else if err != nil {
			return nil, err
		}
		// The leader usually has better key counts for the previous incarnation than the node itself. They are
		// appended, and later counts take precedence.
		join.At = time.Now().UnixMilli()
		c.addKeyCounts(join)
	}
	r, err := c.proposeLocally(ctx, e)
	if err != nil {
		return nil, err
	}
	return encodeResult(r), nil
}

// addKeyCounts adds the last reported key counts of a returning member's shards to its join entry.
func (c *Cluster) addKeyCounts(join *troupev1.CatalogJoin) {
	c.store.read(func(s *catalog.State) {
		m := s.ByID(string(join.GetMember().GetId()))
		if m == nil {
			return
		}
		c.reports.Lock()
		defer c.reports.Unlock()
		for _, k := range c.reports.loads.Keys(s, m.Number) {
			join.Keys = append(join.Keys, &troupev1.CatalogKeys{Shard: uint32(k.Shard), Keys: k.Keys})
		}
	})
}

// SwapSettings applies the settings in after if the cluster currently has those in before, and reports whether it did.
// Both hold name-value pairs.
func (c *Cluster) SwapSettings(ctx context.Context, before, after []string) (swapped bool, err error) {
	if _, err = c.Propose(ctx, catalog.NewSettingsSwap(before, after)); errors.Is(err, catalog.StaleEpoch) {
		return false, nil
	}
	return err == nil, err
}
