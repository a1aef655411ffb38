package replication

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/replication/replica"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A node with a data directory writes everything that changes its replicas and its table of copies to its journal, in
// the same order as its own log. See docs/internals/storage.md.
//
// An error from Append matters only before an acknowledgement, because the store keeps the entries and writes them once
// the disk works again.
//
// Invariant: the journal and the checkpoints reproduce every replica and every copy that the node has in memory. A
// frame is written before it is acknowledged, and a shard's release before another log can take the shard.

// journalState is a local replica's part in the journal. It is guarded by the replica's mutex.
type journalState struct {
	applied uint64          // the position up to which the applier has finished
	resets  int             // resets that are in the journal but have not been applied
	batch   []persist.Entry // entries that write has yet to append
	offset  uint64          // the journal's offset after the last frame
	// shardsOffset is the journal's offset when the replica last gained a shard. Only the applier uses it.
	shardsOffset uint64
}

// record prepares the journal entry for a frame that is about to be received, if it needs one. It returns an error if
// the disk cannot take it. The caller must hold r.mu.
func (r *localReplica) record(frame []byte) error {
	journal := r.mgr.opts.Journal
	if journal == nil {
		return nil
	}
	e := persist.Entry{Log: r.primary.IncarnationID, Position: r.log.Stored(), Applied: r.journaledProgress()}
	switch records, isRecords := mirror.ParseRecords(frame); {
	case isRecords:
		e.Kind, e.Position, e.Payload = persist.Records, records.End, records.Data
	case mirror.IsSnapshot(frame):
		e.Kind, e.Payload = persist.Snapshot, frame
	case frame[0] == frameReset:
		e.Kind = persist.Discard
	default:
		return nil
	}
	if err := journal.ReplicaErr(); err != nil {
		return err
	}
	r.batch = append(r.batch, e)
	return nil
}

// write appends the entries that record has prepared. The caller must hold r.mu.
func (r *localReplica) write() (err error) {
	if len(r.batch) > 0 {
		r.offset, err = r.mgr.opts.Journal.Append(r.batch...)
		clear(r.batch) // The payloads point into the link's buffer.
		r.batch = r.batch[:0]
	}
	return err
}

// journaledProgress returns persist.Entry.Applied. The caller must hold r.mu.
func (r *localReplica) journaledProgress() uint64 {
	if r.resets > 0 { // The applier is still working on data that the journal has discarded.
		return 0
	}
	return r.applied
}

// handOver puts a shard that has left the replica in the table of copies. It runs on the applier's goroutine.
func (r *localReplica) handOver(shard int, c replay.Shard) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.handOverLocked(shard, c)
}

// handOverLocked is like handOver, for a caller that owns the mirror and holds r.mu.
func (r *localReplica) handOverLocked(shard int, c replay.Shard) {
	switch journal := r.mgr.opts.Journal; {
	case journal == nil || c.KS == nil:
	case r.resets == 0:
		_, _ = journal.Append(persist.ReleaseEntry(shard, c.Epoch, c.Base, r.applied))
	default:
		// The journal no longer has the shard. The catalog does not rely on this copy, because a primary resets a
		// replica only after the replica's node has applied all earlier switchovers; see awaitTopology.
		go c.KS.Close()
		c.KS = nil
	}
	r.mgr.copies.put(shard, c)
}

// writeDiscard records that the node has given up its replica of a log, which ended at position.
func (mgr *Manager) writeDiscard(log topology.IncarnationID, position uint64) {
	if journal := mgr.opts.Journal; journal != nil {
		_, _ = journal.Append(persist.Entry{Kind: persist.Discard, Log: log, Position: position})
	}
}

// writeUnusable records that the replica must not be restored, because the catalog may still list it as in sync. The
// caller must hold r.mu.
func (r *localReplica) writeUnusable() {
	if journal := r.mgr.opts.Journal; journal != nil {
		_, _ = journal.Append(persist.Entry{
			Kind: persist.Unusable, Log: r.primary.IncarnationID, Position: r.log.Stored(),
		})
	}
}

// syncReported makes the records that the replica has reported durable, if the fsync policy promises that. A failover
// may cut the log at that position, and the store still counts as intact after a power failure.
func (r *localReplica) syncReported() error {
	journal := r.mgr.opts.Journal
	if journal == nil || journal.Policy() != persist.Always {
		return nil
	}
	return journal.SyncTo(journal.Offset())
}

