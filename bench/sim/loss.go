package sim

import (
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// Without copies and disks a coordinator's node may be lost with its own half of a saga, which was prepared. Another participant may
// get its locks only after the lost shards are open again. It cannot tell whether the client has its reply, so it commits. The saga
// then has two moments: its lost half ran on the data from before the loss and is gone with that, and the other half runs now. The
// replay does just that. It does so for no other saga: a coordinator that lives on must notice that a participant is lost.

// halves has the shards on which a saga has run at its coordinator's own process, each with the moment of its loss since then, or nil.
type localShardLosses map[int]*historyEntry

// stored is a key that the reference has taken out.
type savedKey struct {
	db     int
	name   string
	image  []byte
	expiry int64
}

// lose notes the loss of a shard in the sagas that have run on it, and have not committed.
func markShardLoss(history []*historyEntry, loss *historyEntry) {
	for _, m := range history {
		if since, ran := m.localShards[loss.shard]; ran && since == nil && !m.definite && m.op.at.dead {
			m.localShards[loss.shard] = loss
		}
	}
}

// goBack gives shards their data back that were lost with a saga's half before its moment. The function that it returns undoes that.
func (r *reference) restoreLostShards(m *historyEntry) (undo func()) {
	present := map[int][]savedKey{}
	for i, loss := range m.localShards { // the order has no effect
		if keys, before := r.lost[loss]; before {
			present[i] = r.swapShard(i, keys)
		}
	}
	return func() {
		for i, keys := range present { // likewise
			r.swapShard(i, keys)
		}
	}
}

// exchange replaces the keys of a shard, and returns those that it had.
func (r *reference) swapShard(index int, keys []savedKey) (had []savedKey) {
	var k keyspace.Key
	ks := r.handle.Engine.KS
	for db := range usedDatabases {
		for _, name := range keysOf(r.handle.Engine, db) {
			if r.w.o.Setup.slots.Shard(slot.Of([]byte(name))) == index {
				ks.Key(&k, db, []byte(name))
				at := ks.Peek(&k)
				had = append(had, savedKey{db, name, ks.AppendImage(nil, at), ks.Expiry(at)})
				ks.Remove(&k, at)
			}
		}
	}
	for _, s := range keys {
		ks.Key(&k, s.db, []byte(s.name))
		ks.PutImage(&k, shard.Makers(), s.image, s.expiry)
	}
	return had
}

// postpone is for a saga that commits as a participant was lost which never got its order, and counts as a yes. The others have kept their locks
// until then, so its moment is just before that loss.
func (w *World) postponeUntilLoss(o *op) {
	if !o.unknown || w.o.Disks || w.o.Replicated {
		return
	}
	was := slices.Index(w.history, o.point)
	at := was + 1
	for at < len(w.history) && !w.history[at].emptied {
		at++
	}
	if was >= 0 && (at == len(w.history) && w.net.recentDataLoss() || at < len(w.history) && !slices.Contains(o.point.shards, w.history[at].shard)) {
		w.history = slices.Insert(slices.Delete(w.history, was, was+1), at-1, o.point)
	}
}
