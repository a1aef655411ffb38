package mirror

import (
	"errors"
	"math"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Mirror is a replica of another node's shards. It is not safe for concurrent use, except where a field or method says
// otherwise.
type Mirror struct {
	makers    *keyspace.Makers
	replay    *replay.Replay
	snapshots map[int]*replay.Data // by shard, the snapshots that are not complete yet
	err       error
	// Diverged becomes true once a slot is found to differ from the primary's. Any goroutine may read it.
	Diverged atomic.Bool
}

// New returns a Mirror without shards. The caller must call Close or Finish.
func New(makers *keyspace.Makers) *Mirror {
	return &Mirror{makers: makers, replay: replay.New(makers, true), snapshots: map[int]*replay.Data{}}
}

// SetHooks sets replay.Replay.PromotedData and replay.Replay.HandOff.
func (s *Mirror) SetHooks(
	promotedData func(n int, epoch uint64, base topology.Base) *keyspace.Keyspace, handOff func(int, replay.Shard),
) {
	s.replay.PromotedData, s.replay.HandOff = promotedData, handOff
}

const (
	// smallFrame is the size in bytes up to which a frame of records is applied inline.
	smallFrame = 128 << 10
	// maxInlineStringBytes is how many bytes of large strings such a frame may hold in addition. Storing them takes no
	// longer than copying the frame for another goroutine would.
	maxInlineStringBytes = 4 << 20
)

// isSmall reports whether records can be applied quickly enough for TryApplyInline.
func isSmall(records []byte) bool {
	if len(records) <= smallFrame || len(records) > smallFrame+maxInlineStringBytes {
		return len(records) <= smallFrame
	}
	other := len(records)
	err := changelog.Each(records, func(r *changelog.Record) error {
		return r.Parts(func(p *changelog.Part) error {
			other -= keyspace.LargeStringBytes(p.Operations)
			return nil
		})
	})
	return err == nil && other <= smallFrame
}

// TryApplyInline applies a few records that end at position end, without retaining their memory. It does nothing and
// returns false if they are too many, if they open or close a shard or may commit a large transaction, or if earlier
// records are still being applied.
func (s *Mirror) TryApplyInline(records []byte, end uint64) (done bool, err error) {
	if at, _ := changelog.FindOpenedOrClosed(records); s.err != nil || at < len(records) || !isSmall(records) {
		return false, s.err
	}
	done, s.err = s.replay.TryApplyInline(records, end)
	return done, s.err
}

// ApplyRecords applies records that end at position end, and takes ownership of their memory. After an error, all later
// calls return the same error.
func (s *Mirror) ApplyRecords(records []byte, end uint64) error {
	if s.err == nil {
		s.err = s.applyFrame(&frame{kind: frameRecords, fields: [4]uint64{end}, body: records})
	}
	return s.err
}

// Err returns the error that has made the mirror unusable, or nil.
func (s *Mirror) Err() error { return s.err }

// Apply applies a frame from the network and takes ownership of its memory. After an error, all later calls return the
// same error.
func (s *Mirror) Apply(b []byte) error {
	if s.err != nil {
		return s.err
	}
	f, err := parse(b)
	if err == nil {
		err = s.applyFrame(&f)
	}
	s.err = err
	return err
}

func (s *Mirror) applyFrame(f *frame) error {
	n := int(f.fields[0])
	switch f.kind {
	case frameRecords:
		if err := s.replay.Apply(f.body, f.fields[0]); err != nil {
			return err
		}
	case frameSnapshotBegin:
		o, err := changelog.ParseOpenInfo(f.body)
		if err != nil {
			return err
		}
		s.discard(n)
		s.snapshots[n] = replay.NewData(s.makers, o.First, o.Slots, o.Seed)
	case frameDigest:
		s.checkDigest(n, f)
	case frameSnapshotData, frameSnapshotEnd:
		if err := s.applySnapshot(n, f); err != nil {
			return err
		}
	default:
		return errFrame
	}
	return s.replay.Flush()
}

// checkDigest compares a slot with the primary's digest. It does nothing if the shard is missing or has since been
// replaced.
func (s *Mirror) checkDigest(n int, f *frame) {
	d := s.replay.Data(n, f.fields[1])
	if d == nil {
		return
	}
	ks, slot, want := d.KS, int(f.fields[2]), f.fields[3]
	s.replay.Do(n, func() { // Only the worker may read the range, because it narrows the keyspace.
		if first, slots, _ := ks.Params(); slot >= first && slot < first+slots && ks.Digest(slot) != want {
			s.Diverged.Store(true)
		}
	})
}

// applySnapshot applies the operations in a snapshot frame.
func (s *Mirror) applySnapshot(n int, f *frame) error {
	d := s.snapshots[n]
	if d == nil {
		return errFrame
	}
	if len(f.body) > 0 {
		s.replay.ApplySnapshot(n, d, 0, f.body)
	}
	if f.kind == frameSnapshotEnd {
		if f.fields[2] > math.MaxInt64 {
			return errFrame
		}
		s.replay.ApplySnapshot(n, d, int64(f.fields[2]), nil)
		s.replay.Install(n, d, f.fields[1], f.fields[3])
		delete(s.snapshots, n)
	}
	return nil
}

// discard frees an incomplete snapshot.
func (s *Mirror) discard(n int) {
	if d := s.snapshots[n]; d != nil {
		s.replay.Discard(n, d)
		delete(s.snapshots, n)
	}
}

// DiscardSnapshots frees the snapshots that are not complete. The primary must send no more frames of them.
func (s *Mirror) DiscardSnapshots() {
	for n := range s.snapshots { // iteration order does not matter
		s.discard(n)
	}
}

// ReadableKeyspace returns the keyspace of a shard if it can serve reads now, and nil otherwise; see
// replay.Replay.ReadableKeyspace.
func (s *Mirror) ReadableKeyspace(n int, epoch uint64) *keyspace.Keyspace {
	if s.err != nil {
		return nil
	}
	return s.replay.ReadableKeyspace(n, epoch)
}

// Epochs returns the epoch of each shard for which the mirror has consistent data.
func (s *Mirror) Epochs() map[int]uint64 { return s.replay.Epochs() }

// LastEpoch returns the last epoch in which the primary served shard n, or 0.
func (s *Mirror) LastEpoch(n int) uint64 { return s.replay.LastEpoch(n) }

// Detach removes a shard from the mirror and returns it. KS is nil if the mirror does not have the shard under the
// given epoch.
func (s *Mirror) Detach(n int, epoch uint64) (replay.Shard, error) {
	if s.err != nil {
		return replay.Shard{}, errors.Join(ErrDamaged, s.err)
	}
	return s.replay.Detach(n, epoch)
}

// MarkServedElsewhere stops counting the shards that another node now serves; see replay.Replay.MarkServedElsewhere.
func (s *Mirror) MarkServedElsewhere(elsewhere func(n int) bool) {
	if s.err == nil {
		s.replay.MarkServedElsewhere(elsewhere)
		s.err = s.replay.Flush()
	}
}

// Collect frees one batch of deleted values and reports whether more remain; see replay.Replay.Collect.
func (s *Mirror) Collect() (hasMore bool) { return s.err == nil && s.replay.Collect() }

// Compact does one step of memory compaction and reports whether more remain; see replay.Replay.Compact.
func (s *Mirror) Compact(now int64) (hasMore bool) { return s.replay.Compact(now) }

// Wait blocks until the frames that the mirror was given have been applied.
func (s *Mirror) Wait() { s.replay.Wait() }

// MayCommitSlowly is replay.Replay.MayCommitSlowly.
func (s *Mirror) MayCommitSlowly() bool { return s.replay.MayCommitSlowly() }

// AwaitCommit is replay.Replay.AwaitCommit.
func (s *Mirror) AwaitCommit() { s.replay.AwaitCommit() }

// Used returns the size of the replica in bytes. It may be called from any goroutine.
func (s *Mirror) Used() int64 { return s.replay.Used() }

// ChargeTo transfers the replica's memory charges to the given accounts; see replay.Replay.ChargeTo. It may be called
// from any goroutine.
func (s *Mirror) ChargeTo(accounts replay.Accounts) { s.replay.ChargeTo(accounts) }

// Arriving returns the shards that are moving to the primary. It includes only moves that the mirror has seen from
// their start.
func (s *Mirror) Arriving() []int { return s.replay.Arriving() }

// Close frees the replica. It does nothing after Finish.
func (s *Mirror) Close() {
	s.DiscardSnapshots()
	s.replay.Close()
}

// ErrDamaged means that a frame could not be applied, so the replica no longer matches the primary's data.
var ErrDamaged = errors.New("replica data is damaged")

// Finish stops the mirror and returns its state once all frames have been applied.
func (s *Mirror) Finish() (*replay.State, error) {
	if s.err != nil {
		s.Close()
		return nil, errors.Join(ErrDamaged, s.err)
	}
	s.DiscardSnapshots()
	state, err := s.replay.Finish()
	if err != nil {
		return nil, errors.Join(ErrDamaged, err)
	}
	return state, nil
}
