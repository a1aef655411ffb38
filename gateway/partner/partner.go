package partner

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/gateway/netloop"
	"github.com/troupedb/troupe/shard/standby"
)

// partner is another node's process that is to have a copy of this node's shards.
type remoteReplica struct {
	p      *Partners
	at     directory.Replica
	member directory.Member
	// guest: it only gets the shards back that it has lent to this node.
	guest       bool
	cancel      context.CancelFunc
	news        chan struct{} // has an element if the directory has changed
	switchovers chan switchoverRequest
	state       atomic.Int32
	link        atomic.Pointer[link]         // nil: there is none
	has         atomic.Pointer[has]          // what it has, once it is in sync
	had         atomic.Uint64                // up to where it had the log when its last link ended, 0: there was none
	filling     atomic.Pointer[syncProgress] // nil: no shard is being copied
	heard       uint64                       // how many bytes it had acknowledged at the last tick
	unheard     int                          // for how many ticks it has not answered; p.mu guards both
	cramped     bool                         // the log has said that it has no room
}

// States of a partner.
const (
	idle         int32 = iota // it gets nothing just now
	dialling                  // it is called, or has not taken the last call
	stateSyncing              // it gets copies of the shards
	inSync                    // it has everything, and the catalog knows
)

const (
	// firstRetry is the time to the second attempt to fill a partner, see Options.Retry. Later ones are up to maxRetries
	// times as long.
	firstRetry = 100 * time.Millisecond
	maxRetries = 50
	// astrayAfter is after how many ticks without an answer of a partner another member gets a copy. One that has failed is down by then.
	astrayAfter = 50
	// lookAgain is after what time a partner is looked at again that lacks shards which are about to come.
	lookAgain = 20 * time.Millisecond
	// compareEvery is how often a slot is compared with the copy of it.
	compareEvery = 100 * time.Millisecond
	// outcomesEvery is how often a partner may forget outcomes of sagas.
	outcomesEvery = 10 * time.Second
)

