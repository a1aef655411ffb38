package wal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/shard/storage/framing"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	fileName = "raft.wal"
	tempName = fileName + ".new"
	// SetAsideName is the name under which SetAside keeps an unreadable log.
	SetAsideName = fileName + ".damaged"
	// magic is the start of the file. Its last byte is the format version.
	magic = "troupe\x03\x01"

	// maxRecord is the maximum size of a record, in bytes.
	maxRecord = 1 << 30
	// preallocateBytes is the disk space reserved for the updates in each new file, which lets the log keep working for
	// a long time after other files have filled the disk.
	preallocateBytes = 4 << 20
	// flushThreshold is the number of buffered bytes at which updates are written even though none of them asked for
	// it.
	flushThreshold = 256 << 10
)

// ErrDisk means that a write or a sync has failed.
var ErrDisk = errors.New("wal: cannot write the log")

// Log is a node's write-ahead log. It is safe for concurrent use.
type Log struct {
	dir       vfs.FS
	truncated int64 // see Truncated

	mu    syncutil.LongMutex // held during writes and syncs
	err   error              // ErrClosed, or a failure other than ErrDisk
	state State              // includes the buffered updates
	file  vfs.File
	buf   []byte // the frames that have not been written; all earlier ones are durable
	end   uint64 // the offset of the end of buf in the log
	// damaged is set while the contents of the file are unknown. The next flush then replaces it.
	damaged bool
}

// Truncated returns the size of the torn write that Open discarded, in bytes.
func (l *Log) Truncated() int64 { return l.truncated }

// Empty reports whether nothing has been saved since the log was created or cleared.
func (l *Log) Empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Empty()
}

// Load returns the contents of the log. The caller must not modify the data of the snapshot or the entries.
func (l *Log) Load() (State, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return State{}, l.err
	}
	return State{l.state.HardState, l.state.Snapshot, slices.Clone(l.state.Entries)}, nil
}

// Save adds updates to the log, and syncs it at most once. The log retains the data of the snapshots and the entries,
// because it writes them again with the next snapshot, so the caller must not modify them. An invalid update is
// rejected, and neither it nor the later ones have any effect. After ErrDisk the updates stay in memory, and are
// durable once a later call has succeeded, which needs no updates of its own.
func (l *Log) Save(updates ...Update) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var invalid error
	var rewrite, sync bool
	for i := 0; i < len(updates) && l.err == nil; i++ {
		u := &updates[i]
		if invalid = l.state.check(u); invalid != nil {
			break
		}
		l.state.apply(u)
		rewrite, sync = rewrite || u.Snapshot != nil, sync || u.Sync
		if err := l.buffer(kindUpdate, &State{HardState: u.HardState, Entries: u.Entries}); err != nil {
			return l.failOn(err)
		}
	}
	switch {
	case l.err != nil:
		return l.err
	case rewrite:
		return cmp.Or(l.failOn(l.rewrite()), invalid)
	case sync || l.damaged || len(l.buf) >= flushThreshold:
		return cmp.Or(l.failOn(l.flush()), invalid)
	}
	return invalid
}

// Rewrite replaces the file with the state in memory, for example because the file has been deleted.
func (l *Log) Rewrite() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	return l.failOn(l.rewrite())
}

// Clear durably empties the log. It appends a record instead of starting a new file, so that it works on a full disk.
func (l *Log) Clear() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil || l.state.Empty() && !l.damaged {
		return l.err
	}
	l.state = State{}
	return l.failOn(l.append(kindState, &l.state))
}

// Close makes the buffered updates durable and closes the log. It ends the file with an empty update, whose frame
// records that all others are durable.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.err
	if err == nil {
		err = l.failOn(l.flush())
	}
	if err == nil {
		err = l.failOn(l.append(kindUpdate, &State{}))
	}
	l.err = cmp.Or(l.err, ErrClosed)
	return errors.Join(err, l.closeFile())
}

// failOn records the result of a write, and returns the error for the caller.
func (l *Log) failOn(err error) error {
	l.damaged = err != nil
	switch {
	case errors.Is(err, ErrTooLarge):
		l.err = fmt.Errorf("wal: %w", err)
	case err != nil:
		return fmt.Errorf("%w: %w", ErrDisk, err)
	}
	return l.err
}

// append durably appends a record.
func (l *Log) append(kind byte, s *State) error {
	if err := l.buffer(kind, s); err != nil {
		return err
	}
	return l.flush()
}

func (l *Log) buffer(kind byte, s *State) error {
	record := encodeRecord(kind, s)
	if len(record) > maxRecord {
		return fmt.Errorf("%w: record of %d bytes", ErrTooLarge, len(record))
	}
	durable := l.end - uint64(len(l.buf))
	l.end += uint64(framing.HeaderSize + len(record))
	l.buf = framing.Append(l.buf, l.end, durable, record)
	return nil
}

// flush writes and syncs the buffered frames.
func (l *Log) flush() error {
	if l.damaged {
		return l.rewrite()
	}
	if len(l.buf) == 0 {
		return nil
	}
	if _, err := l.file.Write(l.buf); err != nil {
		return err
	}
	l.buf = nil
	return l.file.Sync()
}

// rewrite durably replaces the file with one that holds the whole state in a single record. That record supersedes the
// buffered ones.
func (l *Log) rewrite() error {
	l.end, l.buf = l.end-uint64(len(l.buf)), nil
	if err := errors.Join(l.buffer(kindState, &l.state), l.closeFile()); err != nil {
		return err
	}
	if err := vfs.WriteAtomic(l.dir, fileName, tempName, vfs.Contents([]byte(magic), l.buf)); err != nil {
		return err
	}
	l.buf = nil
	file, err := l.dir.Append(fileName)
	if err != nil {
		return err
	}
	l.file = file
	_ = file.Reserve(preallocateBytes) // Preallocation is best effort. It can use the space of the old file.
	return nil
}

func (l *Log) closeFile() error {
	file := l.file
	l.file = nil
	if file == nil {
		return nil
	}
	return file.Close()
}
