package wal

import (
	"errors"
	"fmt"
)

const (
	// MaxRecord is the maximum size of a record, in bytes. The largest records are headers with many groups.
	MaxRecord = 1 << 30
	// MaxGroups limits the groups in a log, because every header lists all of them.
	MaxGroups = 4096
	// MaxConf limits the size of a snapshot's configuration, which is also stored in every header.
	MaxConf = 64 << 10
	// MaxEntry is the maximum size of an entry's data, in bytes.
	MaxEntry = 8 << 20
	// MaxSnapshot limits the size of a snapshot's data, which is held in memory.
	MaxSnapshot = 256 << 20
	// DefaultSegmentSize is the default for Options.SegmentSize.
	DefaultSegmentSize = 4 << 20

	// preallocateBytes is the disk space reserved for each new segment, which lets the log keep working for a long time
	// after other files have filled the disk.
	preallocateBytes = 4 << 20

	// pieceSize is the amount of entry data at which an update is split into multiple records. Each entry counts as
	// entryOverhead bytes in addition to its data.
	pieceSize     = 4 << 20
	entryOverhead = 32
	// flushThreshold is the number of buffered bytes at which updates are written even though no caller is waiting for
	// them.
	flushThreshold = 256 << 10
)

var (
	// ErrCorrupt means that a durable part of the log is damaged.
	ErrCorrupt = errors.New("wal: corrupt")
	// ErrTooLarge means that an entry, configuration or snapshot exceeds its limit.
	ErrTooLarge = errors.New("wal: size limit exceeded")
	// ErrGap means that entries do not continue a group's log.
	ErrGap = errors.New("wal: entries do not continue the log")
	// ErrLoaded means that a group has already been loaded or modified since the log was opened.
	ErrLoaded = errors.New("wal: group already loaded")
	// ErrClosed means that the log is closed.
	ErrClosed = errors.New("wal: closed")
)

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// Entry is one entry in a group's Raft log.
type Entry struct {
	Index, Term uint64
	Type        uint8 // opaque to this package
	Data        []byte
}

// HardState is the Raft state that a node must persist.
type HardState struct{ Term, Vote, Commit uint64 }

// Snapshot is a group's state after the entry at Index. Conf is the configuration at that point, in an encoding that is
// opaque to this package.
type Snapshot struct {
	Index, Term uint64
	Conf        []byte
	Data        []byte
}

// Update is an addition to a group's log. It survives a crash completely or not at all, with one exception: a very
// large batch of entries is split into several records, and a crash may preserve only the first few.
type Update struct {
	// Snapshot, if not nil, replaces the group's snapshot. If Reset is set, all existing entries are discarded too.
	Snapshot *Snapshot
	Reset    bool
	// Entries replace all existing entries from Entries[0].Index onward.
	Entries []Entry
	// First, if not 0, is the index of the first entry that is still needed.
	First uint64
	// HardState replaces the saved hard state, unless it is zero.
	HardState HardState
	// Sync makes the update durable before Save returns. Otherwise it becomes durable with a later flush.
	Sync bool
}

// State is a group's saved state.
type State struct {
	HardState
	Snapshot Snapshot // Index is 0 if there is no snapshot
	Entries  []Entry  // contiguous
}

// Empty reports whether nothing has been saved for the group.
func (s *State) Empty() bool {
	return s.HardState == HardState{} && s.Snapshot.Index == 0 && len(s.Entries) == 0
}
