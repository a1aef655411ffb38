package partner

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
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
	errNoReplica = errors.New("no other node has a copy of this node's shards")
	errLacks     = errors.New("the partner does not have all shards yet")
)

// gift asks a partner's goroutine to hand shards over.
type switchoverRequest struct {
	ctx    context.Context
	shards []int
	lent   bool
	done   chan error
}

// Give hands shards of this node over to a member that has copies of them; 0: to any. Their clients wait for that moment only. lent:
// this node rests, and is to have them back.
func (p *Partners) Give(ctx context.Context, member directory.MemberNumber, shards []int, lent bool) error {
	d := p.o.Topology.Load()
	p.mu.Lock()
	var to *remoteReplica
	for at, one := range p.theirs {
		m := d.Member(at.Member)
		if one.is(inSync) && m != nil && m.State == directory.Up && (member == at.Member || member == 0 && (to == nil || at.Member < to.at.Member)) {
			to = one
		}
	}
	p.mu.Unlock()
	if to == nil {
		return errNoReplica
	}
	g := switchoverRequest{ctx, shards, lent, make(chan error, 1)}
	select {
	case to.switchovers <- g:
		return <-g.done
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Inherits tells whether this node may be about to take over: it has the only copy of a member's shards, and that seems to have failed.
func (p *Partners) FailoverPending() bool {
	d := p.o.Topology.Load()
	return slices.ContainsFunc(keeper{p}.counted(d), func(c *localReplica) bool {
		n := c.of.Member
		return whole(d, c) && len(d.InSyncReplicas(n)) == 1 && (c.endedFor(0) || p.o.Suspected(n) || d.Member(n).State == directory.Down) &&
			slices.ContainsFunc(d.Assignments, func(a directory.Assignment) bool { return a.Primary == n })
	})
}

// serveGuest serves a guest until it has what it has lent, and is not one any more.
func (o *remoteReplica) serveGuest(ctx context.Context, l *link) error {
	for {
		if err := o.giveBack(ctx, l); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.over:
			return l.why()
		case <-o.news:
		}
	}
}

// lentBy returns the shards that a member has lent to this node; 0: that any has.
func lentBy(d *directory.Topology, preferred directory.MemberNumber) (lent []int) {
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PreferredPrimary != 0 && (a.PreferredPrimary == preferred || preferred == 0) {
			lent = append(lent, i)
		}
	}
	return lent
}

// giveBack gives the partner the shards that it has lent to this node, once it has copies of them.
func (o *remoteReplica) giveBack(ctx context.Context, l *link) error {
	for tried, began := 0, time.Now(); ; tried++ {
		d := o.p.o.Topology.Load()
		lent, m := lentBy(d, o.at.Member), d.Member(o.at.Member)
		if len(lent) == 0 || m == nil || m.IncarnationID != o.at.IncarnationID || m.State != directory.Up {
			return nil
		}
		if me := d.LocalMember(); me != nil && mutual(d, m.Number) && !m.HasInSyncReplica(me) && time.Since(began) < reverseLinkTimeout && sleep(ctx, lookAgain) {
			continue
		}
		if _, err := o.fullSync(ctx, l); err != nil {
			return err
		}
		if err := saved(ctx, o, l, func() bool { return len(lentBy(o.p.o.Topology.Load(), o.at.Member)) > 0 }); err != nil {
			return err
		}
		if err := o.handOver(ctx, l, lent, false); l.why() != nil || ctx.Err() != nil {
			return errors.Join(err, l.why())
		} else if err != nil {
			o.p.o.Logger.Debug("shards cannot be given back yet", "to", o.member.Name, "error", err)
			time.Sleep(min(time.Duration(tried+1)*lookAgain, time.Second))
		}
	}
}

