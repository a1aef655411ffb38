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
	// A sharp drop leaves a backup with less than dropPercent of the keys of the previous one. It lasts until a backup
	// has recoveredPercent of them.
	dropPercent, recoveredPercent = 50, 90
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
	// BeforeDrop is true if a sharp drop in the number of keys followed this backup, and still lasts.
	BeforeDrop bool `json:"before_drop,omitempty"`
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
	dir     string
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
	return &Store{fs, dir, entries}, nil
}

// Close unlocks the directory.
func (s *Store) Close() error { return s.fs.Close() }

// Add stores an RDB file as a new backup. It fails unless the whole file can be decoded. It also fails if the
// directory has backups of a cluster with another name, because pruning and restoring would confuse the two.
func (s *Store) Add(cluster string, started time.Time, afterLoss bool, file io.Reader) (Entry, error) {
	if n := len(s.entries); n > 0 && s.entries[n-1].Cluster != cluster {
		return Entry{}, fmt.Errorf("%s holds backups of the cluster %q, but this cluster is named %q; use a separate "+
			"directory for each cluster", s.dir, s.entries[n-1].Cluster, cluster)
	}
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
	return e, s.writeIndex(append(markDrops(s.entries, e.Keys), e))
}

// markDrops returns a copy of entries in which BeforeDrop accounts for a new backup with the given number of keys.
func markDrops(entries []Entry, keys int64) []Entry {
	entries = slices.Clone(entries)
	for i := range entries {
		e := &entries[i]
		dropped := i == len(entries)-1 && 100*keys < dropPercent*e.Keys
		e.BeforeDrop = dropped || e.BeforeDrop && 100*keys < recoveredPercent*e.Keys
	}
	return entries
}

// Exists reports whether the backup's file is still in dir. It returns true if that cannot be determined.
func (e *Entry) Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, e.File))
	return !errors.Is(err, os.ErrNotExist)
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

// Prune removes all but the newest keep backups, and returns those that it has deleted. It spares those that are marked
// BeforeDrop, because they are needed to undo an accidental FLUSHALL, unless the operator has deleted their files.
func (s *Store) Prune(keep int) (deleted, spared []Entry, err error) {
	old := s.entries[:max(0, len(s.entries)-keep)]
	spared = slices.DeleteFunc(slices.Clone(old), func(e Entry) bool { return !e.BeforeDrop || !e.Exists(s.dir) })
	if err := s.writeIndex(slices.Concat(spared, s.entries[len(old):])); err != nil {
		return nil, nil, err
	}
	for _, e := range old {
		if e.BeforeDrop {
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
