package replay

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Replay carries out records in their order. One goroutine at a time may use it: it takes them apart, and others carry
// out their operations.
type Replay struct {
	makers  *keyspace.Makers
	partial bool
	// Former returns what a shard had that this node has had last under an epoch, nil: this node does not have that. It may wait.
	PromotedData func(n int, epoch uint64) *keyspace.Keyspace
	// Parted makes End return State.Parted.
	KeepHandedOff bool
	workers       workers
	closed        bool
	shards        map[int]*shard
	prepared      []Prepared
	sagas         map[changelog.Saga]int // index in prepared
	outcomes      []Outcome
	tombstones    int // zero values in prepared
	spares        copyPool
}

// shard is the copy of a shard.
type shard struct {
	data               *Data // nil: the node does not have the shard, or the log not its data
	epoch              uint64
	position           uint64 // what the log has up to there is in data
	missing            bool   // the node has the shard, and its data is still to come, see Put
	changesWithoutData bool   // the log has changes of it without its data, which is an error unless the shard leaves
	handedOff          *Data  // what the shard had when it was closed, see Take
	arriving           *Data  // of the last move, nil: there is none
	finishedMove       uint64 // the number of that, 0: it is not complete
}

// New begins a replay. Close or End must follow. partial tells that the log has begun before the first record: then
// shards are missing until Put brings them.
func New(makers *keyspace.Makers, partial bool) *Replay {
	r := &Replay{makers: makers, partial: partial, shards: map[int]*shard{}, sagas: map[changelog.Saga]int{}}
	r.workers.start()
	return r
}

// Put brings a copy of a shard, under an epoch, which is exact at a position of the log. What is known of the shard so
// far is forgotten.
func (r *Replay) Install(n int, d *Data, epoch, position uint64) {
	s := r.shard(n)
	r.drop(n, &s.data)
	r.drop(n, &s.handedOff)
	s.data, s.epoch, s.position, s.missing = d, epoch, position, false
}

// Fill carries out operations on data that Put will bring. Its shard's number is n.
func (r *Replay) ApplySnapshot(n int, d *Data, time int64, ops []byte) {
	r.workers.send(n, change{to: d, time: time, ops: ops})
}

// Discard frees data that was not put.
func (r *Replay) Discard(n int, d *Data) { r.drop(n, &d) }

// shard returns what is known of a shard.
func (r *Replay) shard(n int) *shard {
	s := r.shards[n]
	if s == nil {
		s = &shard{missing: r.partial}
		r.shards[n] = s
	}
	return s
}

// Has returns the epochs of the shards that are there.
func (r *Replay) Epochs() map[int]uint64 {
	all := map[int]uint64{}
	for n, s := range r.shards {
		if s.data != nil {
			all[n] = s.epoch
		}
	}
	return all
}

