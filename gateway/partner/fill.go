package partner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/standby"
)

// fill gives the partner copies of the shards that it lacks, until it has all of them.
func (o *remoteReplica) fullSync(ctx context.Context, l *link) (has, error) {
	for {
		// The partner may have a shard as soon as it hears that this has opened, so it is asked after that.
		layout, opened := o.p.o.Topology.Load().LayoutVersion(), o.opened()
		o.p.o.Log.Flush()
		b, err := l.request(ctx, frameAsk)
		if err != nil {
			return has{}, err
		}
		h, err := parseHas(b)
		if err != nil {
			return h, err
		}
		missing, wait := o.missing(h)
		if !opened || o.p.o.Topology.Load().LayoutVersion() != layout {
			missing, wait = nil, true
		}
		if len(missing) == 0 && !wait {
			return h, nil
		}
		if err := fits(ctx, o, l, missing, true); err != nil {
			return h, err
		}
		if err := o.copyAll(ctx, l, missing); err != nil {
			return h, err
		}
		if len(missing) == 0 {
			select {
			case <-ctx.Done():
				return h, context.Cause(ctx)
			case <-l.over:
				return h, l.why()
			case <-time.After(lookAgain):
			}
		}
	}
}

// opened tells whether all shards are open that the directory gives this node.
func (o *remoteReplica) opened() bool {
	d := o.p.o.Topology.Load()
	return !slices.ContainsFunc(o.p.o.Shards, func(s *shard.Handle) bool { return d.IsLocal(s.Index) && s.RemotePrimary() != 0 })
}

// missing returns the shards of this node that the partner lacks. wait tells that others are about to come of which it
// does not get all data by the log.
func (o *remoteReplica) missing(h has) (list []*shard.Handle, wait bool) {
	d := o.p.o.Topology.Load()
	for i, s := range o.p.o.Shards {
		a := &d.Assignments[i]
		s.Call(func(e *engine.Engine) {
			switch {
			case !o.guest && e.Closed() && e.Importing(0) && !h.arriving[i]: // the catalog relies on it when the move ends
				wait = true
			case a.PreferredPrimary != o.at.Member && (a.PreferredPrimary != 0 && a.UnderReplicated || o.guest): // whoever has lent it still has what it had
			case !e.Closed():
				if h.epochs[i] != e.Epoch() {
					list = append(list, s)
				}
			case d.IsLocal(i):
				wait = true
			}
		})
	}
	return list, wait
}

// fillState tells how far a partner is being filled.
type syncProgress struct {
	began      time.Time
	shard      int           // that is being copied
	keys, left int64         // of the shards before it, and of the rest
	took       time.Duration // to copy those before it
}

// copyAll gives the partner copies of these shards.
func (o *remoteReplica) copyAll(ctx context.Context, l *link, shards []*shard.Handle) error {
	defer o.filling.Store(nil)
	st := syncProgress{began: time.Now()}
	for i, s := range shards {
		if err := fits(ctx, o, l, shards[i:i+1], false); err != nil { // others may have taken the room
			return err
		}
		st.shard, st.left = s.Index, 0
		for _, s := range shards[i:] {
			st.left += s.Engine.Keys.Load()
		}
		if o.filling.Store(new(st)); i == 0 {
			o.p.o.Logger.Info("a partner is given copies of shards", "partner", o.member.Name, "shards", len(shards), "keys", st.left)
		}
		if err := standby.FullSync(ctx, s, l.log, l, o.p.o.Load); err != nil && !errors.Is(err, shard.ErrGone) {
			return err
		}
		o.p.fullSyncs.Add(1)
		st.keys, st.took = st.keys+s.Engine.Keys.Load(), time.Since(st.began)
	}
	return nil
}

// Fills tells how far partners are being filled. Within a shard that is an estimate, by the pace of those before.
func (p *Partners) SyncProgress() (all []cluster.Move) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.theirs { // the order has no effect
		if st := one.filling.Load(); st != nil && st.took > 0 {
			age := time.Since(st.began)
			more := min(int64(float64(st.keys)*float64(age-st.took)/float64(st.took)), st.left)
			all = append(all, cluster.Move{Shard: st.shard, Age: age.Milliseconds(), Keys: st.keys + more, KeysLeft: st.left - more})
		}
	}
	return all
}
