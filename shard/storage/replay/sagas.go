package replay

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// prepare keeps a saga's changes until its outcome is known.
func (r *Replay) prepare(rec *changelog.Record, at uint64) error {
	p := Prepared{Saga: rec.Saga, RecordCopy: r.spares.get(), Position: at}
	if err := p.Set(rec); err != nil {
		return err
	}
	r.addPrepared(p)
	return nil
}

// spares are the memory of concluded sagas, for those that are prepared next.
type copyPool struct {
	list []changelog.RecordCopy
	free int // how many of the first ones are not needed any more; the operations of the others are still to be carried out
}

// Up to maxSpares are kept, of up to spareBytes each: those of some groups of calls.
const (
	maxSpares  = 8
	spareBytes = 128 << 10
)

func (s *copyPool) get() (c changelog.RecordCopy) {
	if s.free > 0 {
		s.free--
		c = s.list[s.free]
		s.list = slices.Delete(s.list, s.free, s.free+1)
	}
	return c
}

func (s *copyPool) put(c changelog.RecordCopy) {
	if len(s.list) < maxSpares && c.Size() <= spareBytes {
		s.list = append(s.list, c)
	}
}

// promise adds a prepared saga.
func (r *Replay) addPrepared(p Prepared) {
	if i, known := r.sagas[p.Saga]; known { // its record was written again
		r.prepared[i] = Prepared{}
		r.tombstones++
	}
	r.sagas[p.Saga] = len(r.prepared)
	r.prepared = append(r.prepared, p)
}

// disown drops what prepared sagas have changed at a shard that leaves. Who has taken it over knows of them, and this log may
// still get their outcomes.
func (r *Replay) dropPreparedParts(n int) {
	for _, i := range r.sagas { // the order has no effect
		p := &r.prepared[i]
		p.Parts = slices.DeleteFunc(p.Parts, func(part changelog.Part) bool { return part.Shard == n })
	}
}

// conclude makes the changes of a saga that has committed count.
func (r *Replay) applyOutcome(rec *changelog.Record, at uint64) error {
	i, known := r.sagas[rec.Saga]
	r.outcomes = append(r.outcomes, Outcome{rec.Saga, rec.Kind == changelog.Committed, at})
	if !known {
		return nil // it was prepared before the shards were copied, and has its changes there
	}
	p := r.prepared[i]
	r.prepared[i] = Prepared{}
	delete(r.sagas, rec.Saga)
	if r.tombstones++; r.tombstones > len(r.prepared)/2 && r.tombstones >= compactThreshold {
		r.compact()
	}
	if r.workers.inline {
		r.spares.put(p.RecordCopy)
	}
	if rec.Kind == changelog.Aborted {
		return nil
	}
	for i := range p.Parts {
		if err := r.applyPart(changelog.Changes, &p.Parts[i], at); err != nil {
			return err
		}
	}
	return nil
}

// maxAtOnce is how many bytes of operations of prepared sagas Now carries out, which takes some milliseconds.
const maxInlineCommitBytes = 256 << 10

// commitsMuch tells whether records commit prepared sagas with more than that. A commit is short whatever it stands for.
func (r *Replay) commitsLargeSaga(records []byte) bool {
	if len(r.sagas) == 0 {
		return false
	}
	size := 0
	_ = changelog.Each(records, func(rec *changelog.Record) error { // who carries them out meets the error, too
		if i, known := r.sagas[rec.Saga]; known && rec.Kind == changelog.Committed {
			for _, p := range r.prepared[i].Parts {
				size += len(p.Operations)
			}
		}
		return nil
	})
	return size > maxInlineCommitBytes
}

// keptGone is from how many concluded sagas on their memory is used again.
const compactThreshold = 256

// tidy removes concluded sagas from the list of prepared ones.
func (r *Replay) compact() {
	r.prepared, r.tombstones = slices.DeleteFunc(r.prepared, func(p Prepared) bool { return p.Position == 0 }), 0
	for i := range r.prepared {
		r.sagas[r.prepared[i].Saga] = i
	}
}

// Forget drops the outcomes of records up to a position, for which nobody can ask any more, or which were recorded again.
func (r *Replay) ExpireOutcomes(position uint64) {
	n, _ := slices.BinarySearchFunc(r.outcomes, position+1, func(o Outcome, at uint64) int {
		switch {
		case o.Position < at:
			return -1
		case o.Position > at:
			return 1
		}
		return 0
	})
	r.outcomes = slices.Clone(r.outcomes[n:])
}

// Settled returns the copy of a shard, to be read until r is used again. It is nil if that is not there under this epoch, if something
// is still to be carried out, or if a prepared saga has changed the shard: its client may have its reply.
func (r *Replay) ReadableKeyspace(n int, epoch uint64) *keyspace.Keyspace {
	d := r.Data(n, epoch)
	if d == nil || !r.workers.idle() || r.workers.err() != nil {
		return nil
	}
	for _, i := range r.sagas { // the order has no effect
		if slices.ContainsFunc(r.prepared[i].Parts, func(p changelog.Part) bool { return p.Shard == n }) {
			return nil
		}
	}
	d.Finish()
	return d.KS
}
