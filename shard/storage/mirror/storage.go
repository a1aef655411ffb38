package mirror

import (
	"cmp"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// This file has what package persist needs in order to checkpoint a mirror and to rebuild it.

// IsSnapshot reports whether a frame is part of a snapshot.
func IsSnapshot(frame []byte) bool {
	return len(frame) > 0 && frame[0] >= frameSnapshotBegin && frame[0] <= frameSnapshotEnd
}

// StartedSnapshot returns the shard of the snapshot that a frame starts, if it does.
func StartedSnapshot(frame []byte) (shard int, ok bool) {
	f, err := parse(frame)
	return int(f.fields[0]), err == nil && f.kind == frameSnapshotBegin
}

// CompletedSnapshot returns the shard and the epoch of the snapshot that a frame completes, if it does.
func CompletedSnapshot(frame []byte) (shard int, epoch uint64, ok bool) {
	f, err := parse(frame)
	return int(f.fields[0]), f.fields[1], err == nil && f.kind == frameSnapshotEnd
}

// ApplyStored is like Apply, but skips the rest of a snapshot whose first frame is no longer on disk. A checkpoint has
// superseded such a snapshot.
func (s *Mirror) ApplyStored(b []byte) error {
	if f, err := parse(b); err == nil && f.kind != frameSnapshotBegin && s.snapshots[int(f.fields[0])] == nil {
		return s.err
	}
	return s.Apply(b)
}

// Install sets the data of shard n to a checkpoint; see replay.Replay.Install.
func (s *Mirror) Install(n int, d *replay.Data, epoch, position uint64) {
	s.replay.Install(n, d, epoch, position)
}

// Take removes shard n and returns its data, or nil if the mirror lacks it or has failed. The shard may have arrived
// by a move that the log has not decided yet.
func (s *Mirror) Take(n int) *keyspace.Keyspace {
	if s.err != nil {
		return nil
	}
	taken, err := s.replay.Take(n)
	s.err = err
	return taken.KS
}

// With calls f with the data and the epoch of shard n, once all frames have been applied to it. It does nothing if the
// mirror lacks the shard or has failed.
func (s *Mirror) With(n int, f func(ks *keyspace.Keyspace, epoch uint64)) {
	epoch := s.replay.LastEpoch(n)
	if d := s.replay.Data(n, epoch); d != nil && s.err == nil {
		s.err = s.replay.DoAndWait(n, func() {
			d.Finish()
			f(d.KS, epoch)
		})
	}
}

// StoredShards describes the shards that Finish would return.
func (s *Mirror) StoredShards() (shards []topology.StoredShard) {
	for n, epoch := range s.Epochs() {
		shards = append(shards, topology.StoredShard{Shard: n, Epoch: epoch})
	}
	for _, n := range s.Arriving() {
		if move := s.replay.FinishedMove(n); move != 0 {
			shards = append(shards, topology.StoredShard{Shard: n, MoveID: move})
		}
	}
	slices.SortFunc(shards, func(a, b topology.StoredShard) int { return cmp.Compare(a.Shard, b.Shard) })
	return shards
}

// PartialSnapshots returns the shards whose snapshots have started but are not complete.
func (s *Mirror) PartialSnapshots() []int { return slices.Sorted(maps.Keys(s.snapshots)) }

// DiscardMoves frees the shards that are arriving by a move, so that they will be missing if the log opens them. It
// keeps those whose data is complete, unless finishedToo is set.
func (s *Mirror) DiscardMoves(finishedToo bool) {
	for _, n := range s.Arriving() {
		if finishedToo || s.replay.FinishedMove(n) == 0 {
			s.replay.AbortMove(n)
		}
	}
	s.err = cmp.Or(s.err, s.replay.Flush())
}
