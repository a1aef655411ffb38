package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	indexName = "index.json"
	// tempName is a file's temporary name until it is durable.
	tempName = "unfinished"
)

// Entry describes a backup in the index. Its JSON field names are a stable interface.
type Entry struct {
	File    string    `json:"file"`
	Cluster string    `json:"cluster"`
	Started time.Time `json:"started"` // the backup includes every write acknowledged before this time
	Keys    int64     `json:"keys"`
	Bytes   int64     `json:"bytes"`
	SHA256  string    `json:"sha256"`
	// AfterLoss is true if the cluster had an unacknowledged data loss, so the backup may lack the lost data.
	AfterLoss bool `json:"after_loss,omitempty"`
}

// List returns the backups in a directory, oldest first.
func List(dir string) (entries []Entry, err error) {
	path := filepath.Join(dir, indexName)
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if json.Unmarshal(b, &entries) != nil ||
		slices.ContainsFunc(entries, func(e Entry) bool { return e.File != filepath.Base(e.File) }) {
		return nil, fmt.Errorf("%s is not a valid backup index", path)
	}
	return entries, nil
}

// Verify returns an error unless the backup's file in dir matches its recorded checksum.
func (e *Entry) Verify(dir string) error {
	f, err := os.Open(filepath.Join(dir, e.File))
	if err != nil {
		return err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != e.SHA256 {
		return fmt.Errorf("%s is corrupt: its checksum does not match the index", f.Name())
	}
	return nil
}

// Store is a backup directory that this process has locked for writing.
type Store struct {
	fs      *vfs.LockedDir
	entries []Entry
}

// Open locks a backup directory, creating it if necessary. The caller must call Close.
func Open(dir string) (*Store, error) {
	fs, err := vfs.LockDir(vfs.OS{}, dir)
	if err != nil {
		return nil, err
	}
	entries, err := List(dir)
	if err != nil {
		return nil, errors.Join(err, fs.Close())
	}
	return &Store{fs, entries}, nil
}

// Close unlocks the directory.
func (s *Store) Close() error { return s.fs.Close() }

// Add stores an RDB file as a new backup. It fails unless the whole file can be decoded.
func (s *Store) Add(cluster string, started time.Time, afterLoss bool, file io.Reader) (Entry, error) {
	e := Entry{File: started.UTC().Format("2006-01-02T150405.000Z") + ".rdb", Cluster: cluster,
		Started: started.UTC().Truncate(time.Millisecond), AfterLoss: afterLoss}
	err := s.writeFile(e.File, func(w io.Writer) error {
		sum := sha256.New()
		read, err := rdb.Read(io.TeeReader(file, io.MultiWriter(w, sum)), rdb.Options{
			Config: engine.DefaultConfig(), Shards: 1, Shard: func(uint16) int { return 0 },
			Emit: func(_ int, ops []byte) ([]byte, error) { return ops[:0], nil },
		})
		if err == nil {
			e.Keys, e.Bytes, e.SHA256 = int64(read.Keys), read.Bytes, hex.EncodeToString(sum.Sum(nil))
		}
		return err
	})
	if err != nil {
		return e, err
	}
	return e, s.writeIndex(append(s.entries, e))
}

// NewestWithKeys returns the last of the entries that has any keys, or nil if none does.
func NewestWithKeys(entries []Entry) *Entry {
	for _, e := range slices.Backward(entries) {
		if e.Keys > 0 {
			return &e
		}
	}
	return nil
}

// NewestBeforeLoss returns the newest backup from before the data loss at the given time, or nil if there is none. The
// start time alone cannot decide that, because a backup may start before a loss and take its snapshot afterwards.
func (s *Store) NewestBeforeLoss(at time.Time) *Entry {
	for _, e := range slices.Backward(s.entries) {
		if !e.AfterLoss && e.Started.Before(at) {
			return &e
		}
	}
	return nil
}

// Prune removes all but the newest keep backups, and returns those that it has deleted. If the backups to keep are all
// empty, it also spares the newest one with keys, because that one is needed to undo an accidental FLUSHALL.
func (s *Store) Prune(keep int) (deleted []Entry, spared *Entry, err error) {
	old := s.entries[:max(0, len(s.entries)-keep)]
	kept := s.entries[len(old):]
	if NewestWithKeys(kept) == nil {
		if spared = NewestWithKeys(old); spared != nil {
			kept = append([]Entry{*spared}, kept...)
		}
	}
	if err := s.writeIndex(kept); err != nil {
		return nil, nil, err
	}
	for _, e := range old {
		if spared != nil && e.File == spared.File {
			continue
		}
		if err := s.fs.Remove(e.File); err != nil && !errors.Is(err, os.ErrNotExist) {
			return deleted, spared, err
		}
		deleted = append(deleted, e)
	}
	return deleted, spared, nil
}

// writeIndex replaces the index.
func (s *Store) writeIndex(entries []Entry) error {
	err := s.writeFile(indexName, func(w io.Writer) error {
		out := json.NewEncoder(w)
		out.SetIndent("", "  ")
		return out.Encode(entries)
	})
	if err == nil {
		s.entries = entries
	}
	return err
}

// writeFile creates a file atomically and durably.
func (s *Store) writeFile(name string, write func(io.Writer) error) error {
	return vfs.WriteAtomic(s.fs, name, tempName, write)
}
