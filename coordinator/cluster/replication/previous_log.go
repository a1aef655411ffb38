package replication

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// A primary that restarts with an intact store begins a new log at the position where its previous log ended, and its
// journal has both. Its former replicas become stale, and move their shards to the table of copies. Each can therefore
// reopen those copies, and catch up from their position as if only its link had been broken. Only then does the catalog
// list it again.
//
// Invariant I8: a copy is reopened only if it reflects a prefix of the primary's journal, and if the shard has lost no
// data since.

// maxPreviousLag is how many bytes at the end of the previous log are kept for replicas that had not received them.
const maxPreviousLag = 16 << 20

// retainPreviousLog keeps checkpoints from removing the end of the previous log, until the replicas have returned.
func (mgr *Manager) retainPreviousLog() {
	if end := mgr.opts.PreviousLog; end.Log != 0 {
		mgr.backlog.trim(max(end.Position-min(end.Position, maxPreviousLag), mgr.opts.Journal.LogStart()), true)
	}
}

// continuePreviousLog makes a replica that has just been reset reopen its copies of the previous log. It returns their
// position, or false if the replica has none that can catch up.
func (r *remoteReplica) continuePreviousLog(ctx context.Context, l *replicaLink) (from uint64, ok bool, err error) {
	mgr, end := r.mgr, r.mgr.opts.PreviousLog
	if end.Log == 0 {
		return 0, false, nil
	}
	response, err := l.call(ctx, &troupev1.ReplicaRequest{Kind: requestCopies, Log: uint32(end.Log)})
	if err != nil {
		return 0, false, err
	}
	from, epochs := response.GetPosition(), continuedShards(mgr.opts.Topology.Load(), response.GetEpochs())
	record := changelog.ReopenRecord(topology.Base{Log: end.Log, Position: from}, epochs)
	// A replica can be ahead of the journal if the primary has lost power before it had synced its last records.
	if len(epochs) == 0 || from > end.Position || from < uint64(len(record)) || !mgr.backlog.covers(from) {
		return 0, false, nil
	}
	mgr.counters.resumed.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	for n := range epochs { // iteration order does not matter
		l.filter.Carry(n)
	}
	l.sendRecords(record, from, true) // It takes the place of the log up to that position.
	return from, true, nil
}

// continuedShards returns the epochs of those copies from which this node's shards descend without a loss.
func continuedShards(topo *topology.Topology, copies map[uint32]uint64) map[int]uint64 {
	epochs := map[int]uint64{}
	for n := range topo.Assignments {
		a, epoch := &topo.Assignments[n], copies[uint32(n)]
		if a.Primary == topo.Self && a.Matches(topology.StoredShard{Shard: n, Epoch: epoch}) && epoch >= a.LostBefore {
			epochs[n] = epoch
		}
	}
	return epochs
}

// copiesOf responds to a requestCopies. The node has applied the topology in which the log has ended.
func (mgr *Manager) copiesOf(log topology.IncarnationID) (position uint64, epochs map[uint32]uint64) {
	if r := mgr.findLocal(log); r != nil && mgr.opts.Topology.Load().IncarnationEnded(log) {
		select {
		case <-r.done: // The replica releases its shards as it finishes.
		case <-mgr.ctx.Done():
		}
	}
	return mgr.copies.newestOf(log)
}

// newestOf returns the highest position of a log at which copies end, and the epochs of those copies by shard.
func (t *copyTable) newestOf(log topology.IncarnationID) (position uint64, epochs map[uint32]uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	epochs = map[uint32]uint64{}
	for n, c := range t.copies { // iteration order does not matter
		if c.Base.Log != log || c.Base.Position < position {
			continue
		}
		if c.Base.Position > position {
			clear(epochs)
		}
		position, epochs[uint32(n)] = c.Base.Position, c.Epoch
	}
	return position, epochs
}
