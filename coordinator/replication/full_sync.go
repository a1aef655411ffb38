package replication

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// fill gives the partner copies of the shards that it lacks, until it has all of them.
func (r *remoteReplica) fullSync(ctx context.Context, l *replicaLink) (shardInventory, error) {
	for {
		// The partner may have a shard as soon as it hears that this has opened, so it is asked after that.
		layout, opened := r.mgr.opts.Topology.Load().LayoutVersion(), r.shardsOpen()
		r.mgr.opts.Log.Flush()
		b, err := l.request(ctx, frameGetInventory)
		if err != nil {
			return shardInventory{}, err
		}
		h, err := parseInventory(b)
		if err != nil {
			return h, err
		}
		missing, wait := r.missingShards(h)
		if !opened || r.mgr.opts.Topology.Load().LayoutVersion() != layout {
			missing, wait = nil, true
		}
		if len(missing) == 0 && !wait {
			return h, nil
		}
		if err := checkHeadroom(ctx, r, l, missing, true); err != nil {
			return h, err
		}
		if err := r.sendShards(ctx, l, missing); err != nil {
			return h, err
		}
		if len(missing) == 0 {
			select {
			case <-ctx.Done():
				return h, context.Cause(ctx)
			case <-l.done:
				return h, l.cause()
			case <-time.After(pollInterval):
			}
		}
	}
}

// opened tells whether all shards are open that the directory gives this node.
func (r *remoteReplica) shardsOpen() bool {
	d := r.mgr.opts.Topology.Load()
	return !slices.ContainsFunc(r.mgr.opts.Shards, func(s *shard.Handle) bool { return d.IsLocal(s.Index) && s.RemotePrimary() != 0 })
}

// missing returns the shards of this node that the partner lacks. wait tells that others are about to come of which it
// does not get all data by the log.
func (r *remoteReplica) missingShards(h shardInventory) (list []*shard.Handle, wait bool) {
	d := r.mgr.opts.Topology.Load()
	for i, s := range r.mgr.opts.Shards {
		a := &d.Assignments[i]
		s.Call(func(e *engine.Engine) {
			switch {
			case !r.switchbackOnly && e.Closed() && e.Importing(0) && !h.importing[i]: // the catalog relies on it when the move ends
				wait = true
			case a.PreferredPrimary != r.id.Member && (a.PreferredPrimary != 0 && a.UnderReplicated || r.switchbackOnly): // whoever has lent it still has what it had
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
	began              time.Time
	shard              int           // that is being copied
	keysSent, keysLeft int64         // of the shards before it, and of the rest
	took               time.Duration // to copy those before it
}

// copyAll gives the partner copies of these shards.
func (r *remoteReplica) sendShards(ctx context.Context, l *replicaLink, shards []*shard.Handle) error {
	defer r.progress.Store(nil)
	st := syncProgress{began: time.Now()}
	for i, s := range shards {
		if err := checkHeadroom(ctx, r, l, shards[i:i+1], false); err != nil { // others may have taken the room
			return err
		}
		st.shard, st.keysLeft = s.Index, 0
		for _, s := range shards[i:] {
			st.keysLeft += s.Engine.Keys.Load()
		}
		if r.progress.Store(new(st)); i == 0 {
			r.mgr.opts.Logger.Info("a partner is given copies of shards", "partner", r.member.Name, "shards", len(shards), "keys", st.keysLeft)
		}
		if err := standby.FullSync(ctx, s, l.log, l, r.mgr.opts.CommandCount); err != nil && !errors.Is(err, shard.ErrGone) {
			return err
		}
		r.mgr.fullSyncs.Add(1)
		st.keysSent, st.took = st.keysSent+s.Engine.Keys.Load(), time.Since(st.began)
	}
	return nil
}

// Fills tells how far partners are being filled. Within a shard that is an estimate, by the pace of those before.
func (mgr *Manager) SyncProgress() (all []cluster.Move) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	for _, replica := range mgr.remote { // the order has no effect
		if st := replica.progress.Load(); st != nil && st.took > 0 {
			age := time.Since(st.began)
			more := min(int64(float64(st.keysSent)*float64(age-st.took)/float64(st.took)), st.keysLeft)
			all = append(all, cluster.Move{Shard: st.shard, Age: age.Milliseconds(), Keys: st.keysSent + more, KeysLeft: st.keysLeft - more})
		}
	}
	return all
}