// Arriving returns the shards that moves are bringing, and of whose data the log has all so far.
func (r *Replay) Arriving() (all []int) {
	for n, s := range r.shards {
		if s.arriving != nil {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all
}

// Data returns the copy of a shard, nil: it is not there under this epoch. Only functions that Do runs may use its keyspace.
func (r *Replay) Data(n int, epoch uint64) *Data {
	if s := r.shards[n]; s != nil && s.epoch == epoch {
		return s.data
	}
	return nil
}

// Take returns the copy of a shard once everything that has come was carried out, and goes on without it. The log's owner has
// given the shard away, and may have said so in the log. KS is nil if the copy is not there.
func (r *Replay) Detach(n int) (Shard, error) {
	s := r.shards[n]
	if s == nil || s.data == nil && s.handedOff == nil {
		return Shard{}, nil
	}
	data := s.data
	if data == nil {
		data, s.handedOff = s.handedOff, nil
	} else {
		s.data, s.missing = nil, true // what its owner may still write is not needed
	}
	return Shard{Epoch: s.epoch, KS: data.KS}, r.DoAndWait(n, func() {
		data.Finish()
		data.credit(&r.workers.ledger)
	})
}

// Part frees the copies of shards that the log's owner has given away under an epoch before the one that now returns.
func (r *Replay) FreeHandedOff(currentEpoch func(n int) (epoch uint64)) {
	for n, s := range r.shards {
		if s.handedOff != nil && s.epoch < currentEpoch(n) {
			r.drop(n, &s.handedOff)
		}
	}
}

// Do runs f once all earlier operations on a shard were carried out, before later ones.
func (r *Replay) Do(n int, f func()) {
	r.workers.send(n, change{do: f})
	r.workers.flush()
}

// Close waits until everything is carried out, and frees the shards. It does nothing after End.
func (r *Replay) Close() {
	if r.closed {
		return
	}
	r.closed = true
	r.workers.ledger.moveTo(Accounts{}, true)
	r.workers.close()
	for _, s := range r.shards { // the order has no effect
		for _, d := range []*Data{s.data, s.handedOff, s.arriving} {
			if d != nil {
				d.KS.Close()
			}
		}
	}
}

// End waits until everything is carried out, and returns what has come of it. The Replay must not be used any more.
func (r *Replay) Finish() (*State, error) {
	r.workers.ledger.moveTo(Accounts{}, true)
	r.workers.close()
	if err := cmp.Or(r.workers.err(), r.checkComplete()); err != nil {
		r.workers.list = nil
		r.Close()
		return nil, err
	}
	r.closed = true
	r.compact()
	all := &State{Shards: map[int]Shard{}, HandedOff: map[int]Shard{}, Prepared: r.prepared, Outcomes: r.outcomes}
	for n, s := range r.shards {
		if s.handedOff != nil && r.KeepHandedOff {
			s.handedOff.Finish()
			all.HandedOff[n] = Shard{Epoch: s.epoch, KS: s.handedOff.KS}
		} else if s.handedOff != nil {
			s.handedOff.KS.Close()
		}
		switch {
		case s.data != nil:
			s.data.Finish()
			all.Shards[n] = Shard{Epoch: s.epoch, KS: s.data.KS}
		case s.finishedMove != 0:
			s.arriving.Finish()
			all.Shards[n] = Shard{Move: s.finishedMove, KS: s.arriving.KS}
			continue
		}
		if s.arriving != nil {
			s.arriving.KS.Close()
		}
	}
	return all, nil
}

// Records carries out records, which end at a position. Their memory must not change any more.
func (r *Replay) Apply(records []byte, end uint64) error {
	start := end - uint64(len(records))
	return changelog.Each(records, func(rec *changelog.Record) error {
		at := start + uint64(rec.End)
		switch rec.Kind {
		case changelog.Prepared:
			return r.prepare(rec, at)
		case changelog.Committed, changelog.Aborted:
			return r.applyOutcome(rec, at)
		case changelog.OutcomesExpired:
			r.ExpireOutcomes(rec.Until)
			return nil
		}
		return rec.Parts(func(p *changelog.Part) error { return r.applyPart(rec.Kind, p, at) })
	})
}

// Now is Records for a few records, which the caller's goroutine carries out, and keeps the memory of. It returns
// false, and does nothing, if earlier ones are still to be carried out, or if these commit a large saga.
func (r *Replay) TryApplyInline(records []byte, end uint64) (done bool, err error) {
	if !r.workers.idle() || r.commitsLargeSaga(records) {
		return false, nil
	}
	r.workers.inline = true
	err = r.Apply(records, end)
	r.workers.applyInline()
	r.workers.inline, r.spares.free = false, len(r.spares.list)
	if err == nil {
		err = r.workers.err()
	}
	return true, err
}

// collectAtOnce is how many elements of each shard Collect frees. That takes about 100 µs.
const collectBatch = 2000

// Collect frees some of what was deleted, on the caller's goroutine, and tells whether there is more. Records do that too,
// but a shard may get none for long. It does nothing while some are being carried out.
func (r *Replay) Collect() (more bool) {
	if r.closed || !r.workers.idle() {
		return false
	}
	for _, s := range r.shards { // the order has no effect
		if d := s.data; d != nil {
			d.KS.Collect(collectBatch)
			d.KS.Trim()
			d.charge(&r.workers.ledger, 1) // also data that came by Former, and has not changed since
			more = more || d.KS.HasGarbage()
		}
	}
	return more
}

// Flush makes the workers carry out what they have got, and returns their errors so far.
func (r *Replay) Flush() error {
	r.workers.flush()
	return r.workers.err()
}

// part carries out a part of a record that is not of a prepared saga.
func (r *Replay) applyPart(kind changelog.Kind, p *changelog.Part, at uint64) error {
	s := r.shard(p.Shard)
	if kind == changelog.Closed {
		r.dropPreparedParts(p.Shard)
	}
	if at <= s.position {
		return nil
	}
	switch kind {
	case changelog.Changes:
		if s.data == nil && !s.missing && !r.partial {
			s.changesWithoutData = true
		} else if !s.missing {
			return r.apply(s.data, p)
		}
	case changelog.Opened:
		return r.applyOpened(s, p)
	case changelog.Closed:
		if (r.partial || r.KeepHandedOff) && s.data != nil {
			r.drop(p.Shard, &s.handedOff)
			r.setInTransit(p.Shard, s.data, true)
			s.handedOff, s.data = s.data, nil
		}
		r.drop(p.Shard, &s.data)
		s.missing, s.changesWithoutData = false, false
	case changelog.MoveStarted:
		o, err := changelog.ParseOpenInfo(p.Operations)
		if err != nil {
			return err
		}
		r.drop(p.Shard, &s.arriving)
		s.arriving, s.finishedMove = NewData(r.makers, o.First, o.Slots, o.Seed), 0
		s.arriving.inTransit = true
	case changelog.MoveData:
		if s.arriving != nil { // else the move has begun before the first record
			return r.apply(s.arriving, p)
		}
	case changelog.MoveFinished:
		if s.arriving != nil {
			s.finishedMove = p.Epoch
		}
	}
	return nil
}

var errNoShard = errors.New("a change of a shard that is not there")

// lacking returns an error if the node has a shard at the end of the log whose data is not there. A shard that has left before
// has no checkpoint, though the log may still have its last changes.
func (r *Replay) checkComplete() error {
	for _, n := range slices.Sorted(maps.Keys(r.shards)) {
		if r.shards[n].changesWithoutData {
			return fmt.Errorf("shard %d: %w", n, errNoShard)
		}
	}
	return nil
}

func (r *Replay) apply(to *Data, p *changelog.Part) error {
	if to == nil {
		return errNoShard
	}
	r.workers.send(p.Shard, change{to: to, time: p.Time, ops: p.Operations})
	return nil
}

// drop frees data of a shard.
func (r *Replay) drop(n int, d **Data) {
	if *d != nil {
		gone := *d
		r.workers.send(n, change{do: func() {
			gone.credit(&r.workers.ledger)
			gone.KS.Close()
		}})
		*d = nil
	}
}

func (r *Replay) applyOpened(s *shard, p *changelog.Part) error {
	o, err := changelog.ParseOpenInfo(p.Operations)
	if err != nil {
		return err
	}
	promoted := o.From == changelog.Promoted && s.epoch == p.Epoch
	if s.epoch = p.Epoch; s.data != nil && (o.From == changelog.Retained || promoted) {
		return nil
	}
	r.drop(p.Shard, &s.data)
	r.drop(p.Shard, &s.handedOff)
	s.missing, s.changesWithoutData = false, false
	switch {
	case o.From == changelog.Empty:
		s.data = NewData(r.makers, o.First, o.Slots, o.Seed)
	case o.From == changelog.Promoted, s.finishedMove == 0 && r.partial:
		if r.PromotedData != nil && o.From == changelog.Promoted {
			if ks := r.PromotedData(p.Shard, p.Epoch-1); ks != nil {
				s.data = adopt(ks, r.makers)
			}
		}
		s.missing = s.data == nil
	case s.finishedMove == 0:
		s.changesWithoutData = true
	default: // by a move, or kept after a move by whose end the process has died
		r.setInTransit(p.Shard, s.arriving, false)
		s.data, s.arriving, s.finishedMove = s.arriving, nil, 0
	}
	r.drop(p.Shard, &s.arriving)
	s.finishedMove = 0
	return nil
}
