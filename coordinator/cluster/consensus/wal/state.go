package wal

import (
	"errors"
	"fmt"
	"slices"
)

const (
	// MaxEntry is the maximum size of an entry's data, in bytes.
	MaxEntry = 8 << 20
	// MaxSnapshot limits the size of a snapshot's data and configuration, in bytes.
	MaxSnapshot = 256 << 20
)

var (
	// ErrCorrupt means that a durable part of the log is damaged.
	ErrCorrupt = errors.New("wal: corrupt")
	// ErrTooLarge means that an entry, snapshot or record exceeds its limit.
	ErrTooLarge = errors.New("wal: size limit exceeded")
	// ErrGap means that an update does not continue the log.
	ErrGap = errors.New("wal: entries do not continue the log")
	// ErrClosed means that the log is closed.
	ErrClosed = errors.New("wal: closed")
)

// Entry is one entry in the Raft log.
type Entry struct {
	Index, Term uint64
	Type        uint8 // opaque to this package
	Data        []byte
}

// HardState is the Raft state that a node must persist.
type HardState struct{ Term, Vote, Commit uint64 }

// Snapshot is the state machine's state after the entry at Index. Conf is the configuration at that point, in an
// encoding that is opaque to this package.
type Snapshot struct {
	Index, Term uint64
	Conf        []byte
	Data        []byte
}

// Update is an addition to the log. It survives a crash completely or not at all.
type Update struct {
	// Snapshot, if not nil, replaces the snapshot. If Reset is set, it also discards all existing entries, and
	// otherwise those before the index First. Reset and First require a snapshot.
	Snapshot *Snapshot
	Reset    bool
	First    uint64
	// Entries replace all existing entries from Entries[0].Index onward.
	Entries []Entry
	// HardState replaces the saved hard state, unless it is zero.
	HardState HardState
	// Sync makes the update durable before Save returns. Otherwise it may become durable only with a later update.
	Sync bool
}

// State is the contents of a log.
type State struct {
	HardState
	Snapshot Snapshot // Index is 0 if there is no snapshot
	Entries  []Entry  // contiguous
}

// Empty reports whether nothing has been saved.
func (s *State) Empty() bool {
	return s.HardState == HardState{} && s.Snapshot.Index == 0 && len(s.Entries) == 0
}

// bounds returns the indexes of the first and the last entry. If there is none, last is the snapshot's index and first
// is last+1.
func (s *State) bounds() (first, last uint64) {
	if n := len(s.Entries); n > 0 {
		return s.Entries[0].Index, s.Entries[n-1].Index
	}
	return s.Snapshot.Index + 1, s.Snapshot.Index
}

// check returns an error unless u is a valid continuation of s.
func (s *State) check(u *Update) error {
	first, last := s.bounds()
	switch snap := u.Snapshot; {
	case snap == nil && (u.Reset || u.First != 0):
		return fmt.Errorf("%w: entries are discarded without a snapshot", ErrGap)
	case snap == nil:
	case len(snap.Data)+len(snap.Conf) > MaxSnapshot:
		return fmt.Errorf("%w: snapshot of %d bytes", ErrTooLarge, len(snap.Data)+len(snap.Conf))
	case snap.Index <= s.Snapshot.Index:
		return fmt.Errorf("%w: snapshot at index %d follows one at %d", ErrGap, snap.Index, s.Snapshot.Index)
	case u.Reset:
		first, last = snap.Index+1, snap.Index
	case snap.Index > last || u.First > snap.Index+1:
		return fmt.Errorf("%w: snapshot at index %d keeps the entries %d to %d", ErrGap, snap.Index, u.First, last)
	default:
		first = max(first, u.First)
	}
	for i, e := range u.Entries {
		switch {
		case len(e.Data) > MaxEntry:
			return fmt.Errorf("%w: entry of %d bytes", ErrTooLarge, len(e.Data))
		case i > 0 && e.Index != u.Entries[i-1].Index+1:
			return fmt.Errorf("%w: entry %d follows entry %d", ErrGap, e.Index, u.Entries[i-1].Index)
		case i == 0 && (e.Index < first || e.Index > last+1):
			return fmt.Errorf("%w: update starts at index %d, but the log holds %d to %d", ErrGap, e.Index, first, last)
		}
	}
	return nil
}

// apply applies an update that check has accepted. Both saving an update and replaying it go through apply, so they
// change the state in the same way.
func (s *State) apply(u *Update) {
	if u.Snapshot != nil {
		s.Snapshot = *u.Snapshot
		s.Entries = slices.DeleteFunc(s.Entries, func(e Entry) bool { return u.Reset || e.Index < u.First })
	}
	if len(u.Entries) > 0 {
		first, _ := s.bounds()
		s.Entries = append(s.Entries[:u.Entries[0].Index-first], u.Entries...)
	}
	if u.HardState != (HardState{}) {
		s.HardState = u.HardState
	}
}
