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
type halves map[int]*moment

// stored is a key that the reference has taken out.
type stored struct {
	db     int
	name   string
	image  []byte
	expiry int64
}

// lose notes the loss of a shard in the sagas that have run on it, and have not committed.
func lose(history []*moment, loss *moment) {
	for _, m := range history {
		if since, ran := m.own[loss.shard]; ran && since == nil && !m.sure && m.op.at.dead {
			m.own[loss.shard] = loss
		}
	}
}

// goBack gives shards their data back that were lost with a saga's half before its moment. The function that it returns undoes that.
func (r *reference) goBack(m *moment) (forth func()) {
	present := map[int][]stored{}
	for i, loss := range m.own { // the order has no effect
		if keys, before := r.lost[loss]; before {
			present[i] = r.exchange(i, keys)
		}
	}
	return func() {
		for i, keys := range present { // likewise
			r.exchange(i, keys)
		}
	}
}

// exchange replaces the keys of a shard, and returns those that it had.
func (r *reference) exchange(index int, keys []stored) (had []stored) {
	var k keyspace.Key
	ks := r.handle.Engine.KS
	for db := range usedDatabases {
		for _, name := range keysOf(r.handle.Engine, db) {
			if r.w.o.Setup.slots.Shard(slot.Of([]byte(name))) == index {
				ks.Key(&k, db, []byte(name))
				at := ks.Peek(&k)
				had = append(had, stored{db, name, ks.AppendImage(nil, at), ks.Expiry(at)})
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
	if !o.unsure || w.o.Disks || w.o.Replicated {
		return
	}
	was := slices.Index(w.history, o.moment)
	at := was + 1
	for at < len(w.history) && !w.history[at].emptied {
		at++
	}
	if was >= 0 && (at == len(w.history) && w.net.losing() || at < len(w.history) && !slices.Contains(o.moment.ran, w.history[at].shard)) {
		w.history = slices.Insert(slices.Delete(w.history, was, was+1), at-1, o.moment)
	}
}
