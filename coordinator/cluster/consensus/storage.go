package consensus

import (
	"fmt"
	"math"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
)

type progress = tracker.Progress

// storage is raft's in-memory copy of the log. It takes a fresh snapshot whenever raft needs one for a follower.
// The saved snapshot may predate the follower's addition to the group, and a follower rejects a snapshot whose
// configuration does not include it.
type storage struct {
	*raft.MemoryStorage
	takeSnapshot func() (*pb.Snapshot, error)
}

// Snapshot implements raft.Storage.
func (s *storage) Snapshot() (*pb.Snapshot, error) { return s.takeSnapshot() }

// suffix finds the longest run of entries that ends at index last and fits within maxEntries and maxBytes. It returns
// the index before that run, and the size of the run's data.
func (s *storage) suffix(last, maxEntries, maxBytes uint64) (before, bytes uint64) {
	first, _ := s.FirstIndex()
	entries, _ := s.Entries(first, last+1, math.MaxUint64) // An error means only that there are no entries.
	before = last
	for i := len(entries) - 1; i >= 0 && last-before < maxEntries; i-- {
		size := uint64(len(entries[i].GetData()))
		if size > maxBytes-bytes {
			break
		}
		before, bytes = before-1, bytes+size
	}
	return before, bytes
}

// newStorage loads the log from state. raft needs the term of the entry just before its first readable entry. That term
// comes from either the snapshot or the first retained entry.
func newStorage(state *wal.State, conf *pb.ConfState) (*storage, error) {
	s := &storage{MemoryStorage: raft.NewMemoryStorage()}
	index, term, entries := state.Snapshot.Index, state.Snapshot.Term, state.Entries
	if len(entries) > 0 && entries[0].Index <= index {
		index, term, entries = entries[0].Index, entries[0].Term, entries[1:]
	}
	last := index + uint64(len(entries))
	hard := state.HardState
	hard.Commit = max(hard.Commit, state.Snapshot.Index) // The commit index is not always synced.
	switch {
	case len(entries) > 0 && entries[0].Index != index+1:
		return nil, fmt.Errorf("%w: log starts at index %d, but the snapshot ends at %d",
			wal.ErrCorrupt, entries[0].Index, index)
	case last < state.Snapshot.Index || hard.Commit > last:
		return nil,
			fmt.Errorf("%w: log ends at index %d, before the snapshot at %d or the commit index %d", wal.ErrCorrupt,
				last, state.Snapshot.Index, hard.Commit)
	}
	err := s.ApplySnapshot(&pb.Snapshot{Metadata: &pb.SnapshotMetadata{Index: &index, Term: &term, ConfState: conf}})
	if err == nil {
		err = s.Append(toRaft(entries))
	}
	if err == nil && hard != (wal.HardState{}) {
		err = s.SetHardState(&pb.HardState{Term: &hard.Term, Vote: &hard.Vote, Commit: &hard.Commit})
	}
	return s, err
}

func toRaft(entries []wal.Entry) []*pb.Entry {
	out := make([]*pb.Entry, len(entries))
	for i := range entries {
		e := entries[i]
		out[i] = &pb.Entry{Term: &e.Term, Index: &e.Index, Type: pb.EntryType(e.Type).Enum(), Data: e.Data}
	}
	return out
}

func fromRaft(entries []*pb.Entry) []wal.Entry {
	out := make([]wal.Entry, len(entries))
	for i, e := range entries {
		out[i] = wal.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Type: uint8(e.GetType()), Data: e.GetData()}
	}
	return out
}

// logger forwards raft's warnings and errors, and discards its other messages.
type logger struct{ warn func(string, ...any) }

func (l logger) Debug(...any)                {}
func (l logger) Debugf(string, ...any)       {}
func (l logger) Info(...any)                 {}
func (l logger) Infof(string, ...any)        {}
func (l logger) Warning(v ...any)            { l.warn("%s", fmt.Sprint(v...)) }
func (l logger) Warningf(f string, v ...any) { l.warn(f, v...) }
func (l logger) Error(v ...any)              { l.warn("%s", fmt.Sprint(v...)) }
func (l logger) Errorf(f string, v ...any)   { l.warn(f, v...) }
func (l logger) Fatal(v ...any)              { panic(fmt.Sprint(v...)) }
func (l logger) Fatalf(f string, v ...any)   { panic(fmt.Sprintf(f, v...)) }
func (l logger) Panic(v ...any)              { panic(fmt.Sprint(v...)) }
func (l logger) Panicf(f string, v ...any)   { panic(fmt.Sprintf(f, v...)) }