// writeFree records that the table of copies has freed a copy.
func (mgr *Manager) writeFree(shard int, base topology.Base) {
	if journal := mgr.opts.Journal; journal != nil {
		_, _ = journal.Append(persist.FreeEntry(shard, base))
	}
}

// noteNewShard is called by the applier when the replica may have gained a shard.
func (r *localReplica) noteNewShard() {
	if journal := r.mgr.opts.Journal; journal != nil {
		r.shardsOffset = journal.Offset()
	}
}

// syncShards syncs the entries that delivered the replica's shards, before the primary and the catalog rely on them. A
// power failure may then cost the latest changes, but not a whole shard. It runs on the applier's goroutine.
func (r *localReplica) syncShards() error {
	if journal := r.mgr.opts.Journal; journal != nil && journal.Policy() != persist.Never {
		r.setBlocked(true)
		defer r.setBlocked(false)
		return journal.SyncTo(r.shardsOffset)
	}
	return nil
}

// Restore takes ownership of the replicas and the copies that the previous incarnation left on disk. It must be called
// before any other method, with a topology that includes this node's join. Unless the node has rejoined as the same
// member, it frees them at once, because their logs' IDs may come from another cluster.
func (mgr *Manager) Restore(copies persist.Copies, topo *topology.Topology, rejoined bool) {
	if !rejoined {
		for log, loaded := range copies.Replicas { // iteration order does not matter
			mgr.writeDiscard(log, loaded.Stored)
		}
		for _, s := range copies.Released {
			mgr.writeFree(s.Index, s.Base)
		}
		copies.Close()
	}
	for _, s := range copies.Released {
		mgr.copies.put(s.Index, s.Shard)
	}
	for log, loaded := range copies.Replicas { // iteration order does not matter
		primary := topology.Replica{IncarnationID: log}
		if m := topo.ByIncarnation(log); m != nil {
			primary.Member = m.Number
		}
		r := newLocalReplica(primary, mgr, mgr.lastGrantTo(log), loaded.Mirror)
		r.disconnectedAt.Store(new(time.Now()))
		r.restored.Store(true)
		r.applied = loaded.Applied
		r.log.StartAt(loaded.Applied)
		for _, e := range loaded.Queue {
			if e.Kind == persist.Records {
				r.log.ReceiveRecords(r.buffers.clone(e.Payload), e.Position)
			} else {
				r.log.Receive(replica.Frame, r.buffers.clone(e.Payload))
			}
		}
		mgr.local[log] = r
	}
}

// discardAbandoned gives up the arrivals that a replica without a link does not need, because the replica can be kept
// for a long time, and the journal with it. A primary that reconnects has removed the replica from the in-sync set, and
// sends whatever is missing. discardAbandoned must be called from whenIdle.
func (r *localReplica) discardAbandoned() {
	if r.disconnectedAt.Load() == nil {
		return
	}
	if !slices.ContainsFunc(r.log.Queued(), isSnapshot) {
		r.mirror.DiscardSnapshots()
	}
	// A move that has delivered all its data may have committed. That does not matter if the catalog no longer counts
	// on this replica to have every shard.
	topo := r.mgr.opts.Topology.Load()
	m := topo.ByIncarnation(r.primary.IncarnationID)
	outdated := m != nil && topo.LocalMember() != nil && !isListed(topo, m) &&
		(topo.HasStaleCopy(m.Number, topo.Self) || r.restored.Load())
	if outdated || !slices.ContainsFunc(r.log.Queued(), finishesMove) {
		r.mirror.DiscardMoves(outdated)
	}
}

func finishesMove(e replica.Entry) (found bool) {
	if e.Kind == replica.Records { // Applying the records reports any error in them.
		_ = changelog.Each(e.Data, func(record *changelog.Record) error {
			found = found || record.Kind == changelog.MoveFinished
			return nil
		})
	}
	return found
}

func isSnapshot(e replica.Entry) bool { return e.Kind == replica.Frame && mirror.IsSnapshot(e.Data) }

// RepeatQueues implements persist.CopyHolder.
func (mgr *Manager) RepeatQueues() bool { return mgr.withEachReplica((*localReplica).repeatQueue) }

