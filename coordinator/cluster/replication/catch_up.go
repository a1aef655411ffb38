package replication

import (
	"context"
	"errors"
	"math"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// endOfLog stands for whatever position the log has reached when a link begins to stream it.
const endOfLog = math.MaxUint64

var (
	errBacklogTrimmed = errors.New("backlog no longer has the records that the replica needs")
	errOutrun         = errors.New("the log grows faster than the replica catches up")
)

// catchUp starts to stream the log on a new link. If the writes outrun the replica, the next link resets it.
func (r *remoteReplica) catchUp(ctx context.Context, l *replicaLink, hasStaleCopies bool) error {
	mgr := r.mgr
	from, err := r.chooseStart(ctx, l, hasStaleCopies)
	if err != nil {
		return errors.Join(err, l.cause())
	}
	fullSyncBytes := int64(0)
	for _, h := range mgr.opts.Shards.All() {
		if mgr.opts.Topology.Load().AssignmentOf(h.Index).Wanted.Contains(r.id.Member) {
			fullSyncBytes += h.Stats().Used.Load()
		}
	}
	err = l.stream(mgr.opts.Log, &mgr.backlog, from, uint64(max(fullSyncBytes, maxJournaledBacklog)))
	r.outrun.Store(errors.Is(err, errOutrun))
	if r.outrun.Load() {
		mgr.opts.Logger.Warn("replica cannot catch up with the writes, and needs a full sync", "replica", r.member.Name)
	}
	return err
}

// chooseStart returns the position after which a new link must send the log. That is the replica's position from an
// earlier link, if the backlog still covers it. Otherwise the replica is reset. If hasStaleCopies is set, it then
// continues from its copies of the previous log, or else receives the whole backlog, because it may have the copies
// from which the log has opened shards.
func (r *remoteReplica) chooseStart(ctx context.Context, l *replicaLink, hasStaleCopies bool) (uint64, error) {
	mgr := r.mgr
	response, err := l.request(ctx, requestPosition)
	switch position := response.GetPosition(); {
	case err != nil:
		return 0, err
	case position == 0:
	case mgr.backlog.covers(position) && !r.outrun.Load():
		mgr.counters.resumed.Add(1)
		l.carry(response.GetShards())
		return position, nil
	default:
		mgr.counters.expired.Add(1)
		if _, err := l.request(ctx, requestRelease); err != nil {
			return 0, err
		}
	}
	l.Enqueue([]byte{frameReset})
	if !hasStaleCopies || r.outrun.Load() {
		return endOfLog, nil
	}
	if from, ok, err := r.continuePreviousLog(ctx, l); ok || err != nil {
		return from, err
	}
	return mgr.backlog.oldest(), nil
}

// carry makes the link carry the shards that the replica has named.
func (l *replicaLink) carry(shards []uint32) {
	l.withFilter(func(f *changelog.Filter) {
		for _, n := range shards {
			if n < topology.MaxShards {
				f.Carry(int(n))
			}
		}
	})
}

// stream sends the records after the position from, and then makes the link a reader of the log. Those that are no
// longer in memory come from the journal, at the pace of the replica. The error is errOutrun if the replica's lag grows
// by more than maxSetback bytes.
func (l *replicaLink) stream(log *changelog.Log, b *backlog, from, maxSetback uint64) error {
	if log.Last() == 0 {
		log.LogEmpty() // A position of 0 means that a replica has nothing.
	}
	leastLag := uint64(math.MaxUint64)
	for !l.tryFollow(log, b, from) {
		if b.journal == nil || !b.journal.HasLog(from) {
			return errBacklogTrimmed
		}
		err := b.journal.ReadLog(from, func(records []byte, end uint64) error {
			lag := log.Last() - end
			leastLag = min(leastLag, lag)
			if lag-leastLag > maxSetback {
				return errOutrun
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.awaitShortQueue()
			l.sendRecords(records, end, false)
			from = end
			return l.err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// tryFollow is like stream, but does nothing and returns false unless all those records are in memory.
func (l *replicaLink) tryFollow(log *changelog.Log, b *backlog, from uint64) (ok bool) {
	log.Barrier(func(position uint64) {
		var missed []chunk
		if missed, ok = b.since(from); !ok {
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, c := range missed {
			l.sendRecords(c.records, c.end, true)
		}
		l.sendRecords(nil, position, true) // This tells the replica its position.
		l.log = log.AddReaderAtBarrier(l.onRecords)
	})
	return ok
}

// isFollowing reports whether stream has finished.
func (l *replicaLink) isFollowing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log != nil
}

// trimBacklog gives up the records that no replica needs. The caller must hold mgr.mu.
func (mgr *Manager) trimBacklog() {
	needed, lagging := mgr.opts.Log.Last(), false
	for _, replica := range mgr.remote { // iteration order does not matter
		if l := replica.link.Load(); l != nil {
			needed, lagging = min(needed, l.ackedPosition()), lagging || !l.isFollowing()
		} else if position := replica.lastPosition.Load(); position > 0 {
			needed, lagging = min(needed, position), true
		}
	}
	if mgr.awaitsStaleMember(mgr.opts.Topology.Load()) {
		needed, lagging = 0, true
	}
	mgr.backlog.trim(needed, lagging)
}

// awaitsStaleMember reports whether one of this node's shards has a stale member that is expected to catch up, but has
// no link, as during its graceful restart. The caller must hold mgr.mu.
func (mgr *Manager) awaitsStaleMember(topo *topology.Topology) bool {
	for i := range topo.Assignments {
		a := &topo.Assignments[i]
		isAwaited := func(n topology.MemberNumber) bool {
			return a.Wanted.Contains(n) && (mgr.remote[n] == nil || mgr.remote[n].link.Load() == nil)
		}
		if a.Primary == topo.Self && a.Stale.Filter(isAwaited).Len() > 0 {
			return true
		}
	}
	return false
}
