package replay

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Replay applies log records in order. It is not safe for concurrent use. The calling goroutine parses the records, and
// worker goroutines apply their operations.
type Replay struct {
	makers  *keyspace.Makers
	partial bool
	// PromotedData returns the data from which the log opens shard n under epoch after a promotion, or nil if this node
	// has none. That data ends at base in another log. The Replay owns the result. PromotedData may be nil.
	PromotedData func(n int, epoch uint64, base topology.Base) *keyspace.Keyspace
	// HandOff takes ownership of a shard that the log closes after a switchover. If it is nil, the data is freed.
	HandOff func(n int, s Shard)
	// Lenient sets Data.Lenient for the results of PromotedData.
	Lenient bool
	workers workers
	closed  bool
	shards  map[int]*shard
	// mayHavePrepared is set if the shards may hold large prepared transactions; see TryApplyInline.
	mayHavePrepared bool
}

// shard is the replay state of one shard.
type shard struct {
	data     *Data // nil if the primary does not serve the shard or its data is unavailable
	epoch    uint64
	position uint64 // data already includes the records up to this position
	missing  bool   // the primary serves the shard, but its data has yet to arrive; see Install
	// changesWithoutData means that the log changed the shard while it had no data. That is an error unless the shard
	// is closed later.
	changesWithoutData bool
	arriving           *Data  // data of the most recent move, or nil
	finishedMove       uint64 // number of that move, or 0 while it is incomplete
}

// New starts a replay. The caller must call Close or Finish. partial means that the replay starts in the middle of the
// log, so shards count as missing until Install provides them.
func New(makers *keyspace.Makers, partial bool) *Replay {
	r := &Replay{makers: makers, partial: partial, shards: map[int]*shard{}}
	r.workers.start()
	return r
}

// Install sets the data of shard n to a snapshot that is consistent at the given epoch and log position. It discards
// any previous data of the shard.
func (r *Replay) Install(n int, d *Data, epoch, position uint64) {
	s := r.shard(n)
	r.drop(n, &s.data)
	s.data, s.epoch, s.position, s.missing = d, epoch, position, false
	r.mayHavePrepared = true
}

// ApplySnapshot applies snapshot operations to d, which will later be passed to Install for shard n.
func (r *Replay) ApplySnapshot(n int, d *Data, time int64, ops []byte) {
	r.workers.send(n, change{target: d, time: time, ops: ops})
}

// Discard frees data that was never installed.
func (r *Replay) Discard(n int, d *Data) { r.drop(n, &d) }

// shard returns the state of shard n, creating it if necessary.
func (r *Replay) shard(n int) *shard {
	s := r.shards[n]
	if s == nil {
		s = &shard{missing: r.partial}
		r.shards[n] = s
	}
	return s
}

// Epochs returns the epoch of each shard whose data is present.
func (r *Replay) Epochs() map[int]uint64 {
	epochs := map[int]uint64{}
	for n, s := range r.shards {
		if s.data != nil {
			epochs[n] = s.epoch
		}
	}
	return epochs
}

// Arriving returns the shards that are moving to the primary. It includes only moves that the Replay has seen from
// their start.
func (r *Replay) Arriving() (shards []int) {
	for n, s := range r.shards {
		if s.arriving != nil {
			shards = append(shards, n)
		}
	}
	slices.Sort(shards)
	return shards
}

// Data returns the data of a shard, or nil if it is not present under this epoch. Only functions run by Do may use its
// keyspace.
func (r *Replay) Data(n int, epoch uint64) *Data {
	if s := r.shards[n]; s != nil && s.epoch == epoch {
		return s.data
	}
	return nil
}

// Detach removes shard n from the replay and returns it, once all received operations have been applied to it. Further
// records for the shard are ignored until the log opens it again. The result's KS is nil if the data is not present
// under the given epoch.
func (r *Replay) Detach(n int, epoch uint64) (Shard, error) {
	data := r.Data(n, epoch)
	if data == nil {
		return Shard{}, nil
	}
	err := r.DoAndWait(n, func() {
		data.Finish()
		data.KS.CloseScans()
		data.uncharge(&r.workers.charges)
	})
	if err != nil {
		return Shard{}, err
	}
	r.shards[n].data, r.shards[n].missing = nil, true
	return Shard{Epoch: epoch, KS: data.KS}, nil
}