// Inventory implements persist.CopyHolder.
func (mgr *Manager) Inventory() (persist.Inventory, bool) {
	// A copy that is on its way between two logs is in no list. It has either arrived after the following waits, or it
	// will count as transferred.
	inventory := persist.Inventory{
		Copies: map[int][]persist.Copy{}, Arrivals: map[int][]persist.Arrival{},
		Transferred: mgr.copies.watchTransfers(),
	}
	if mgr.topologyEpoch() != mgr.opts.Topology.Load().Epoch {
		return inventory, false
	}
	var opened sync.WaitGroup
	for _, h := range mgr.opts.Shards.All() {
		opened.Add(1)
		h.Ping(opened.Done)
	}
	opened.Wait()
	ok := mgr.withEachReplica(func(r *localReplica) { r.addTo(&inventory) })
	for _, c := range mgr.copies.list() {
		inventory.Copies[c.Shard] = append(inventory.Copies[c.Shard], c)
	}
	return inventory, ok
}

// withEachReplica calls f from whenIdle for each replica, and waits until those that have closed have released their
// shards. It returns false if a replica has shards that cannot get checkpoints until it has been reset or replaced.
func (mgr *Manager) withEachReplica(f func(*localReplica)) bool {
	for _, r := range mgr.localReplicas() {
		blocked := false
		open := r.whenIdle(func() {
			blocked = r.resets > 0 || r.failure.Load() != nil && len(r.mirror.Epochs()) > 0
			if !blocked {
				f(r)
			}
		})
		if !open {
			<-r.done
		}
		if blocked {
			return false
		}
	}
	return mgr.ctx.Err() == nil // A stopping node frees its replicas, but the journal must keep them.
}

// repeatQueue repeats the replica's queue in the journal. It must be called from whenIdle.
func (r *localReplica) repeatQueue() {
	var queue []persist.Entry
	for _, e := range r.log.Queued() {
		if e.Kind == replica.Records {
			queue = append(queue, persist.Entry{Kind: persist.Records, Position: e.Position, Payload: e.Data})
		} else if isSnapshot(e) {
			queue = append(queue, persist.Entry{Kind: persist.Snapshot, Position: e.Position, Payload: e.Data})
		}
	}
	// If this fails, so does the round.
	_, _ = r.mgr.opts.Journal.Append(persist.QueueEntry(r.primary.IncarnationID, r.log.Stored(), r.applied, queue))
	if r.failure.Load() != nil { // The round may remove the earlier entry.
		r.writeUnusable()
	}
}

// addTo adds the replica's shards and arrivals to an inventory. It must be called from whenIdle.
func (r *localReplica) addTo(inventory *persist.Inventory) {
	r.discardAbandoned()
	log := r.primary.IncarnationID
	for n := range r.mirror.Epochs() { // iteration order does not matter
		inventory.Copies[n] = append(inventory.Copies[n], persist.Copy{Log: log, Shard: n, With: r.withShard(n)})
	}
	inventory.AddArrivals(log, r.mirror, r.applied)
}

// withShard returns persist.Copy.With for one of the replica's shards.
func (r *localReplica) withShard(n int) func(func(*keyspace.Keyspace, uint64, uint64)) {
	return func(f func(ks *keyspace.Keyspace, epoch, position uint64)) {
		r.whenIdle(func() {
			if r.resets == 0 && r.failure.Load() == nil {
				r.mirror.With(n, func(ks *keyspace.Keyspace, epoch uint64) { f(ks, epoch, r.applied) })
			}
		})
	}
}

// AwaitPoint waits until this node's in-sync replicas have received their logs up to a recovery point.
func (mgr *Manager) AwaitPoint(ctx context.Context, point *catalog.RecoveryPoint) error {
	for _, r := range mgr.inSyncReplicas(mgr.opts.Topology.Load()) {
		if err := r.awaitStored(ctx, point.PositionOf(r.primary.IncarnationID).Position); err != nil {
			return err
		}
	}
	return nil
}

// diskDelay returns how long this node's disk has recently delayed commits and acknowledgements.
func (mgr *Manager) diskDelay() time.Duration {
	if mgr.opts.Journal == nil {
		return 0
	}
	return mgr.opts.Journal.CommitDelay().Recent
}
