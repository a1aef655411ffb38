package replay

import (
	"cmp"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// adopt returns data that has not come by the log.
func adopt(ks *keyspace.Keyspace, makers *keyspace.Makers) *Data {
	return &Data{KS: ks, in: keyspace.NewImport(ks, makers), Unsaved: true}
}

// Inherit does to the copy what the log's owner does when it takes over from the process of, whose log has come to from. It gets
// the shards in epochs, under those, and the sagas. The rest of from is freed. position is how far the log is.
func (r *Replay) ApplyPromotion(from *State, failedIncarnation uint64, epochs map[int]uint64, position uint64) {
	for n, epoch := range epochs { // the order has no effect
		if s, ok := from.Shards[n]; ok {
			d := adopt(s.KS, r.makers)
			r.ApplySnapshot(n, d, 0, nil) // which weighs it
			r.Install(n, d, epoch, 0)
			delete(from.Shards, n)
		}
	}
	for _, p := range from.Prepared {
		p.InheritedFrom, p.Position = cmp.Or(p.InheritedFrom, failedIncarnation), max(position, 1)
		r.addPrepared(p)
	}
	for _, o := range from.Outcomes {
		o.InheritedFrom, o.Position = cmp.Or(o.InheritedFrom, failedIncarnation), position
		r.outcomes = append(r.outcomes, o)
	}
	from.Close()
}

// Handed does to a shard what Take has done, but keeps its data as that of one which was given away.
func (r *Replay) MarkHandedOff(n int) {
	if s := r.shards[n]; s != nil && s.data != nil {
		r.drop(n, &s.handedOff)
		r.setInTransit(n, s.data, true)
		s.handedOff, s.data, s.missing = s.data, nil, true
	}
}

// Peek returns a shard as End would, but without its data. It is the zero value if End would return none.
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

// Outcomes returns how the sagas have ended that r still knows of. The list is r's own.
func (r *Replay) Outcomes() []Outcome { return r.outcomes }

// Sagas returns records that tell another Replay all that r knows of sagas.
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

// SetSagas replaces what r knows of sagas by what Sagas has returned. position is how far the log is.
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

// Unsave makes the data of all shards Unsaved, also of those that are arriving.
func (r *Replay) MarkUnsaved() {
	for _, s := range r.shards { // the order has no effect
		for _, d := range []*Data{s.data, s.arriving} {
			if d != nil {
				d.Unsaved = true
			}
		}
	}
}

// Wait is Replay.Do, and returns when f has run. After an error it does not run.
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
