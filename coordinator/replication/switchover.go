package replication

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
)

// A partner that has a copy of a shard can become its owner without copying: the shard is sealed, the partner has carried out
// all of its changes, and one entry of the catalog makes the exchange. Clients wait meanwhile.

const (
	// sealFor is how long a shard's clients wait for sagas that do not end, before it serves on.
	sealTimeout = 50 * time.Millisecond
	// agreeFor is how long a partner may take to carry out the last changes.
	catchUpTimeout = 500 * time.Millisecond
	// flushFor is how long it may take to make the files of its copy durable.
	flushTimeout = 5 * time.Second
	// linkFor is how long shards wait to go back until this node gets the log of their owner. With that their data here is its copy.
	reverseLinkTimeout = time.Second
)

var (
	errNoReplica  = errors.New("no other node has a copy of this node's shards")
	errIncomplete = errors.New("the partner does not have all shards yet")
)

// gift asks a partner's goroutine to hand shards over.
type switchoverRequest struct {
	ctx       context.Context
	shards    []int
	temporary bool
	done      chan error
}

// Give hands shards of this node over to a member that has copies of them; 0: to any. Their clients wait for that moment only. lent:
// this node rests, and is to have them back.
func (mgr *Manager) Switchover(ctx context.Context, member topology.MemberNumber, shards []int, temporary bool) error {
	d := mgr.opts.Topology.Load()
	mgr.mu.Lock()
	var to *remoteReplica
	for at, replica := range mgr.remote {
		m := d.Member(at.Member)
		if replica.inState(stateInSync) && m != nil && m.State == topology.Up && (member == at.Member || member == 0 && (to == nil || at.Member < to.id.Member)) {
			to = replica
		}
	}
	mgr.mu.Unlock()
	if to == nil {
		return errNoReplica
	}
	g := switchoverRequest{ctx, shards, temporary, make(chan error, 1)}
	select {
	case to.switchovers <- g:
		return <-g.done
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Inherits tells whether this node may be about to take over: it has the only copy of a member's shards, and that seems to have failed.
func (mgr *Manager) FailoverPending() bool {
	d := mgr.opts.Topology.Load()
	return slices.ContainsFunc(diskManager{mgr}.countedReplicas(d), func(c *localReplica) bool {
		n := c.primary.Member
		return isInSync(d, c) && len(d.InSyncReplicas(n)) == 1 && (c.disconnectedFor(0) || mgr.opts.Suspected(n) || d.Member(n).State == topology.Down) &&
			slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool { return a.Primary == n })
	})
}

// serveGuest serves a guest until it has what it has lent, and is not one any more.
func (r *remoteReplica) serveSwitchback(ctx context.Context, l *replicaLink) error {
	for {
		if err := r.switchBack(ctx, l); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.done:
			return l.cause()
		case <-r.topologyChanged:
		}
	}
}

// lentBy returns the shards that a member has lent to this node; 0: that any has.
func borrowedShards(d *topology.Topology, preferred topology.MemberNumber) (shards []int) {
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PreferredPrimary != 0 && (a.PreferredPrimary == preferred || preferred == 0) {
			shards = append(shards, i)
		}
	}
	return shards
}

// giveBack gives the partner the shards that it has lent to this node, once it has copies of them.
func (r *remoteReplica) switchBack(ctx context.Context, l *replicaLink) error {
	for tried, began := 0, time.Now(); ; tried++ {
		d := r.mgr.opts.Topology.Load()
		borrowed, m := borrowedShards(d, r.id.Member), d.Member(r.id.Member)
		if len(borrowed) == 0 || m == nil || m.IncarnationID != r.id.IncarnationID || m.State != topology.Up {
			return nil
		}
		if me := d.LocalMember(); me != nil && replicates(d, m.Number) && !m.HasInSyncReplica(me) && time.Since(began) < reverseLinkTimeout && sleep(ctx, pollInterval) {
			continue
		}
		if _, err := r.fullSync(ctx, l); err != nil {
			return err
		}
		if err := awaitSaved(ctx, r, l, func() bool { return len(borrowedShards(r.mgr.opts.Topology.Load(), r.id.Member)) > 0 }); err != nil {
			return err
		}
		if err := r.switchover(ctx, l, borrowed, false); l.cause() != nil || ctx.Err() != nil {
			return errors.Join(err, l.cause())
		} else if err != nil {
			r.mgr.opts.Logger.Debug("shards cannot be given back yet", "to", r.member.Name, "error", err)
			time.Sleep(min(time.Duration(tried+1)*pollInterval, time.Second))
		}
	}
}

