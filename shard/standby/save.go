package standby

import (
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/replay"
)

// A copy is kept on a disk as the frames that it was made of. Shards that have come in another way are added by the standby
// itself, as frames among the others. So are all shards now and then, so that earlier frames can go.

// saveChunk is about how many bytes of a shard are saved at a time, which takes about 100 µs.
const saveChunk = 64 << 10

// saving is a shard that is being saved.
type saving struct {
	shard int
	epoch uint64
	data  *replay.Data
	scan  *keyspace.SnapshotScan
}

// Sagas returns a frame with all that is known of sagas.
func (s *Standby) Sagas() []byte {
	return append(head(nil, frameSagas, s.position), s.log.EncodeSagas()...)
}

// Unsave makes Save save all shards again. After that, and with Sagas, no frame from before the call is needed.
func (s *Standby) Unsave() {
	s.endSaving()
	s.log.MarkUnsaved()
	for _, d := range s.copies { // the order has no effect
		d.Unsaved = true
	}
}

// Save returns the next frame of the shards that are not on the disk, nil: all are. It must be written behind all frames that were
// carried out, and before all others.
func (s *Standby) Save() (frame []byte, err error) {
	if s.err != nil {
		return nil, s.err
	}
	v := s.saving
	if v == nil || s.log.Data(v.shard, v.epoch) != v.data {
		return s.beginSaving()
	}
	frame = head(nil, frameOwn, 0)
	s.err = s.log.DoAndWait(v.shard, func() {
		v.data.Finish()
		if v.scan.Left() > 0 {
			ops, _ := v.scan.Next(saveChunk, false)
			frame = append(head(frame, frameData, uint64(v.shard)), ops...)
			return
		}
		frame = head(frame, frameExact, uint64(v.shard), v.epoch, uint64(v.data.KS.Now()), s.position)
		v.scan.Finish(func(ops []byte) { frame = append(frame, ops...) }) // it is exact, as a copy has no sagas that hold keys
		v.data.Unsaved = false
	})
	if !v.data.Unsaved {
		s.endSaving()
	}
	return frame, s.err
}

// Unsaved returns how many shards Save has still to save.
func (s *Standby) UnsavedCount() (count int) {
	for n, epoch := range s.log.Has() { // the order has no effect
		if s.log.Data(n, epoch).Unsaved {
			count++
		}
	}
	return count
}

// beginSaving returns the first frame of a shard that is not on the disk, nil: all are.
func (s *Standby) beginSaving() (frame []byte, err error) {
	s.endSaving()
	for n, epoch := range s.log.Has() { // any will do
		if d := s.log.Data(n, epoch); d.Unsaved {
			s.err = s.log.DoAndWait(n, func() {
				d.Finish()
				s.saving = &saving{n, epoch, d, keyspace.NewSnapshotScan(d.KS, nil)}
				frame = append(head(head(nil, frameOwn, 0), frameBegin, uint64(n)), origin(d.KS.Origin())...)
			})
			break
		}
	}
	return frame, s.err
}

func (s *Standby) endSaving() {
	if v := s.saving; v != nil {
		s.saving, s.err = nil, cmp.Or(s.err, s.log.DoAndWait(v.shard, v.scan.Close))
	}
}

// Loader makes a Standby of frames that a disk has.
type Loader struct {
	s     *Standby
	until uint64
	over  bool // records after until have come
}

// NewLoader returns a Loader that leaves out all that comes after a position of the log; 0: nothing. End must follow.
func NewLoader(makers *keyspace.Makers, until uint64) *Loader {
	return &Loader{s: New(makers, nil), until: cmp.Or(until, math.MaxUint64)}
}

// Position returns how far the log has come.
func (l *Loader) Position() uint64 { return l.s.position }

// Anew forgets what has come so far.
func (l *Loader) Anew() {
	if !l.over {
		l.s.Close()
		l.s = New(l.s.makers, nil)
	}
}

// Handed notes that the owner has given a shard away, as it is now.
func (l *Loader) Handed(n int) {
	if !l.over {
		l.s.log.MarkHandedOff(n)
	}
}

// Frame carries out a frame. Nobody may use its memory any more.
func (l *Loader) Frame(b []byte) error {
	f, err := parse(b)
	own := f.kind == frameOwn
	if err == nil && own {
		f, err = parse(f.body)
	}
	switch {
	case err != nil || l.over:
		return err
	case f.kind == frameSagas:
		l.s.position = f.n[0]
		return l.s.log.RestoreSagas(f.body, f.n[0])
	case f.kind == frameRecords:
		if l.over = f.n[0] > l.until; l.over {
			f.body, f.n[0] = f.body[:uint64(len(f.body))-min(f.n[0]-l.until, uint64(len(f.body)))], l.until
		}
	case (f.kind == frameData || f.kind == frameExact) && l.s.copies[source{int(f.n[0]), own}] == nil:
		return nil // its beginning has gone, so the shard was saved again
	}
	return l.s.do(&f, own)
}

// End returns the Standby. former is that of New. parted is that of replay.Replay.
func (l *Loader) End(former func(n int, epoch uint64) *keyspace.Keyspace, parted bool) *Standby {
	l.s.abandon()
	l.s.log.Former, l.s.log.Parted = former, parted
	return l.s
}