// Take is like Detach, but accepts the shard in any epoch. If the shard has no data of its own, Take returns the data
// of a completed move, as Finish does.
func (r *Replay) Take(n int) (Shard, error) {
	s := r.shard(n)
	if s.data == nil && s.finishedMove != 0 {
		s.data, s.arriving, s.finishedMove = s.arriving, nil, 0
	}
	return r.Detach(n, s.epoch)
}

// Do runs f on the worker of shard n, after all earlier operations on the shard and before all later ones.
func (r *Replay) Do(n int, f func()) {
	r.workers.send(n, change{fn: f})
	r.workers.flush()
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
	r.Do(n, f)
	r.workers.of(n).wait()
	return r.workers.err()
}

// Wait blocks until no records are being applied.
func (r *Replay) Wait() {
	for _, w := range r.workers.list {
		w.wait()
	}
}

// Close waits for the workers and frees the shards. It does nothing after Finish.
func (r *Replay) Close() {
	if r.closed {
		return
	}
	r.closed = true
	r.workers.charges.moveTo(Accounts{}, true)
	r.workers.close()
	for _, s := range r.shards { // iteration order does not matter
		for _, d := range []*Data{s.data, s.arriving} {
			if d != nil {
				d.KS.Close()
			}
		}
	}
}

// Finish waits until everything has been applied and returns the resulting state. The Replay must not be used
// afterwards.
func (r *Replay) Finish() (*State, error) {
	r.workers.charges.moveTo(Accounts{}, true)
	r.workers.close()
	if err := cmp.Or(r.workers.err(), r.checkComplete()); err != nil {
		// The workers have exited, and Close must not close their channels again.
		r.workers.list = nil
		r.Close()
		return nil, err
	}
	r.closed = true
	state := &State{Shards: map[int]Shard{}}
	for n, s := range r.shards {
		switch {
		case s.data != nil:
			s.data.Finish()
			s.data.KS.CloseScans()
			state.Shards[n] = Shard{Epoch: s.epoch, KS: s.data.KS}
		case s.finishedMove != 0:
			s.arriving.Finish()
			state.Shards[n] = Shard{Move: s.finishedMove, KS: s.arriving.KS}
			continue
		}
		if s.arriving != nil {
			s.arriving.KS.Close()
		}
	}
	return state, nil
}

// Apply applies records, the last of which ends at position end. The caller must not modify their memory afterwards.
func (r *Replay) Apply(records []byte, end uint64) error {
	r.mayHavePrepared = r.mayHavePrepared || !r.workers.inline
	start := end - uint64(len(records))
	return changelog.Each(records, func(rec *changelog.Record) error {
		position := start + uint64(rec.End)
		return rec.Parts(func(p *changelog.Part) error { return r.applyPart(rec.Kind, p, position) })
	})
}

// TryApplyInline applies a few records on the calling goroutine. They must not open or close a shard. Unlike Apply, it
// does not retain their memory. It does nothing and returns false if earlier records are still being applied, or while
// a large transaction is prepared, because the record that commits it is short but causes a lot of work.
func (r *Replay) TryApplyInline(records []byte, end uint64) (done bool, err error) {
	if !r.workers.idle() || r.hasLargePrepared() {
		return false, nil
	}
	r.workers.inline = true
	err = r.Apply(records, end)
	r.workers.applyInline()
	r.workers.inline = false
	if err == nil {
		err = r.workers.err()
	}
	return true, err
}

// maxInlineCommitBytes limits the total size of the prepared changes that TryApplyInline may have to apply. Applying
// that many bytes takes a few milliseconds.
const maxInlineCommitBytes = 256 << 10

// hasLargePrepared reports whether the prepared and staged changes exceed maxInlineCommitBytes. It checks only after
// data has arrived that was not applied inline, because inline records are small. The workers must be idle.
func (r *Replay) hasLargePrepared() bool {
	if !r.mayHavePrepared {
		return false
	}
	size := 0
	for _, s := range r.shards {
		if s.data != nil {
			size += s.data.KS.Txns.PreparedBytes() + s.data.KS.Txns.StagedBytes()
		}
	}
	r.mayHavePrepared = size > maxInlineCommitBytes
	return r.mayHavePrepared
}

