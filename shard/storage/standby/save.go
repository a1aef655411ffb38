package standby

import (
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A replica is stored on disk as the frames from which it was built. Some shards arrive without frames, for example
// through a promotion. The standby takes its own snapshots of those shards and interleaves the snapshot frames with the
// frames it receives. It periodically snapshots all shards in the same way, so that older frames can be removed.

// saveChunk is the approximate number of bytes of a shard that are saved at a time. One chunk takes about 100 µs.
const saveChunk = 64 << 10

// saveState is the progress of the shard that is being saved.
type saveState struct {
	shard int
	epoch uint64
	data  *replay.Data
	scan  *keyspace.SnapshotScan
}

// PositionFrame returns a frame that holds the position up to which the standby has applied the log.
func (s *Standby) PositionFrame() []byte { return appendHeader(nil, framePosition, s.position) }

// MarkUnsaved marks all shards as unsaved, so that Save snapshots them again. Once Save has finished and PositionFrame
// has been written, the frames from before the call are no longer needed. Save skips a shard that is still being
// received, so such a shard counts as never saved.
func (s *Standby) MarkUnsaved() {
	s.endSaving()
	s.replay.MarkUnsaved()
	for _, d := range s.snapshots { // iteration order does not matter
		d.Unsaved, d.NeverSaved = true, true
	}
}

// Save returns the next snapshot frame of a shard that is not on disk yet, or nil if all shards are saved. The caller
// must write the frame after all frames that have been applied so far, and before any later commit position.
func (s *Standby) Save() (frame []byte, err error) {
	if s.err != nil {
		return nil, s.err
	}
	st := s.saving
	if st == nil || s.replay.Data(st.shard, st.epoch) != st.data {
		return s.beginSaving()
	}
	frame = appendHeader(nil, frameLocal, 0)
	narrowed := false
	s.err = s.replay.DoAndWait(st.shard, func() {
		if narrowed = st.scan.Closed(); narrowed {
			return
		}
		st.data.Finish()
		if st.scan.Remaining() > 0 {
			ops, _ := st.scan.Next(saveChunk, false)
			frame = append(appendHeader(frame, frameSnapshotData, uint64(st.shard)), ops...)
			return
		}
		frame = appendHeader(frame, frameSnapshotEnd, uint64(st.shard), st.epoch, uint64(st.data.KS.Now()), s.position)
		// Always consistent, because no saga locks keys on a replica.
		st.scan.Finish(func(ops []byte) { frame = append(frame, ops...) })
		st.data.Unsaved, st.data.NeverSaved = false, false
	})
	if s.err == nil && narrowed {
		return s.beginSaving()
	}
	if !st.data.Unsaved {
		s.endSaving()
	}
	return frame, s.err
}

// UnsavedCount returns the number of shards that Save has yet to save.
func (s *Standby) UnsavedCount() (count int) {
	for n, epoch := range s.replay.Epochs() { // iteration order does not matter
		if s.replay.Data(n, epoch).Unsaved {
			count++
		}
	}
	return count
}

// beginSaving returns the first frame of an unsaved shard, or nil if there is none.
func (s *Standby) beginSaving() (frame []byte, err error) {
	s.endSaving()
	for n, epoch := range s.replay.Epochs() { // any unsaved shard will do
		if d := s.replay.Data(n, epoch); d.Unsaved {
			s.err = s.replay.DoAndWait(n, func() {
				d.Finish()
				s.saving = &saveState{n, epoch, d, keyspace.NewSnapshotScan(d.KS, nil)}
				frame = append(appendHeader(appendHeader(nil, frameLocal, 0), frameSnapshotBegin, uint64(n)),
					encodeParams(d.KS.Params())...)
			})
			break
		}
	}
	return frame, s.err
}

func (s *Standby) endSaving() {
	if st := s.saving; st != nil {
		s.saving, s.err = nil, cmp.Or(s.err, s.replay.DoAndWait(st.shard, st.scan.Close))
	}
}

// Loader rebuilds a Standby from frames that were saved on disk.
type Loader struct {
	s         *Standby
	limit     uint64
	pastLimit bool // records beyond the limit have been seen
	handedOff replay.State
}

// NewLoader returns a Loader that ignores all frames after the log position limit. Zero means no limit. The caller must
// call IntoStandby or Finish.
func NewLoader(makers *keyspace.Makers, limit uint64) *Loader {
	l := &Loader{limit: cmp.Or(limit, math.MaxUint64)}
	l.start(makers)
	return l
}

func (l *Loader) start(makers *keyspace.Makers) {
	l.s = New(makers)
	l.s.SetHooks(nil, l.handedOff.KeepHandedOff)
}

// ParseSaved reports whether a frame comes from Save or PositionFrame. Such a frame describes the standby as it was at
// the returned position, which is 0 if the frame can be applied at any position. rewritten is true for a PositionFrame.
func ParseSaved(b []byte) (position uint64, rewritten, ok bool) {
	switch f, _ := parse(b); f.kind {
	case framePosition:
		return f.fields[0], true, true
	case frameLocal:
		if inner, _ := parse(f.body); inner.kind == frameSnapshotEnd {
			position = inner.fields[3]
		}
		return position, false, true
	}
	return 0, false, false
}

// Position returns the position up to which the log has been applied.
func (l *Loader) Position() uint64 { return l.s.position }

// Reset discards everything that has been loaded so far. It does nothing once the Loader has passed its limit.
func (l *Loader) Reset() {
	if !l.pastLimit {
		l.s.Close()
		l.handedOff.Close()
		l.start(l.s.makers)
	}
}

// MarkHandedOff records that the primary handed off shard n at the end of epoch. It does nothing once the Loader has
// passed its limit.
func (l *Loader) MarkHandedOff(n int, epoch uint64) error {
	if l.pastLimit {
		return nil
	}
	detached, err := l.s.Detach(n, epoch)
	if detached.KS != nil {
		l.handedOff.KeepHandedOff(n, detached)
	}
	return err
}

// Apply applies a frame and takes ownership of its memory.
func (l *Loader) Apply(b []byte) error {
	f, err := parse(b)
	local := f.kind == frameLocal
	if err == nil && local {
		f, err = parse(f.body)
	}
	switch {
	case err != nil || l.pastLimit:
		return err
	case f.kind == framePosition:
		l.s.position = f.fields[0]
		return nil
	case f.kind == frameRecords:
		return l.ApplyRecords(f.body, f.fields[0])
	case (f.kind == frameSnapshotData || f.kind == frameSnapshotEnd) &&
		l.s.snapshots[snapshotKey{int(f.fields[0]), local}] == nil:
		return nil // the snapshot's first frame was removed, so a later snapshot supersedes it
	}
	return l.s.applyFrame(&f, local)
}

// ApplyRecords applies records that end at position end, and takes ownership of their memory.
func (l *Loader) ApplyRecords(records []byte, end uint64) error {
	if l.pastLimit {
		return nil
	}
	if l.pastLimit = end > l.limit; l.pastLimit {
		records, end = records[:uint64(len(records))-min(end-l.limit, uint64(len(records)))], l.limit
	}
	return l.s.ApplyRecords(records, end)
}

// IntoStandby ends loading and returns the Standby, whose hooks the caller must set. It frees the shards that were
// handed off.
func (l *Loader) IntoStandby() *Standby {
	l.s.discardSnapshots()
	l.handedOff.Close()
	return l.s
}

// Finish ends loading and returns all shards, including those that were handed off.
func (l *Loader) Finish() (*replay.State, error) {
	state, err := l.s.Finish()
	if err != nil {
		l.handedOff.Close()
		return nil, err
	}
	state.HandedOff = l.handedOff.HandedOff
	return state, nil
}
