package replication

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// maxFullSyncs is how many snapshots a node sends at a time, and how many it receives.
const maxFullSyncs = 2

// syncSlots limits the full syncs in one direction. The zero value has all slots free. It is safe for concurrent use.
type syncSlots struct {
	mu      sync.Mutex
	holders map[any]int64 // the memory that the snapshot on each link will need, in bytes
}

// acquire gives a slot to a link, and reports whether there was one. The last slot is kept for a repair. If the link's
// snapshot needs memory, headroom must suffice for it and for those of the other links.
func (s *syncSlots) acquire(link any, repair bool, bytes, headroom int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.holders, link)
	if free := maxFullSyncs - len(s.holders); free == 0 || free == 1 && !repair {
		return false
	}
	for _, reserved := range s.holders {
		headroom -= reserved
	}
	if bytes > max(headroom, 0) {
		return false
	}
	if s.holders == nil {
		s.holders = map[any]int64{}
	}
	s.holders[link] = bytes
	return true
}

// release frees the slot of a link, if it has one.
func (s *syncSlots) release(link any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.holders, link)
}

const (
	// laggingBytes is how much a replica may have left to apply before a full sync yields to it. Applying that much of
	// a large sorted set, which is the slowest of the common types, takes about 50 ms.
	laggingBytes = 512 << 10
	// laggingDelay then precedes each chunk of the snapshot. The sync does not stop, because clients alone may keep the
	// replica behind.
	laggingDelay = 5 * time.Millisecond
)

// yieldingLink is a mirror.Link that sends a snapshot no faster than the replica applies it. The replica acknowledges
// frames when they arrive, and applying them can take ten times as long as producing them. If they piled up, the
// replica would have to stop reading, and all writes of the primary would wait.
type yieldingLink struct{ *replicaLink }

// Send implements mirror.Link.
func (l yieldingLink) Send(frame []byte) error {
	l.mu.Lock()
	lags := l.replicaLags
	l.mu.Unlock()
	if lags {
		time.Sleep(laggingDelay)
	}
	return l.replicaLink.Send(frame)
}

// inspect carries out a primary.Inspect.
func (r *remoteReplica) inspect(
	ctx context.Context, l *replicaLink, shards []primary.Shard,
) (held, missing []primary.Shard, err error) {
	// The replica may create a shard from the record that opens it, so that record must precede the request.
	var open []primary.Shard
	for _, s := range shards {
		if state := r.mgr.opts.Shards.Get(s.Number).State(); !state.Closed && state.Epoch == s.Epoch {
			open = append(open, s)
		}
	}
	r.mgr.opts.Log.Flush()
	response, err := l.request(ctx, requestInventory)
	if err != nil {
		return nil, nil, err
	}
	l.assertCarries(response.GetEpochs())
	for _, s := range open {
		if response.GetEpochs()[uint32(s.Number)] == s.Epoch {
			held = append(held, s)
		} else if s.Wanted {
			missing = append(missing, s)
		}
	}
	if missing == nil {
		r.progress.Store(nil)
	}
	return held, missing, nil
}

// removeShards carries out a primary.RemoveShards. Each record is logged by its shard's actor, so that it follows the
// record that closes a shard that has left, and cannot follow one that opens a shard that is selected again.
func (r *remoteReplica) removeShards(l *replicaLink) {
	var shards []int
	l.withFilter(func(f *changelog.Filter) { shards = f.Unselected() })
	var logged sync.WaitGroup
	for _, n := range shards {
		remove := func() {
			defer logged.Done()
			selected := false
			l.withFilter(func(f *changelog.Filter) { selected = f.Selects(n) })
			if !selected {
				r.mgr.opts.Log.LogReplicaRemoved(n, r.id.Member)
			}
		}
		logged.Add(1)
		if n < len(r.mgr.opts.Shards.All()) {
			r.mgr.opts.Shards.Get(n).Ping(remove)
		} else {
			remove()
		}
	}
	logged.Wait()
	r.mgr.opts.Log.Flush()
}

// free carries out a primary.Free. The replica closes the link instead of responding.
func (r *remoteReplica) free(ctx context.Context, l *replicaLink, epoch uint64) {
	if l.awaitTopology(ctx, epoch) == nil {
		_, _ = l.request(ctx, requestFree)
	}
}

// sendDigest sends the digest of the next slot that the replica holds.
func (r *remoteReplica) sendDigest(l *replicaLink) {
	topo := r.mgr.opts.Topology.Load()
	for range topo.Shards() {
		n := topo.Shard(uint16(r.digestSlot))
		if topo.IsLocal(n) && topo.Assignments[n].InSync.Contains(r.id.Member) {
			mirror.SendDigest(r.mgr.opts.Shards.Get(n), r.digestSlot, r.mgr.opts.Log, l)
			r.digestSlot = (r.digestSlot + 1) % topology.SlotCount
			return
		}
		first, count := topo.Range(n)
		r.digestSlot = (first + count) % topology.SlotCount
	}
}

