package replay

import (
	"cmp"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// adopt wraps a keyspace whose contents did not come from the log.
func adopt(ks *keyspace.Keyspace, makers *keyspace.Makers) *Data {
	return &Data{KS: ks, importer: keyspace.NewImport(ks, makers), Unsaved: true}
}

// ApplyPromotion mirrors a failover on a surviving replica. r replicates the node that has been promoted in place of
// failedIncarnation, and src is the result of replaying failedIncarnation's log. r takes all of src's sagas, and each
// shard that has an entry in epochs, under that epoch. The rest of src is freed. position is the current position of
// r's log.
func (r *Replay) ApplyPromotion(src *State, failedIncarnation uint64, epochs map[int]uint64, position uint64) {
	for n, epoch := range epochs { // iteration order does not matter
		if s, ok := src.Shards[n]; ok {
			d := adopt(s.KS, r.makers)
			r.ApplySnapshot(n, d, 0, nil) // charges its memory
			r.Install(n, d, epoch, 0)
			delete(src.Shards, n)
		}
	}
	for _, p := range src.Prepared {
		p.InheritedFrom, p.Position = cmp.Or(p.InheritedFrom, failedIncarnation), max(position, 1)
		r.addPrepared(p)
	}
	for _, o := range src.Outcomes {
		o.InheritedFrom, o.Position = cmp.Or(o.InheritedFrom, failedIncarnation), position
		r.outcomes = append(r.outcomes, o)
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

// Outcomes returns the saga outcomes that r still remembers. The slice belongs to r.
func (r *Replay) Outcomes() []Outcome { return r.outcomes }

// EncodeSagas encodes r's prepared and committed sagas as log records, which RestoreSagas can load into another Replay.
func (r *Replay) EncodeSagas() (records []byte) {
	for _, o := range r.outcomes {
		if o.Committed {
			records = changelog.AppendSaga(records, changelog.Committed, o.Saga, nil, nil)
		}
	}
	for _, p := range r.prepared {
		if p.Position != 0 {
			records = changelog.AppendSaga(records, changelog.Prepared, p.Saga, p.Metadata, p.Parts)
		}
	}
	return records
}

// RestoreSagas replaces r's saga state with the output of EncodeSagas. position is the current position of the log.
func (r *Replay) RestoreSagas(records []byte, position uint64) error {
	r.prepared, r.outcomes, r.tombstones = nil, nil, 0
	clear(r.sagas)
	return changelog.Each(records, func(rec *changelog.Record) error {
		if rec.Kind == changelog.Prepared {
			return r.prepare(rec, max(position, 1))
		}
		return r.applyOutcome(rec, position)
	})
}

// MarkUnsaved sets Data.Unsaved on all shards, including those that are arriving.
func (r *Replay) MarkUnsaved() {
	for _, s := range r.shards { // iteration order does not matter
		for _, d := range []*Data{s.data, s.arriving} {
			if d != nil {
				d.Unsaved = true
			}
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