// handOver makes the partner the owner of shards that it has copies of.
func (r *remoteReplica) switchover(ctx context.Context, l *replicaLink, list []int, temporary bool) error {
	began := time.Now()
	shards, epochs := make([]*shard.Handle, len(list)), make([]topology.StoredShard, len(list))
	for i, n := range list {
		shards[i], epochs[i] = r.mgr.opts.Shards[n], topology.StoredShard{Shard: n, Epoch: r.mgr.opts.Topology.Load().Assignments[n].Epoch}
	}
	err := shard.Seal(ctx, sealTimeout, shards)
	if err == nil {
		err = r.awaitCatchUp(ctx, l, epochs)
	}
	if err == nil {
		if err = r.mgr.opts.Catalog.Switchover(r.mgr.ctx, r.id, epochs, temporary); err != nil {
			l.fail(err) // the catalog does not count the partner any more
		}
	}
	if err != nil {
		if r.mgr.ctx.Err() == nil {
			shard.Unseal(shards)
		}
		return err
	}
	for r.mgr.ctx.Err() == nil && slices.ContainsFunc(epochs, func(k topology.StoredShard) bool {
		return r.mgr.opts.Topology.Load().Assignments[k.Shard].Epoch == k.Epoch
	}) {
		time.Sleep(time.Millisecond)
	}
	r.mgr.opts.Logger.Info("a partner has taken shards over, without copying", "partner", r.member.Name, "shards", len(list), "took", time.Since(began))
	return err
}

// followed returns once the partner has followed this node's directory, with its disk too. Until then its copy may be all that there is of shards which were
// handed over to it, and must not be replaced or freed.
func awaitTopology(ctx context.Context, r *remoteReplica, l *replicaLink) error {
	for d := r.mgr.opts.Topology.Load(); ; sleep(ctx, pollInterval) {
		if epoch, err := l.requestUint64(ctx, frameGetEpoch); err != nil || epoch >= d.Epoch {
			return err
		}
	}
}

// saved returns once the files of the partner's copy have all its shards, and are durable; or when wanted is false. Shards that it had
// itself before began with what it had in its memory, so its next process would not find them, if this one ended before it has checkpoints.
func awaitSaved(ctx context.Context, r *remoteReplica, l *replicaLink, wanted func() bool) error {
	for wanted() {
		reqCtx, cancel := context.WithTimeoutCause(ctx, flushTimeout, errUnresponsive)
		left, err := l.requestUint64(reqCtx, frameGetUnsaved)
		if cancel(); err != nil || left == 0 {
			return err
		}
		if !r.switchbackOnly { // it saves nothing before the catalog knows that it has all
			if err := r.replicatePromoted(ctx, l); err != nil {
				return err
			}
		}
		sleep(ctx, pollInterval)
	}
	return nil
}

// give hands the shards of a gift over.
func (req switchoverRequest) run(ctx context.Context, r *remoteReplica, l *replicaLink) error {
	err := awaitSaved(ctx, r, l, func() bool { return req.ctx.Err() == nil })
	if err = cmp.Or(err, context.Cause(req.ctx)); err != nil {
		return err
	}
	return r.switchover(req.ctx, l, req.shards, req.temporary)
}

// agrees returns nil once the partner has carried out all that these shards have changed, under these epochs, and all of the log so far
// is safe: else others could lose the rest of a transaction whose part on these shards the new owner shows.
func (r *remoteReplica) awaitCatchUp(ctx context.Context, l *replicaLink, epochs []topology.StoredShard) error {
	ctx, cancel := context.WithTimeoutCause(ctx, catchUpTimeout, errUnresponsive)
	defer cancel()
	position := r.mgr.opts.Log.Last()
	r.mgr.opts.Log.Flush()
	b, err := l.request(ctx, frameGetInventory)
	if err != nil {
		return err
	}
	h, err := parseInventory(b)
	if err == nil && slices.ContainsFunc(epochs, func(k topology.StoredShard) bool { return h.epochs[k.Shard] != k.Epoch }) {
		err = errIncomplete
	}
	for err == nil && r.mgr.opts.Log.Committed() < position {
		if err = context.Cause(ctx); err == nil {
			time.Sleep(time.Millisecond / 4)
		}
	}
	return err
}

// exchangeFor is how long a move tries to do without copying.
const swapTimeout = 2 * time.Second

// Exchange makes a member the owner of a shard of which it has a copy, and this node one of those that have copies of the member's
// log. If that is not so it returns false: else the shard would have one copy only, until others are filled.
func (mgr *Manager) SwapRoles(ctx context.Context, shard int, to topology.MemberNumber) bool {
	d := mgr.opts.Topology.Load()
	if d.Assignments[shard].PreferredPrimary != 0 || !replicates(d, to) || !slices.ContainsFunc(d.InSyncReplicas(d.Self), func(m *topology.Member) bool { return m.Number == to }) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, swapTimeout)
	defer cancel()
	err := mgr.Switchover(ctx, to, []int{shard}, false)
	if err != nil {
		mgr.opts.Logger.Debug("a shard is moved by copying, as its copy cannot be used", "shard", shard, "error", err)
	}
	return err == nil
}