// begin begins to give the log to a partner. The caller holds p.mu.
func (p *Partners) begin(m directory.Member, at directory.Replica, guest bool) *remoteReplica {
	ctx, cancel := context.WithCancel(p.ctx)
	one := &remoteReplica{p: p, at: at, member: m, guest: guest, cancel: cancel, news: make(chan struct{}, 1), switchovers: make(chan switchoverRequest)}
	p.done.Go(func() {
		defer p.ended(one)
		defer cancel()
		for wait := p.o.Retry; ctx.Err() == nil; wait = min(2*wait, maxRetries*p.o.Retry) {
			if synced, err := one.serve(ctx); synced {
				wait = p.o.Retry
			} else if ctx.Err() == nil {
				p.o.Logger.Debug("a partner cannot be given a copy yet", "partner", m.Name, "error", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(wait):
			}
		}
	})
	return one
}

func (o *remoteReplica) is(state int32) bool { return o.state.Load() == state }

// stir makes the partner look at the directory.
func (o *remoteReplica) stir() {
	select {
	case o.news <- struct{}{}:
	default:
	}
}

// astray tells whether the partner is a member that this node does not reach. The caller holds p.mu.
func (o *remoteReplica) astray() bool { return o.unheard >= astrayAfter }

// tick looks whether the partner is silent. The caller holds p.mu.
func (o *remoteReplica) tick() {
	was, unheard := o.astray(), o.is(dialling)
	if l := o.link.Load(); l != nil {
		received, owes := l.acknowledged()
		unheard, o.heard = owes && received == o.heard, received
		l.silent(o.p.o.Suspected(o.at.Member) || netloop.Unanswered(l.sock))
		if netloop.WireLost(l.sock) { // the system tries ever more seldom, at last every two minutes: a new link is there sooner
			l.fail(errSilent)
		}
	}
	if o.unheard++; !unheard || o.guest {
		o.unheard = 0
	}
	if o.unheard == astrayAfter {
		o.p.o.Logger.Warn("a partner is a member, and does not answer this node: the next one gets a copy meanwhile, if there is one", "partner", o.member.Name)
	}
	if o.astray() != was {
		o.p.done.Go(func() { o.p.choose(o.p.o.Topology.Load()) })
	}
}

// serve gives the log to the partner until the link breaks, or ctx ends. synced tells that it had everything.
func (o *remoteReplica) serve(ctx context.Context) (synced bool, err error) {
	if err := o.p.o.Wake(ctx); err != nil {
		return false, err
	}
	o.state.Store(dialling)
	sock, err := o.p.o.Dial(ctx, &o.member)
	if err != nil {
		return false, err
	}
	o.state.Store(idle)
	defer o.state.Store(idle)
	l := newLink(sock)
	o.p.done.Go(l.writer)
	if err := read(o.p.links(), sock, l); err != nil {
		l.fail(err)
	}
	defer context.AfterFunc(ctx, func() { l.fail(errClosed) })()
	if err := o.start(ctx, l); err != nil {
		l.fail(err)
		return false, err
	}
	o.link.Store(l)
	for _, id := range o.p.o.Outcomes() {
		o.p.o.Log.RewriteCommit(id)
	}
	if o.guest {
		err := o.serveGuest(ctx, l)
		l.fail(err)
		l.log.Close()
		return false, err
	}
	for {
		again, err := o.keep(ctx, l)
		if synced = synced || again; errors.Is(err, errFull) {
			free(ctx, o, l)
		}
		if ctx.Err() != nil || !errors.Is(err, errSilent) || l.why() != nil {
			o.had.Store(l.has())
			o.link.Store(nil)
			l.fail(err)
			l.log.Close()
			return synced, err
		}
		l.release(o.p.o.Log) // it goes on to get the log, and may have all again soon
	}
}

// start gives the partner the log, if possible from where an earlier link has broken.
func (o *remoteReplica) start(ctx context.Context, l *link) error {
	o.p.backlog.follow(o.p.o.Log)
	if err := followed(ctx, o, l); err != nil {
		return err
	}
	d := o.p.o.Topology.Load()
	o.p.mu.Lock()
	was, back := o.p.restarting[o.at.Member]
	o.p.mu.Unlock()
	if back = back && was != o.at.IncarnationID; back {
		l.Enqueue([]byte{frameRecall})
	}
	resumed, lapsed, err := l.start(ctx, o.p.o.Log, &o.p.backlog, len(lentBy(d, o.at.Member)) > 0)
	if back && err == nil {
		o.p.mu.Lock()
		delete(o.p.restarting, o.at.Member)
		o.p.mu.Unlock()
	}
	switch {
	case resumed:
		o.p.resumed.Add(1)
	case lapsed:
		o.p.lapsed.Add(1)
	}
	return err
}

// keep brings the partner in sync and keeps it so, as long as it answers. added tells that the catalog has counted it, and
// does not any more.
func (o *remoteReplica) keep(ctx context.Context, l *link) (added bool, err error) {
	began := time.Now()
	o.state.Store(stateSyncing)
	added, err = o.join(ctx, l)
	if err == nil {
		o.state.Store(inSync)
		o.cramped = false
		o.p.o.Logger.Info("a partner has a copy of this node's shards", "partner", o.member.Name, "took", time.Since(began).Round(time.Millisecond))
		o.p.choose(o.p.o.Topology.Load()) // others may not be needed any more
		err = o.follow(ctx, l)
	}
	o.state.Store(stateSyncing)
	if added {
		o.leave(ctx, l, err)
	}
	return added, err
}

// leave waits until the catalog does not count the partner any more. Until then output waits for it.
func (o *remoteReplica) leave(ctx context.Context, l *link, why error) {
	if ctx.Err() == nil {
		o.p.o.Logger.Warn("a partner has no copy of this node's shards any more", "partner", o.member.Name, "reason", why)
	}
	for o.p.ctx.Err() == nil {
		err := o.p.o.Catalog.DropReplica(o.p.ctx, o.at, o.p.o.Alone(), !errors.Is(why, errFull))
		if err == nil {
			return
		}
		o.p.o.Logger.Debug("a partner is still counted", "partner", o.member.Name, "error", err)
		select {
		case <-o.p.ctx.Done():
		case <-time.After(o.p.o.Retry):
		}
	}
}

// join gives the partner what it lacks, and has the catalog count it. added tells that the catalog may do so.
func (o *remoteReplica) join(ctx context.Context, l *link) (added bool, err error) {
	for {
		has, err := o.fullSync(ctx, l)
		if err != nil {
			return added, err
		}
		if !added {
			if err := l.gate(o.p.o.Log); err != nil {
				return false, err
			}
			added = true
		}
		err = o.p.o.Catalog.AddReplica(ctx, o.at, o.kept(has))
		if err == nil {
			o.has.Store(&has)
			return true, nil
		}
		if !errors.Is(err, catalog.ShardMissing) {
			return true, err
		}
		sleep(ctx, lookAgain)
	}
}

// kept returns the shards of this node that the partner has.
func (o *remoteReplica) kept(h has) (all []directory.StoredShard) {
	d := o.p.o.Topology.Load()
	for _, n := range slices.Sorted(maps.Keys(h.epochs)) {
		if n < len(d.Assignments) && d.IsLocal(n) {
			all = append(all, directory.StoredShard{Shard: n, Epoch: h.epochs[n]})
		}
	}
	return all
}

// follow looks after a partner that is in sync.
func (o *remoteReplica) follow(ctx context.Context, l *link) error {
	reminded := uint64(0)
	forget := time.NewTicker(outcomesEvery)
	defer forget.Stop()
	compare := time.NewTicker(compareEvery)
	defer compare.Stop()
	slot, grown := rand.IntN(directory.SlotCount), growth(0)
	if err := o.giveBack(ctx, l); err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.over:
			return l.why()
		case <-l.quiet:
			return errSilent
		case <-o.news:
			if err := errors.Join(o.cover(ctx, l), o.giveBack(ctx, l)); err != nil {
				return err
			}
		case g := <-o.switchovers:
			err := g.give(ctx, o, l)
			if g.done <- err; l.why() != nil {
				return l.why()
			}
		case <-compare.C:
			if grown.outgrown(o) {
				return errFull
			}
			if d := o.p.o.Topology.Load(); d.IsLocal(d.Shard(uint16(slot))) {
				standby.SendDigest(o.p.o.Shards[d.Shard(uint16(slot))], slot, o.p.o.Log, l)
			}
			slot = (slot + 1) % directory.SlotCount
		case <-forget.C:
			o.stir() // it may have room by now for what cover has left out
			log := o.p.o.Log
			if from := log.Last(); from != reminded {
				for _, id := range o.p.o.Outcomes() {
					log.RewriteCommit(id)
				}
				log.Flush()
				standby.SendExpireOutcomes(from, l)
				reminded = log.Last()
			}
		}
	}
}