// ReadableKeyspace returns the keyspace of a shard, which may be read until r is used again. It returns nil if the
// shard is not present under this epoch or if operations are still being applied. It also returns nil if a prepared
// transaction has changed the shard, because its client may already have its reply and a read must not miss those
// changes.
func (r *Replay) ReadableKeyspace(n int, epoch uint64) *keyspace.Keyspace {
	d := r.Data(n, epoch)
	if d == nil || !r.workers.idle() || r.workers.err() != nil || d.KS.Txns.PreparedBytes() > 0 {
		return nil
	}
	d.Finish()
	return d.KS
}

// collectBatch is the number of elements per shard that Collect frees, which takes about 100 µs.
const collectBatch = 2000

// Collect frees one batch of deleted values per shard on the calling goroutine, and reports whether more remain.
// Applying records also frees memory, but a shard may go a long time without receiving any records. Collect does
// nothing while records are being applied. It also continues the backfill of one search index.
func (r *Replay) Collect() (hasMore bool) {
	if r.closed || !r.workers.idle() {
		return false
	}
	for _, s := range r.shards { // iteration order does not matter
		if d := s.data; d != nil {
			d.KS.Collect(collectBatch)
			d.KS.Trim()
			if r.workers.err() == nil {
				d.attach(&r.workers.charges)
				hasMore = hasMore || d.KS.Indexed && d.KS.IndexSource.Backfill()
			}
			d.charge(&r.workers.charges, 1) // also covers data from PromotedData that has not changed since
			hasMore = hasMore || d.KS.HasGarbage()
		}
	}
	return hasMore
}

// Compact runs keyspace.Keyspace.Compact on the calling goroutine until it finds a shard that has more to do. now is in
// Unix milliseconds. It does nothing while records are being applied.
func (r *Replay) Compact(now int64) (hasMore bool) {
	if r.closed || !r.workers.idle() || r.workers.err() != nil {
		return false
	}
	for _, s := range r.shards { // iteration order does not matter
		if s.data != nil && s.data.KS.Compact(now) {
			return true
		}
	}
	return false
}

// Flush sends the buffered operations to the workers and returns any error that they have encountered so far.
func (r *Replay) Flush() error {
	r.workers.flush()
	return r.workers.err()
}

// applyPart applies one shard's Part of a record.
func (r *Replay) applyPart(kind changelog.Kind, p *changelog.Part, position uint64) error {
	s := r.shard(p.Shard)
	if position <= s.position {
		return r.skipPart(kind, p)
	}
	switch kind {
	case changelog.Changes:
		if s.data == nil && !s.missing && !r.partial {
			s.changesWithoutData = true
		} else if !s.missing {
			return r.apply(s.data, p, !keyspace.IsBacklogOp(p.Operations))
		}
	case changelog.Opened:
		return r.applyOpened(s, p)
	case changelog.Closed:
		return r.applyClosed(s, p)
	case changelog.MoveStarted:
		info, err := changelog.ParseOpenInfo(p.Operations)
		if err != nil {
			return err
		}
		r.drop(p.Shard, &s.arriving)
		s.arriving, s.finishedMove = NewData(r.makers, info.First, info.Slots, info.Seed), 0
		s.arriving.inTransit = true
	case changelog.MoveData:
		if s.arriving != nil { // otherwise the move started before the first record
			return r.apply(s.arriving, p, false)
		}
	case changelog.MoveFinished:
		if s.arriving != nil {
			s.finishedMove = p.Epoch // In this kind of record, the epoch field holds the move's ID.
		}
	case changelog.MoveAborted:
		r.AbortMove(p.Shard)
	case changelog.ReplicaRemoved:
		if r.partial { // The primary's own journal has the records for all of its replicas.
			r.AbortMove(p.Shard)
			r.drop(p.Shard, &s.data)
			s.missing = true
		}
	}
	return nil
}

// skipPart passes over a part that the shard's data already includes. If the part has opened the shard from the data of
// another log, skipPart frees that data, which would otherwise outlive its successor.
func (r *Replay) skipPart(kind changelog.Kind, p *changelog.Part) error {
	if kind != changelog.Opened || r.PromotedData == nil {
		return nil
	}
	info, err := changelog.ParseOpenInfo(p.Operations)
	if err == nil && info.From == changelog.Promoted {
		if ks := r.PromotedData(p.Shard, p.Epoch, info.Base); ks != nil {
			ks.Close()
		}
	}
	return err
}

