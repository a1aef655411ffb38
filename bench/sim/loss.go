package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// Without replicas or disks, a coordinator's node may be lost along with its own prepared half of a saga. A remote
// participant may not acquire its locks until after the lost shards have reopened. That participant cannot know whether
// the client got a reply, so it commits. The saga then has two linearization points. The lost half ran on the old data
// and vanished with it, and the remote half runs now. The replay reproduces this case. It allows two points for no
// other saga, because a surviving coordinator must notice that a participant was lost.

// localShardLosses tracks the shards that a saga used in its coordinator's own process. It maps each shard index to the
// history entry for the shard's subsequent loss, or to nil if the shard was not lost.
type localShardLosses map[int]*historyEntry

// savedKey is a key that was removed from the reference node and can be restored.
type savedKey struct {
	db     int
	name   string
	image  []byte
	expiry int64
}

// markShardLoss records the loss of a shard in the history entries of the uncommitted sagas that ran on that shard.
func markShardLoss(history []*historyEntry, loss *historyEntry) {
	for _, entry := range history {
		if priorLoss, ran := entry.localShards[loss.shard]; ran && priorLoss == nil && !entry.definite &&
			entry.op.proc.dead {
			entry.localShards[loss.shard] = loss
		}
	}
}

// restoreLostShards temporarily restores the old contents of the shards that ran part of the entry's saga but were lost
// before its linearization point. It returns a function that undoes the restore.
func (r *reference) restoreLostShards(entry *historyEntry) (undo func()) {
	currentKeys := map[int][]savedKey{}
	for i, loss := range entry.localShards { // Iteration order does not matter.
		if keys, wasLost := r.lost[loss]; wasLost {
			currentKeys[i] = r.swapShard(i, keys)
		}
	}
	return func() {
		for i, keys := range currentKeys { // Iteration order does not matter.
			r.swapShard(i, keys)
		}
	}
}

// swapShard replaces the keys of a shard and returns the previous ones.
func (r *reference) swapShard(index int, keys []savedKey) (previous []savedKey) {
	var k keyspace.Key
	ks := r.engine.KS
	for db := range usedDatabases {
		for _, name := range keysOf(r.engine, db) {
			if r.w.opts.Setup.slots.Shard(slot.Of([]byte(name))) == index {
				ks.Key(&k, db, []byte(name))
				ref := ks.Peek(&k)
				previous = append(previous, savedKey{db, name, ks.AppendImage(nil, ref), ks.Expiry(ref)})
				ks.Remove(&k, ref)
			}
		}
	}
	for _, s := range keys {
		ks.Key(&k, s.db, []byte(s.name))
		ks.PutImage(&k, shard.Makers(), s.image, s.expiry)
	}
	return previous
}

// postponeUntilLoss handles a saga with a participant that was lost before it received its request. A lost participant
// counts as a yes vote, so the saga commits. The other participants held their locks until the loss, so the saga's
// linearization point moves to just before it.
func (w *World) postponeUntilLoss(o *op) {
	if !o.unknown || w.opts.Disks || w.opts.Replicated {
		return
	}
	index := slices.Index(w.history, o.point)
	lossIndex := index + 1
	for lossIndex < len(w.history) && !w.history[lossIndex].emptied {
		lossIndex++
	}
	if index >= 0 && (lossIndex == len(w.history) && w.net.recentDataLoss() ||
		lossIndex < len(w.history) && !slices.Contains(o.point.shards, w.history[lossIndex].shard)) {
		w.history = slices.Insert(slices.Delete(w.history, index, index+1), lossIndex-1, o.point)
	}
}
