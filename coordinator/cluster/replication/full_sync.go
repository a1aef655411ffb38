package replication

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// fullSync sends missing shards until the replica has them all, and returns the replica's inventory.
func (r *remoteReplica) fullSync(ctx context.Context, l *replicaLink) (shardInventory, error) {
	for {
		// The replica may create a shard as soon as it receives the shard-opened record, so check that the shards are
		// open before requesting its inventory.
		layout, opened := r.mgr.opts.Topology.Load().LayoutVersion(), r.shardsOpen()
		r.mgr.opts.Log.Flush()
		inventory, err := l.inventory(ctx, requestInventory)
		if err != nil {
			return inventory, err
		}
		missing, wait := r.missingShards(inventory)
		if !opened || r.mgr.opts.Topology.Load().LayoutVersion() != layout {
			missing, wait = nil, true
		}
		if len(missing) == 0 && !wait {
			return inventory, nil
		}
		if err := checkHeadroom(ctx, r, l, missing, true); err != nil {
			return inventory, err
		}
		if err := r.sendShards(ctx, l, missing); err != nil {
			return inventory, err
		}
		if len(missing) == 0 {
			select {
			case <-ctx.Done():
				return inventory, context.Cause(ctx)
			case <-l.done:
				return inventory, l.cause()
			case <-time.After(pollInterval):
			}
		}
	}
}

// shardsOpen reports whether all shards that the topology assigns to this node are open.
func (r *remoteReplica) shardsOpen() bool {
	topo := r.mgr.opts.Topology.Load()
	return !slices.ContainsFunc(r.mgr.opts.Shards.All(), func(s *shard.Handle) bool {
		return topo.IsLocal(s.Index) && s.RemotePrimary() != 0
	})
}

// missingShards returns the local shards that the replica does not hold. wait is true if a shard that is not open yet
// may also need a full sync.
func (r *remoteReplica) missingShards(inventory shardInventory) (list []*shard.Handle, wait bool) {
	topo := r.mgr.opts.Topology.Load()
	for i, s := range r.mgr.opts.Shards.All() {
		a := topo.AssignmentOf(i)
		switch state := s.State(); {
		case !r.switchbackOnly && state.Closed && state.Importing && !inventory.importing[i]:
			// The catalog assumes that in-sync replicas hold the shard once the move commits.
			wait = true
		case a.PreferredPrimary != r.id.Member &&
			(a.PreferredPrimary != 0 && topo.IsUnderReplicated(i) || r.switchbackOnly):
			// The preferred primary still has its data from before the switchover.
		case !state.Closed:
			if inventory.epochs[i] != state.Epoch {
				list = append(list, s)
			}
		case topo.IsLocal(i):
			wait = true
		}
	}
	return list, wait
}

// syncProgress is the progress of a full sync.
type syncProgress struct {
	began              time.Time
	shard              int           // the shard being sent
	keysSent, keysLeft int64         // keys in the completed shards and in the remaining shards
	took               time.Duration // time spent on the shards already sent
}

// sendShards sends snapshots of the given shards to the replica.
func (r *remoteReplica) sendShards(ctx context.Context, l *replicaLink, shards []*shard.Handle) error {
	defer r.progress.Store(nil)
	st := syncProgress{began: time.Now()}
	for i, s := range shards {
		// The headroom may have shrunk since the last check.
		if err := checkHeadroom(ctx, r, l, shards[i:i+1], false); err != nil {
			return err
		}
		st.shard, st.keysLeft = s.Index, 0
		for _, s := range shards[i:] {
			st.keysLeft += s.Stats().Keys.Load()
		}
		r.progress.Store(new(st))
		if i == 0 {
			r.mgr.opts.Logger.Info("full sync started", "replica", r.member.Name, "shards", len(shards), "keys",
				st.keysLeft)
		}
		if err := mirror.FullSync(ctx, s, l, r.mgr.opts.CommandCount); err != nil &&
			!errors.Is(err, shard.ErrShardMoved) {
			return err
		}
		r.mgr.counters.fullSyncs.Add(1)
		st.keysSent, st.took = st.keysSent+s.Stats().Keys.Load(), time.Since(st.began)
	}
	return nil
}

// SyncProgress returns the progress of the running full syncs. Progress within the current shard is estimated from the
// speed of the previous shards.
func (mgr *Manager) SyncProgress() (moves []cluster.Move) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	for _, replica := range mgr.remote { // iteration order does not matter
		if st := replica.progress.Load(); st != nil && st.took > 0 {
			age := time.Since(st.began)
			estimated := min(int64(float64(st.keysSent)*float64(age-st.took)/float64(st.took)), st.keysLeft)
			moves = append(moves, cluster.Move{
				Shard: st.shard, Age: age.Milliseconds(), Keys: st.keysSent + estimated,
				KeysLeft: st.keysLeft - estimated,
			})
		}
	}
	return moves
}