// AbortMove frees the data that a move has delivered for shard n. Later records of that move are ignored.
func (r *Replay) AbortMove(n int) {
	s := r.shard(n)
	r.drop(n, &s.arriving)
	s.finishedMove = 0
}

var errNoShard = errors.New("the log changes a shard whose data is missing")

// checkComplete returns an error if the primary serves a shard at the end of the log but the shard's data is missing.
// Missing data is normal for a shard that left the node earlier: such a shard has no checkpoint, although the log may
// still contain its last changes.
func (r *Replay) checkComplete() error {
	for _, n := range slices.Sorted(maps.Keys(r.shards)) {
		if r.shards[n].changesWithoutData {
			return fmt.Errorf("shard %d: %w", n, errNoShard)
		}
	}
	return nil
}

func (r *Replay) apply(target *Data, p *changelog.Part, toBacklog bool) error {
	if target == nil {
		return errNoShard
	}
	r.workers.send(p.Shard, change{target: target, time: p.Time, ops: p.Operations, toBacklog: toBacklog})
	return nil
}

// drop frees *d on the shard's worker and sets it to nil.
func (r *Replay) drop(n int, d **Data) {
	if *d != nil {
		dropped := *d
		r.workers.send(n, change{fn: func() {
			dropped.uncharge(&r.workers.charges)
			dropped.KS.Close()
		}})
		*d = nil
	}
}

// applyOpened applies an Opened record. The shard keeps its data if the record says that the data was retained, or if
// the data of this promotion has already been installed. Otherwise the record's origin determines the new data.
// Either may predate a split, so it is narrowed to the record's slots.
func (r *Replay) applyOpened(s *shard, p *changelog.Part) error {
	info, err := changelog.ParseOpenInfo(p.Operations)
	if err != nil {
		return err
	}
	promoted := info.From == changelog.Promoted && s.epoch == p.Epoch
	s.epoch = p.Epoch
	if s.data != nil && (info.From == changelog.Retained || promoted) {
		r.narrow(p.Shard, s.data, info.Slots)
		return nil
	}
	r.drop(p.Shard, &s.data)
	mayBeMissing := r.partial || s.missing && info.From == changelog.Retained
	s.missing, s.changesWithoutData = false, false
	switch {
	case info.From == changelog.Empty:
		s.data = NewData(r.makers, info.First, info.Slots, info.Seed)
	case info.From == changelog.Promoted, s.finishedMove == 0 && mayBeMissing:
		if r.PromotedData != nil && info.From == changelog.Promoted {
			if ks := r.PromotedData(p.Shard, p.Epoch, info.Base); ks != nil {
				s.data = &Data{KS: ks, importer: keyspace.NewImport(ks, r.makers), Lenient: r.Lenient}
			}
		}
		s.missing = s.data == nil
	case s.finishedMove == 0:
		s.changesWithoutData = true
	default: // opened by a move, or retained after the process died at the end of a move
		r.setInTransit(p.Shard, s.arriving, false)
		s.data, s.arriving, s.finishedMove = s.arriving, nil, 0
	}
	r.drop(p.Shard, &s.arriving)
	s.finishedMove = 0
	r.narrow(p.Shard, s.data, info.Slots)
	return nil
}

// applyClosed applies a Closed record.
func (r *Replay) applyClosed(s *shard, p *changelog.Part) error {
	base, err := changelog.ParseBase(p.Operations)
	if err == nil && base != (topology.Base{}) && s.data != nil && r.HandOff != nil {
		var detached Shard
		if detached, err = r.Detach(p.Shard, s.epoch); err == nil {
			detached.Base = base
			r.HandOff(p.Shard, detached)
		}
	}
	r.drop(p.Shard, &s.data)
	s.missing, s.changesWithoutData = r.partial, false // A replica may not be told that the shard has returned.
	return err
}

// narrow drops the slots that shard n has lost in splits. d may be nil.
func (r *Replay) narrow(n int, d *Data, slots int) {
	if d == nil {
		return
	}
	r.workers.send(n, change{fn: func() {
		d.Finish()
		d.KS.Narrow(slots)
		d.charge(&r.workers.charges, 1)
	}})
}
