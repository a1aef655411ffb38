package standby

import (
	"cmp"
	"errors"
	"math"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Standby is the copy. One goroutine at a time may use it.
type Standby struct {
	makers    *keyspace.Makers
	replay    *replay.Replay
	snapshots map[snapshotKey]*replay.Data // that are not exact yet
	saving    *saveState                   // nil: no shard is being saved
	position  uint64                       // up to which the log was carried out
	err       error
	// Differs is true once a slot was found to differ from the owner's. Any goroutine may read it.
	Diverged atomic.Bool
}

// source tells of which shard a copy is, and whether the standby has made it itself.
type snapshotKey struct {
	shard int
	local bool
}

// New returns a Standby without shards. Close or Take must follow. former is that of replay.Replay, nil: nothing is there.
func New(makers *keyspace.Makers, promotedData func(n int, epoch uint64) *keyspace.Keyspace) *Standby {
	s := &Standby{makers: makers, replay: replay.New(makers, true), snapshots: map[snapshotKey]*replay.Data{}}
	s.replay.PromotedData = promotedData
	return s
}

// smallFrame is up to how many bytes the records of a frame are carried out at once.
const smallFrame = 128 << 10

// Now carries out a frame of a few records, which comes from the network and stays the caller's. It returns false, and does
// nothing, if it is another frame, or earlier ones are still to be carried out.
func (s *Standby) TryApplyInline(b []byte) (done bool, err error) {
	if s.err != nil || len(b) > smallFrame || len(b) == 0 || b[0] != frameRecords {
		return false, s.err
	}
	f, err := parse(b)
	if err == nil && changelog.ContainsOpened(f.body) { // which may wait for this node's shard
		return false, nil
	}
	if err == nil {
		done, err = s.replay.TryApplyInline(f.body, f.n[0])
		s.position = f.n[0] // if it is not done, Frame comes next
	}
	s.err = err
	return done, err
}

// Frame carries out a frame, which comes from the network. Nobody may use its memory any more. After an error all later calls
// return it.
func (s *Standby) Apply(b []byte) error {
	if s.err != nil {
		return s.err
	}
	f, err := parse(b)
	if err == nil {
		err = s.applyFrame(&f, false)
	}
	s.err = err
	return err
}

func (s *Standby) applyFrame(f *frame, local bool) error {
	n := snapshotKey{int(f.n[0]), local}
	switch f.kind {
	case frameRecords:
		s.position = f.n[0]
		if err := s.replay.Apply(f.body, f.n[0]); err != nil {
			return err
		}
	case frameSnapshotBegin:
		o, err := changelog.ParseOpenInfo(f.body)
		if err != nil {
			return err
		}
		s.discard(n)
		s.snapshots[n] = replay.NewData(s.makers, o.First, o.Slots, o.Seed)
	case frameExpireOutcomes:
		s.replay.ExpireOutcomes(f.n[0])
	case frameDigest:
		s.checkDigest(n.shard, f)
	case frameSnapshotData, frameSnapshotEnd:
		if err := s.applySnapshot(n, f); err != nil {
			return err
		}
	default:
		return errFrame
	}
	return s.replay.Flush()
}

// compare compares a slot with the owner's. Its shard may be missing, or be another one by now.
func (s *Standby) checkDigest(n int, f *frame) {
	d := s.replay.Data(n, f.n[1])
	if d == nil {
		return
	}
	ks, slot, want := d.KS, int(f.n[2]), f.n[3]
	if first, slots, _ := ks.Params(); slot < first || slot >= first+slots {
		return
	}
	s.replay.Do(n, func() {
		if ks.Digest(slot) != want {
			s.Diverged.Store(true)
		}
	})
}

// fill carries out operations of a shard's copy.
func (s *Standby) applySnapshot(from snapshotKey, f *frame) error {
	n, d := from.shard, s.snapshots[from]
	if d == nil {
		return errFrame
	}
	if len(f.body) > 0 {
		s.replay.ApplySnapshot(n, d, 0, f.body)
	}
	if f.kind == frameSnapshotEnd {
		if f.n[2] > math.MaxInt64 {
			return errFrame
		}
		s.replay.ApplySnapshot(n, d, int64(f.n[2]), nil)
		s.replay.Install(n, d, f.n[1], f.n[3])
		delete(s.snapshots, from)
	}
	return nil
}

// discard frees a copy that is not exact.
func (s *Standby) discard(n snapshotKey) {
	if d := s.snapshots[n]; d != nil {
		s.replay.Discard(n.shard, d)
		delete(s.snapshots, n)
	}
}

// abandon gives up all copies that are being made.
func (s *Standby) discardSnapshots() {
	s.endSaving()
	for n := range s.snapshots { // the order has no effect
		s.discard(n)
	}
}

// Inherit is replay.Inherit.
func (s *Standby) ApplyPromotion(from *replay.State, failedIncarnation uint64, epochs map[int]uint64) {
	s.replay.ApplyPromotion(from, failedIncarnation, epochs, s.position)
	s.err = cmp.Or(s.err, s.replay.Flush())
}

// Outcomes is replay.Outcomes.
func (s *Standby) Outcomes() []replay.Outcome { return s.replay.Outcomes() }

// Settled is replay.Settled.
func (s *Standby) ReadableKeyspace(n int, epoch uint64) *keyspace.Keyspace {
	if s.err != nil {
		return nil
	}
	return s.replay.ReadableKeyspace(n, epoch)
}

// Has returns the epochs of the shards whose copies are exact.
func (s *Standby) Epochs() map[int]uint64 { return s.replay.Epochs() }

// Kept tells which data of a shard Take would return.
func (s *Standby) Retained(n int) topology.StoredShard {
	info := s.replay.Peek(n)
	return topology.StoredShard{Shard: n, Epoch: info.Epoch, MoveID: info.Move}
}

// Hand returns the copy of a shard, and goes on without it. KS is nil if it is not there.
func (s *Standby) Detach(n int) (replay.Shard, error) {
	if s.err != nil {
		return replay.Shard{}, errors.Join(ErrDamaged, s.err)
	}
	s.endSaving()
	return s.replay.Detach(n)
}

// Part is that of replay.Replay.
func (s *Standby) FreeHandedOff(currentEpoch func(n int) (epoch uint64)) {
	if s.err == nil {
		s.replay.FreeHandedOff(currentEpoch)
		s.err = s.replay.Flush()
	}
}

// Collect is replay.Collect.
func (s *Standby) Collect() (more bool) { return s.err == nil && s.replay.Collect() }

// Used returns how many bytes the copy takes. Any goroutine may ask.
func (s *Standby) Used() int64 { return s.replay.Used() }

// ChargeTo is replay.Replay.ChargeTo. It may be called from any goroutine.
func (s *Standby) ChargeTo(accounts replay.Accounts) { s.replay.ChargeTo(accounts) }

// Arriving returns the shards that moves are bringing, and of whose data all was here so far.
func (s *Standby) Arriving() []int { return s.replay.Arriving() }

// Close frees the copy. It does nothing after Take.
func (s *Standby) Close() {
	s.discardSnapshots()
	s.replay.Close()
}

// ErrDamaged means that a frame could not be carried out, so the copy is not the other node's data.
var ErrDamaged = errors.New("the copy of another node's shards is damaged")

// Take ends the copy, and returns what it has come to once all frames were carried out.
func (s *Standby) Finish() (*replay.State, error) {
	if s.err != nil {
		s.Close()
		return nil, errors.Join(ErrDamaged, s.err)
	}
	s.discardSnapshots()
	all, err := s.replay.Finish()
	if err != nil {
		return nil, errors.Join(ErrDamaged, err)
	}
	return all, nil
}
