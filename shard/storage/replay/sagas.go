package replay

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// prepare buffers a saga's changes until its outcome is known.
func (r *Replay) prepare(rec *changelog.Record, position uint64) error {
	p := Prepared{Saga: rec.Saga, RecordCopy: r.spares.get(), Position: position}
	if err := p.Set(rec); err != nil {
		return err
	}
	r.addPrepared(p)
	return nil
}

// copyPool keeps the buffers of decided sagas for reuse by sagas that are prepared later.
type copyPool struct {
	list []changelog.RecordCopy
	free int // list[:free] can be reused; the operations of the rest have yet to be applied
}

// The pool keeps up to maxSpares buffers of up to spareBytes each, which is enough for several batches of sagas.
const (
	maxSpares  = 8
	spareBytes = 128 << 10
)

func (p *copyPool) get() (c changelog.RecordCopy) {
	if p.free > 0 {
		p.free--
		c = p.list[p.free]
		p.list = slices.Delete(p.list, p.free, p.free+1)
	}
	return c
}

func (p *copyPool) put(c changelog.RecordCopy) {
	if len(p.list) < maxSpares && c.Size() <= spareBytes {
		p.list = append(p.list, c)
	}
}

// addPrepared registers a prepared saga.
func (r *Replay) addPrepared(p Prepared) {
	if i, known := r.sagas[p.Saga]; known { // the record was logged again
		r.prepared[i] = Prepared{}
		r.tombstones++
	}
	r.sagas[p.Saga] = len(r.prepared)
	r.prepared = append(r.prepared, p)
}

// dropPreparedParts drops the changes that prepared sagas made to a shard that is leaving the node. The new primary
// knows about those sagas, and this log may still receive their outcomes.
func (r *Replay) dropPreparedParts(n int) {
	for _, i := range r.sagas { // iteration order does not matter
		p := &r.prepared[i]
		p.Parts = slices.DeleteFunc(p.Parts, func(part changelog.Part) bool { return part.Shard == n })
	}
}

// applyOutcome records the outcome of a saga, and applies its changes if it committed.
func (r *Replay) applyOutcome(rec *changelog.Record, position uint64) error {
	i, known := r.sagas[rec.Saga]
	r.outcomes = append(r.outcomes, Outcome{rec.Saga, rec.Kind == changelog.Committed, position})
	if !known {
		return nil // the outcome was logged again, or the snapshots already contain the saga's changes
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
		if err := r.applyPart(changelog.Changes, &p.Parts[i], position); err != nil {
			return err
		}
	}
	return nil
}

// maxInlineCommitBytes limits the total size of the prepared operations that TryApplyInline commits. Applying that many
// bytes takes a few milliseconds.
const maxInlineCommitBytes = 256 << 10

// commitsLargeSaga reports whether records commit prepared sagas with more than maxInlineCommitBytes of operations. A
// commit record is short no matter how large its saga is.
func (r *Replay) commitsLargeSaga(records []byte) bool {
	if len(r.sagas) == 0 {
		return false
	}
	size := 0
	// Any error is reported when the records are applied.
	_ = changelog.Each(records, func(rec *changelog.Record) error {
		if i, known := r.sagas[rec.Saga]; known && rec.Kind == changelog.Committed {
			for _, p := range r.prepared[i].Parts {
				size += len(p.Operations)
			}
		}
		return nil
	})
	return size > maxInlineCommitBytes
}

// compactThreshold is the minimum number of tombstones at which r.prepared is compacted.
const compactThreshold = 256

// compact removes the tombstones of decided sagas from r.prepared.
func (r *Replay) compact() {
	r.prepared, r.tombstones = slices.DeleteFunc(r.prepared, func(p Prepared) bool { return p.Position == 0 }), 0
	for i := range r.prepared {
		r.sagas[r.prepared[i].Saga] = i
	}
}

// ExpireOutcomes drops the outcomes that were logged up to position. Each of them either can no longer be queried or
// has since been logged again.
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

// ReadableKeyspace returns the keyspace of a shard, which may be read until r is used again. It returns nil if the
// shard is not present under this epoch or if operations are still being applied. It also returns nil if a prepared
// saga has changed the shard, because the saga's client may already have its reply and a read must not miss those
// changes.
func (r *Replay) ReadableKeyspace(n int, epoch uint64) *keyspace.Keyspace {
	d := r.Data(n, epoch)
	if d == nil || !r.workers.idle() || r.workers.err() != nil {
		return nil
	}
	for _, i := range r.sagas { // iteration order does not matter
		if slices.ContainsFunc(r.prepared[i].Parts, func(p changelog.Part) bool { return p.Shard == n }) {
			return nil
		}
	}
	d.Finish()
	return d.KS
}
