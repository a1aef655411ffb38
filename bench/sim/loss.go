package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// Without replicas or disks, a coordinator's node may be lost along with its own prepared half of a saga. Another
// participant may acquire its locks only after the lost shards have reopened. That participant cannot know whether the
// client got a reply, so it commits. The saga then has two linearization points: the lost half ran on the data from
// before the loss and vanished with it, and the other half runs now. The replay reproduces exactly that. It allows this
// for no other saga, because a surviving coordinator must notice that a participant was lost.

// localShardLosses has a key for each shard on which a saga ran within its coordinator's process. The value is the
// later loss of that shard, or nil.
type localShardLosses map[int]*historyEntry

// savedKey is a key that was removed from the reference node and can be restored.
type savedKey struct {
	db     int
	name   string
	image  []byte
	expiry int64
}

// markShardLoss records the loss of a shard in the uncommitted sagas that have run on it.
func markShardLoss(history []*historyEntry, loss *historyEntry) {
	for _, entry := range history {
		if since, ran := entry.localShards[loss.shard]; ran && since == nil && !entry.definite && entry.op.proc.dead {
			entry.localShards[loss.shard] = loss
		}
	}
}

// restoreLostShards temporarily restores the shards that held half of the entry's saga and were lost before its
// linearization point. It returns a function that undoes this.
func (r *reference) restoreLostShards(entry *historyEntry) (undo func()) {
	present := map[int][]savedKey{}
	for i, loss := range entry.localShards { // Iteration order does not matter.
		if keys, before := r.lost[loss]; before {
			present[i] = r.swapShard(i, keys)
		}
	}
	return func() {
		for i, keys := range present { // Iteration order does not matter.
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

// postponeUntilLoss handles a saga that commits because a participant that never received its request was lost, which
// counts as a yes vote. The other participants held their locks until then, so the saga's linearization point moves to
// just before that loss.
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
