package replay

import (
	"github.com/troupedb/troupe/shard/keyspace"
)

// adopt wraps a keyspace whose contents did not come from the log.
func adopt(ks *keyspace.Keyspace, makers *keyspace.Makers) *Data {
	return &Data{KS: ks, importer: keyspace.NewImport(ks, makers), Unsaved: true, NeverSaved: true}
}

// ApplyPromotion mirrors a failover on a surviving replica. r replicates the node that has been promoted, and src is
// the result of replaying the failed primary's log. r takes each shard that has an entry in epochs, under that epoch.
// The rest of src is freed.
func (r *Replay) ApplyPromotion(src *State, epochs map[int]uint64) {
	for n, epoch := range epochs { // iteration order does not matter
		if s, ok := src.Shards[n]; ok {
			d := adopt(s.KS, r.makers)
			r.ApplySnapshot(n, d, 0, nil) // charges its memory
			r.Install(n, d, epoch, 0)
			delete(src.Shards, n)
		}
	}
	src.Close()
}

// MarkHandedOff stops applying records to shard n and marks its data as handed off. Unlike Detach, it keeps the data in
// the Replay.
func (r *Replay) MarkHandedOff(n int) {
	if s := r.shards[n]; s != nil && s.data != nil {
		r.drop(n, &s.handedOff)
		r.setInTransit(n, s.data, true)
		s.handedOff, s.data, s.missing = s.data, nil, true
	}
}

// Peek returns the Shard that Finish would return for n, but without its data. The result is the zero value if Finish
// would omit the shard.
func (r *Replay) Peek(n int) Shard {
	switch s := r.shards[n]; {
	case s == nil:
		return Shard{}
	case s.data != nil:
		return Shard{Epoch: s.epoch}
	default:
		return Shard{Move: s.finishedMove}
	}
}

// LastEpoch returns the last epoch in which the primary served shard n, or 0.
func (r *Replay) LastEpoch(n int) uint64 {
	if s := r.shards[n]; s != nil {
		return s.epoch
	}
	return 0
}

// MarkUnsaved sets Data.Unsaved on all shards. On those that are arriving, it also sets Data.NeverSaved.
func (r *Replay) MarkUnsaved() {
	for _, s := range r.shards { // iteration order does not matter
		if s.data != nil {
			s.data.Unsaved = true
		}
		if s.arriving != nil {
			s.arriving.Unsaved, s.arriving.NeverSaved = true, true
		}
	}
}

// DoAndWait runs f in order with shard n's operations, as Do does, and waits for it to finish. If the replay has
// failed, DoAndWait returns the error and f does not run.
func (r *Replay) DoAndWait(n int, f func()) error {
	if err := r.workers.err(); err != nil {
		return err
	}
	if r.workers.idle() {
		f()
		return nil
	}
	done := make(chan struct{})
	r.Do(n, func() {
		f()
		close(done)
	})
	return r.workers.wait(done)
}