// cover gives the partner the shards that this node has taken over since, and tells the catalog once all partners have
// them.
func (o *remoteReplica) cover(ctx context.Context, l *link) error {
	d := o.p.o.Topology.Load()
	bare := func(a directory.Assignment) bool {
		return a.Primary == d.Self && a.UnderReplicated && (a.PreferredPrimary == 0 || d.ReplicationFactor > 2)
	}
	if !slices.ContainsFunc(d.Assignments, bare) {
		return nil
	}
	h, err := o.fullSync(ctx, l)
	if errors.Is(err, errFull) { // it keeps the shards that it has
		o.warnFull()
		return nil
	}
	if err == nil && d.ReplicationFactor > 2 { // it is a holder until the others have them too
		err = o.p.o.Catalog.AddReplica(ctx, o.at, o.kept(h))
	}
	if err != nil {
		return err
	}
	o.has.Store(&h)
	var all []directory.StoredShard
	for i, a := range d.Assignments {
		if bare(a) && o.p.everywhere(i, a.Epoch) {
			all = append(all, directory.StoredShard{Shard: i, Epoch: a.Epoch})
		}
	}
	if len(all) == 0 {
		return nil // the last of the partners tells
	}
	return o.p.o.Catalog.Cover(ctx, all)
}

// everywhere tells whether all partners that the catalog may count have a shard under an epoch.
func (p *Partners) everywhere(shard int, epoch uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range p.theirs {
		if h, l := o.has.Load(), o.link.Load(); l != nil && l.gating() && (h == nil || h.epochs[shard] != epoch) {
			return false
		}
	}
	return true
}
