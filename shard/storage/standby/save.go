package standby

import (
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A copy is kept on a disk as the frames that it was made of. Shards that have come in another way are added by the standby
// itself, as frames among the others. So are all shards now and then, so that earlier frames can go.

// saveChunk is about how many bytes of a shard are saved at a time, which takes about 100 µs.
const saveChunk = 64 << 10

// saving is a shard that is being saved.
type saveState struct {
	shard int
	epoch uint64
	data  *replay.Data
	scan  *keyspace.SnapshotScan
}

// Sagas returns a frame with all that is known of sagas.
func (s *Standby) SagasFrame() []byte {
	return append(appendHeader(nil, frameSagas, s.position), s.replay.EncodeSagas()...)
}

// Unsave makes Save save all shards again. After that, and with Sagas, no frame from before the call is needed.
func (s *Standby) MarkUnsaved() {
	s.endSaving()
	s.replay.MarkUnsaved()
	for _, d := range s.snapshots { // the order has no effect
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
	if v == nil || s.replay.Data(v.shard, v.epoch) != v.data {
		return s.beginSaving()
	}
	frame = appendHeader(nil, frameLocal, 0)
	s.err = s.replay.DoAndWait(v.shard, func() {
		v.data.Finish()
		if v.scan.Remaining() > 0 {
			ops, _ := v.scan.Next(saveChunk, false)
			frame = append(appendHeader(frame, frameSnapshotData, uint64(v.shard)), ops...)
			return
		}
		frame = appendHeader(frame, frameSnapshotEnd, uint64(v.shard), v.epoch, uint64(v.data.KS.Now()), s.position)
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
	for n, epoch := range s.replay.Epochs() { // the order has no effect
		if s.replay.Data(n, epoch).Unsaved {
			count++
		}
	}
	return count
}

// beginSaving returns the first frame of a shard that is not on the disk, nil: all are.
func (s *Standby) beginSaving() (frame []byte, err error) {
	s.endSaving()
	for n, epoch := range s.replay.Epochs() { // any will do
		if d := s.replay.Data(n, epoch); d.Unsaved {
			s.err = s.replay.DoAndWait(n, func() {
				d.Finish()
				s.saving = &saveState{n, epoch, d, keyspace.NewSnapshotScan(d.KS, nil)}
				frame = append(appendHeader(appendHeader(nil, frameLocal, 0), frameSnapshotBegin, uint64(n)), encodeParams(d.KS.Params())...)
			})
			break
		}
	}
	return frame, s.err
}

func (s *Standby) endSaving() {
	if v := s.saving; v != nil {
		s.saving, s.err = nil, cmp.Or(s.err, s.replay.DoAndWait(v.shard, v.scan.Close))
	}
}

// Loader makes a Standby of frames that a disk has.
type Loader struct {
	s         *Standby
	until     uint64
	pastLimit bool // records after until have come
}

// NewLoader returns a Loader that leaves out all that comes after a position of the log; 0: nothing. End must follow.
func NewLoader(makers *keyspace.Makers, until uint64) *Loader {
	return &Loader{s: New(makers, nil), until: cmp.Or(until, math.MaxUint64)}
}

// Position returns how far the log has come.
func (l *Loader) Position() uint64 { return l.s.position }

// Anew forgets what has come so far.
func (l *Loader) Reset() {
	if !l.pastLimit {
		l.s.Close()
		l.s = New(l.s.makers, nil)
	}
}

// Handed notes that the owner has given a shard away, as it is now.
func (l *Loader) MarkHandedOff(n int) {
	if !l.pastLimit {
		l.s.replay.MarkHandedOff(n)
	}
}

// Frame carries out a frame. Nobody may use its memory any more.
func (l *Loader) Apply(b []byte) error {
	f, err := parse(b)
	local := f.kind == frameLocal
	if err == nil && local {
		f, err = parse(f.body)
	}
	switch {
	case err != nil || l.pastLimit:
		return err
	case f.kind == frameSagas:
		l.s.position = f.n[0]
		return l.s.replay.RestoreSagas(f.body, f.n[0])
	case f.kind == frameRecords:
		if l.pastLimit = f.n[0] > l.until; l.pastLimit {
			f.body, f.n[0] = f.body[:uint64(len(f.body))-min(f.n[0]-l.until, uint64(len(f.body)))], l.until
		}
	case (f.kind == frameSnapshotData || f.kind == frameSnapshotEnd) && l.s.snapshots[snapshotKey{int(f.n[0]), local}] == nil:
		return nil // its beginning has gone, so the shard was saved again
	}
	return l.s.applyFrame(&f, local)
}

// End returns the Standby. former is that of New. parted is that of replay.Replay.
func (l *Loader) Finish(promotedData func(n int, epoch uint64) *keyspace.Keyspace, keepHandedOff bool) *Standby {
	l.s.discardSnapshots()
	l.s.replay.PromotedData, l.s.replay.KeepHandedOff = promotedData, keepHandedOff
	return l.s
}