// syncProgress is the progress of a full sync.
type syncProgress struct {
	began, shardBegan  time.Time
	shard              int           // the shard being sent
	keysSent, keysLeft int64         // keys in the completed shards and in the remaining shards
	took               time.Duration // time spent on the shards already sent
}

// send carries out a primary.Send. Cancelling snapshotCtx ends the snapshot without affecting the link.
func (r *remoteReplica) send(ctx, snapshotCtx context.Context, l *replicaLink, shards []primary.Shard) error {
	next, mgr := shards[0], r.mgr
	if !mgr.outgoing.acquire(l, next.Repair, 0, 0) {
		return primary.ErrBusy
	}
	defer mgr.outgoing.release(l)
	if err := r.requestFullSync(ctx, l, next); err != nil {
		if errors.Is(err, primary.ErrFull) { // The speed so far does not say when the sync will end.
			r.progress.Store(nil)
		}
		return err
	}
	progress, h, began := r.startProgress(shards), mgr.opts.Shards.Get(next.Number), time.Now()
	l.withFilter(func(f *changelog.Filter) { f.Carry(next.Number) })
	replicaCommands := uint64(0)
	commandCount := func() uint64 { // The count rises while either node serves clients, which paces the sync.
		if mgr.opts.Topology.Load().SpreadsForMemory {
			return 0
		}
		if l.isReplicaBusy() {
			replicaCommands++
		}
		return mgr.opts.CommandCount() + replicaCommands
	}
	urgent := next.Repair && next.Copies == 1
	switch err := mirror.FullSync(snapshotCtx, h, yieldingLink{l}, commandCount, urgent); {
	case err == nil:
		mgr.counters.fullSyncs.Add(1)
		keys := h.Stats().Keys.Load()
		progress.keysSent, progress.keysLeft = progress.keysSent+keys, max(progress.keysLeft-keys, 0)
		progress.took += time.Since(began)
		progress.shardBegan = time.Now()
		r.progress.Store(&progress)
	case !errors.Is(err, shard.ErrShardMoved) && snapshotCtx.Err() == nil:
		return err
	}
	return nil
}

// requestFullSync asks the replica for permission to send a shard. It returns primary.ErrFull unless the replica has
// room for it, or has held it as its primary. A sync that only balances the cluster must fit within maxmemory, and so
// must a replica that has been dropped for its growth.
func (r *remoteReplica) requestFullSync(ctx context.Context, l *replicaLink, s primary.Shard) error {
	topo := r.mgr.opts.Topology.Load()
	first, _ := topo.Range(s.Number)
	isDraining := slices.ContainsFunc(topo.Assignments[s.Number].InSync.Members(), func(n topology.MemberNumber) bool {
		return topo.Member(n).State == topology.Leaving
	})
	request := &troupev1.ReplicaRequest{
		Kind: requestFullSync, Repair: s.Repair, FirstSlot: uint32(first),
		MayOverdraw: (s.Repair || isDraining) && !r.outgrown.Load(),
	}
	if !s.Preferred {
		request.Bytes = max(r.mgr.opts.Shards.Get(s.Number).UsedMemory(), 1)
	}
	response, err := l.call(ctx, request)
	switch {
	case response.GetFull():
		return primary.ErrFull
	case response.GetBusy():
		return primary.ErrBusy
	}
	return err
}

// startProgress records that the first of the given shards is about to be sent, and returns the progress so far.
func (r *remoteReplica) startProgress(shards []primary.Shard) syncProgress {
	var keys int64
	for _, s := range shards {
		keys += r.mgr.opts.Shards.Get(s.Number).Stats().Keys.Load()
	}
	progress := syncProgress{began: time.Now()}
	if last := r.progress.Load(); last != nil {
		progress = *last
	} else {
		r.mgr.opts.Logger.Info("full sync started", "replica", r.member.Name, "shards", len(shards), "keys", keys)
	}
	progress.shard, progress.shardBegan, progress.keysLeft = shards[0].Number, time.Now(), keys
	r.progress.Store(new(progress))
	return progress
}

// SyncProgress returns the progress of the running full syncs. Progress within the current shard is estimated from the
// speed of the previous shards.
func (mgr *Manager) SyncProgress() (moves []cluster.Move) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	for _, replica := range mgr.remote { // iteration order does not matter
		if st := replica.progress.Load(); st != nil && st.took > 0 {
			keysPerSecond := float64(st.keysSent) / st.took.Seconds()
			estimated := min(int64(keysPerSecond*time.Since(st.shardBegan).Seconds()), st.keysLeft)
			moves = append(moves, cluster.Move{
				Shard: st.shard, Age: time.Since(st.began).Milliseconds(), Keys: st.keysSent + estimated,
				KeysLeft: st.keysLeft - estimated,
			})
		}
	}
	return moves
}
