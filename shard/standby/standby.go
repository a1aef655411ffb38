package standby

import (
	"cmp"
	"errors"
	"math"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/replay"
)

// Standby is the copy. One goroutine at a time may use it.
type Standby struct {
	makers   *keyspace.Makers
	log      *replay.Replay
	copies   map[source]*replay.Data // that are not exact yet
	saving   *saving                 // nil: no shard is being saved
	position uint64                  // up to which the log was carried out
	err      error
	// Differs is true once a slot was found to differ from the owner's. Any goroutine may read it.
	Differs atomic.Bool
}

// source tells of which shard a copy is, and whether the standby has made it itself.
type source struct {
	shard int
	own   bool
}

// New returns a Standby without shards. Close or Take must follow. former is that of replay.Replay, nil: nothing is there.
func New(makers *keyspace.Makers, former func(n int, epoch uint64) *keyspace.Keyspace) *Standby {
	s := &Standby{makers: makers, log: replay.New(makers, true), copies: map[source]*replay.Data{}}
	s.log.Former = former
	return s
}

// smallFrame is up to how many bytes the records of a frame are carried out at once.
const smallFrame = 128 << 10

// Now carries out a frame of a few records, which comes from the network and stays the caller's. It returns false, and does
// nothing, if it is another frame, or earlier ones are still to be carried out.
func (s *Standby) Now(b []byte) (done bool, err error) {
	if s.err != nil || len(b) > smallFrame || len(b) == 0 || b[0] != frameRecords {
		return false, s.err
	}
	f, err := parse(b)
	if err == nil && changelog.Opens(f.body) { // which may wait for this node's shard
		return false, nil
	}
	if err == nil {
		done, err = s.log.Now(f.body, f.n[0])
		s.position = f.n[0] // if it is not done, Frame comes next
	}
	s.err = err
	return done, err
}

// Frame carries out a frame, which comes from the network. Nobody may use its memory any more. After an error all later calls
// return it.
func (s *Standby) Frame(b []byte) error {
	if s.err != nil {
		return s.err
	}
	f, err := parse(b)
	if err == nil {
		err = s.do(&f, false)
	}
	s.err = err
	return err
}

func (s *Standby) do(f *frame, own bool) error {
	n := source{int(f.n[0]), own}
	switch f.kind {
	case frameRecords:
		s.position = f.n[0]
		if err := s.log.Records(f.body, f.n[0]); err != nil {
			return err
		}
	case frameBegin:
		o, err := changelog.ParseOpening(f.body)
		if err != nil {
			return err
		}
		s.discard(n)
		s.copies[n] = replay.NewData(s.makers, o.First, o.Slots, o.Seed)
	case frameForget:
		s.log.Forget(f.n[0])
	case frameDigest:
		s.compare(n.shard, f)
	case frameData, frameExact:
		if err := s.fill(n, f); err != nil {
			return err
		}
	default:
		return errFrame
	}
	return s.log.Flush()
}

// compare compares a slot with the owner's. Its shard may be missing, or be another one by now.
func (s *Standby) compare(n int, f *frame) {
	d := s.log.Data(n, f.n[1])
	if d == nil {
		return
	}
	ks, slot, want := d.KS, int(f.n[2]), f.n[3]
	if first, slots, _ := ks.Origin(); slot < first || slot >= first+slots {
		return
	}
	s.log.Do(n, func() {
		if ks.Digest(slot) != want {
			s.Differs.Store(true)
		}
	})
}

// fill carries out operations of a shard's copy.
func (s *Standby) fill(from source, f *frame) error {
	n, d := from.shard, s.copies[from]
	if d == nil {
		return errFrame
	}
	if len(f.body) > 0 {
		s.log.Fill(n, d, 0, f.body)
	}
	if f.kind == frameExact {
		if f.n[2] > math.MaxInt64 {
			return errFrame
		}
		s.log.Fill(n, d, int64(f.n[2]), nil)
		s.log.Put(n, d, f.n[1], f.n[3])
		delete(s.copies, from)
	}
	return nil
}

// discard frees a copy that is not exact.
func (s *Standby) discard(n source) {
	if d := s.copies[n]; d != nil {
		s.log.Discard(n.shard, d)
		delete(s.copies, n)
	}
}

// abandon gives up all copies that are being made.
func (s *Standby) abandon() {
	s.endSaving()
	for n := range s.copies { // the order has no effect
		s.discard(n)
	}
}

// Inherit is replay.Inherit.
func (s *Standby) ApplyPromotion(from *replay.State, of uint64, epochs map[int]uint64) {
	s.log.ApplyPromotion(from, of, epochs, s.position)
	s.err = cmp.Or(s.err, s.log.Flush())
}

// Outcomes is replay.Outcomes.
func (s *Standby) Outcomes() []replay.Outcome { return s.log.Outcomes() }

// Settled is replay.Settled.
func (s *Standby) Settled(n int, epoch uint64) *keyspace.Keyspace {
	if s.err != nil {
		return nil
	}
	return s.log.ReadableKeyspace(n, epoch)
}

// Has returns the epochs of the shards whose copies are exact.
func (s *Standby) Has() map[int]uint64 { return s.log.Has() }

// Kept tells which data of a shard Take would return.
func (s *Standby) Kept(n int) directory.StoredShard {
	has := s.log.Peek(n)
	return directory.StoredShard{Shard: n, Epoch: has.Epoch, MoveID: has.Move}
}

// Hand returns the copy of a shard, and goes on without it. KS is nil if it is not there.
func (s *Standby) Hand(n int) (replay.Shard, error) {
	if s.err != nil {
		return replay.Shard{}, errors.Join(ErrDamaged, s.err)
	}
	s.endSaving()
	return s.log.Take(n)
}

// Part is that of replay.Replay.
func (s *Standby) Part(now func(n int) (epoch uint64)) {
	if s.err == nil {
		s.log.Part(now)
		s.err = s.log.Flush()
	}
}

// Collect is replay.Collect.
func (s *Standby) Collect() (more bool) { return s.err == nil && s.log.Collect() }

// Used returns how many bytes the copy takes. Any goroutine may ask.
func (s *Standby) Used() int64 { return s.log.Used() }

// ChargeTo is replay.Replay.ChargeTo. It may be called from any goroutine.
func (s *Standby) ChargeTo(accounts replay.Accounts) { s.log.ChargeTo(accounts) }

// Arriving returns the shards that moves are bringing, and of whose data all was here so far.
func (s *Standby) Arriving() []int { return s.log.Arriving() }

// Close frees the copy. It does nothing after Take.
func (s *Standby) Close() {
	s.abandon()
	s.log.Close()
}

// ErrDamaged means that a frame could not be carried out, so the copy is not the other node's data.
var ErrDamaged = errors.New("the copy of another node's shards is damaged")

// Take ends the copy, and returns what it has come to once all frames were carried out.
func (s *Standby) Take() (*replay.State, error) {
	if s.err != nil {
		s.Close()
		return nil, errors.Join(ErrDamaged, s.err)
	}
	s.abandon()
	all, err := s.log.End()
	if err != nil {
		return nil, errors.Join(ErrDamaged, err)
	}
	return all, nil
}