// handOver makes the partner the owner of shards that it has copies of.
func (o *remoteReplica) handOver(ctx context.Context, l *link, list []int, lent bool) error {
	began := time.Now()
	shards, kept := make([]*shard.Handle, len(list)), make([]directory.StoredShard, len(list))
	for i, n := range list {
		shards[i], kept[i] = o.p.o.Shards[n], directory.StoredShard{Shard: n, Epoch: o.p.o.Topology.Load().Assignments[n].Epoch}
	}
	err := shard.Seal(ctx, sealTimeout, shards)
	if err == nil {
		err = o.agrees(ctx, l, kept)
	}
	if err == nil {
		if err = o.p.o.Catalog.HandOver(o.p.ctx, o.at, kept, lent); err != nil {
			l.fail(err) // the catalog does not count the partner any more
		}
	}
	if err != nil {
		if o.p.ctx.Err() == nil {
			shard.Unseal(shards)
		}
		return err
	}
	for o.p.ctx.Err() == nil && slices.ContainsFunc(kept, func(k directory.StoredShard) bool { return o.p.o.Topology.Load().Assignments[k.Shard].Epoch == k.Epoch }) {
		time.Sleep(time.Millisecond)
	}
	o.p.o.Logger.Info("a partner has taken shards over, without copying", "partner", o.member.Name, "shards", len(list), "took", time.Since(began))
	return err
}

// followed returns once the partner has followed this node's directory, with its disk too. Until then its copy may be all that there is of shards which were
// handed over to it, and must not be replaced or freed.
func followed(ctx context.Context, o *remoteReplica, l *link) error {
	for d := o.p.o.Topology.Load(); ; sleep(ctx, lookAgain) {
		if epoch, err := l.requestUint64(ctx, frameFollowed); err != nil || epoch >= d.Epoch {
			return err
		}
	}
}

// saved returns once the files of the partner's copy have all its shards, and are durable; or when wanted is false. Shards that it had
// itself before began with what it had in its memory, so its next process would not find them, if this one ended before it has checkpoints.
func saved(ctx context.Context, o *remoteReplica, l *link, wanted func() bool) error {
	for wanted() {
		asking, cancel := context.WithTimeoutCause(ctx, flushTimeout, errSilent)
		left, err := l.requestUint64(asking, frameUnsaved)
		if cancel(); err != nil || left == 0 {
			return err
		}
		if !o.guest { // it saves nothing before the catalog knows that it has all
			if err := o.cover(ctx, l); err != nil {
				return err
			}
		}
		sleep(ctx, lookAgain)
	}
	return nil
}

// give hands the shards of a gift over.
func (g switchoverRequest) give(ctx context.Context, o *remoteReplica, l *link) error {
	err := saved(ctx, o, l, func() bool { return g.ctx.Err() == nil })
	if err = cmp.Or(err, context.Cause(g.ctx)); err != nil {
		return err
	}
	return o.handOver(g.ctx, l, g.shards, g.lent)
}

// agrees returns nil once the partner has carried out all that these shards have changed, under these epochs, and all of the log so far
// is safe: else others could lose the rest of a transaction whose part on these shards the new owner shows.
func (o *remoteReplica) agrees(ctx context.Context, l *link, kept []directory.StoredShard) error {
	ctx, cancel := context.WithTimeoutCause(ctx, catchUpTimeout, errSilent)
	defer cancel()
	position := o.p.o.Log.Last()
	o.p.o.Log.Flush()
	b, err := l.request(ctx, frameAsk)
	if err != nil {
		return err
	}
	h, err := parseHas(b)
	if err == nil && slices.ContainsFunc(kept, func(k directory.StoredShard) bool { return h.epochs[k.Shard] != k.Epoch }) {
		err = errLacks
	}
	for err == nil && o.p.o.Log.Committed() < position {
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
func (p *Partners) Exchange(ctx context.Context, shard int, to directory.MemberNumber) bool {
	d := p.o.Topology.Load()
	if d.Assignments[shard].PreferredPrimary != 0 || !mutual(d, to) || !slices.ContainsFunc(d.InSyncReplicas(d.Self), func(m *directory.Member) bool { return m.Number == to }) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, swapTimeout)
	defer cancel()
	err := p.Give(ctx, to, []int{shard}, false)
	if err != nil {
		p.o.Logger.Debug("a shard is moved by copying, as its copy cannot be used", "shard", shard, "error", err)
	}
	return err == nil
}
