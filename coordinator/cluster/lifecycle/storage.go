package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Storage holds a node's change log and, if the node has a data directory, its journal and checkpoints. It is safe
// for concurrent use once the node has joined a cluster.
type Storage struct {
	log           *changelog.Log
	disk          vfs.Disk
	dir           string // "" if there is no journal
	repairCommand string
	keepTornWrite bool
	clock         *clock.Clock
	logger        *slog.Logger
	settings      atomic.Pointer[LogSettings]
	awaitPoint    func(context.Context) error // see StorageOptions.AwaitRecoveryPoint
	restoreFiles  func() error                // see StorageOptions.RestoreFiles
	// Stops the log reader that implements StorageOptions.CommitDelay; may be nil.
	stopDelay func()

	ctx    context.Context // cancelled by Stop
	cancel context.CancelFunc
	wg     sync.WaitGroup

	replicas      atomic.Pointer[replication.Manager] // nil until the node has joined
	verifying     atomic.Bool                         // the store's files are being checked
	checkpointing atomic.Bool                         // a checkpoint of all shards is running or about to start
	overdue       atomic.Bool                         // the node has warned about the size of its journal
	probing       atomic.Bool                         // Probe is using the disk
	pruning       atomic.Bool                         // pruneSetAside is running, or has nothing left to do

	loadedBytes, bytesToLoad atomic.Int64 // see LoadProgress

	mu           syncutil.LongMutex
	options      persist.Options
	fs           *vfs.LockedDir
	store        *persist.Store    // nil if the data is in memory only
	restored     *persist.Restored // data loaded from disk that no shard has claimed yet
	rolledBackTo uint64            // see catalog.RestartInfo
}

// StorageOptions configures a Storage.
type StorageOptions struct {
	Disk    vfs.Disk // holds Dir; required if Dir is set
	Dir     string   // the node's --dir, or "" if it has none
	NoLog   bool     // do not write the log to Dir
	Witness bool
	// KeepTornWrite is set by aof-load-truncated no; see persist.Options.
	KeepTornWrite bool
	// RepairCommand is the command to suggest if the data in Dir is corrupt.
	RepairCommand string
	// AwaitRecoveryPoint is called before a checkpoint deletes log segments; see recovery.Responder.AwaitNewPoint.
	AwaitRecoveryPoint func(context.Context) error
	// RestoreFiles is called before a damaged store is rebuilt; see cluster.Cluster.RestoreFiles.
	RestoreFiles func() error
	// CommitDelay, if not nil, delays the commit of every change. Tests use it to simulate a disk or a replica.
	CommitDelay *time.Duration
	Clock       *clock.Clock
	Logger      *slog.Logger
}

// LogSettings are the settings of the journal that can change while the node runs.
type LogSettings struct {
	Policy persist.Policy
	// A checkpoint is due once the log is larger than both MinBytes and GrowthPercent of the last checkpoints.
	GrowthPercent, MinBytes int64
}

const (
	// dataDir is the subdirectory of --dir that holds the node's journal and checkpoints.
	dataDir = "data"
	// setAsidePrefix starts the new name of a dataDir that is moved aside because the cluster no longer uses its data.
	setAsidePrefix = "data-set-aside-"
)

// NewStorage creates a node's change log. It does not open the data directory; see Lock.
func NewStorage(o StorageOptions) (*Storage, error) {
	s := &Storage{
		disk: o.Disk, clock: o.Clock, logger: o.Logger, repairCommand: o.RepairCommand,
		awaitPoint: o.AwaitRecoveryPoint, keepTornWrite: o.KeepTornWrite, restoreFiles: o.RestoreFiles,
	}
	if !o.NoLog {
		s.dir = o.Dir
	} else if o.Dir != "" {
		if _, err := o.Disk.Stat(filepath.Join(o.Dir, dataDir)); err == nil && o.Witness {
			return nil, fmt.Errorf(
				"--dir %s contains keys, but a witness stores none: give the witness its own directory", o.Dir)
		} else if err == nil {
			return nil, errLogIgnored(o.Dir)
		}
	}
	switch {
	case o.CommitDelay != nil:
		s.log = changelog.New()
		s.stopDelay = s.log.AddDelayedReader(*o.CommitDelay)
	case s.dir != "":
		s.log = changelog.New()
	default:
		s.log = changelog.NewDisabled() // The log stays disabled until replication or a backup needs it.
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Log returns the node's change log.
func (s *Storage) Log() *changelog.Log { return s.log }

// Dir returns the directory that holds the journal, or "" if there is none.
func (s *Storage) Dir() string { return s.dir }

// Durable reports whether the node has a journal.
func (s *Storage) Durable() bool { return s.dir != "" }

// Policy returns the current fsync policy.
func (s *Storage) Policy() persist.Policy { return s.settings.Load().Policy }

// Full reports whether the disk is out of space.
func (s *Storage) Full() bool { return s.store != nil && s.store.Full() }

// CheckNoLog returns an error if dir contains a journal.
func CheckNoLog(disk vfs.Disk, dir string) error {
	if _, ok := persist.CreatedAt(disk, filepath.Join(dir, dataDir)); ok {
		return errLogIgnored(dir)
	}
	return nil
}

// errLogIgnored returns the startup error for a directory whose journal would be ignored. The node must not
// start, because any snapshot file next to the log may be older.
func errLogIgnored(dir string) error {
	return fmt.Errorf("%s contains keys that a node without a log would ignore: start with --appendonly yes. "+
		"To turn the log off, then stop the node with SHUTDOWN SAVE and move %s elsewhere",
		dir, filepath.Join(dir, dataDir))
}

// Lock opens and locks the data directory. The storage is empty until Load or Salvage has succeeded. Loading fails once
// ctx is done. onDiskFull is passed on in persist.Options.
func (s *Storage) Lock(ctx context.Context, onDiskFull func(bool)) error {
	if data := filepath.Join(s.dir, dataDir); persist.HasUnrelatedFiles(s.disk, data) {
		return fmt.Errorf(
			"%s contains files that do not belong to Troupe: give the node its own directory with --dir", data)
	}
	fs, err := vfs.LockDir(s.disk, filepath.Join(s.dir, dataDir))
	if errors.Is(err, vfs.ErrInUse) {
		return fmt.Errorf("--dir %s is in use by another node: give each node its own --dir", s.dir)
	}
	if err != nil {
		return fmt.Errorf("--dir %s: %w", s.dir, err)
	}
	s.mu.Lock()
	s.fs, s.restored = fs, &persist.Restored{}
	s.mu.Unlock()
	s.options = persist.Options{
		Log: s.log, Makers: shard.Makers(), Logger: s.logger, Full: onDiskFull,
		AwaitRecoveryPoint: s.awaitPoint, RestoreDirectory: s.restoreDirectory,
		AvailableBytes: func() int64 { return s.disk.Available(s.dir) },
		BootID:         s.clock.BootID(), KeepTornWrite: s.keepTornWrite,
		Progress: func(bytes int64) error {
			s.loadedBytes.Add(bytes)
			return ctx.Err()
		},
	}
	return nil
}

// Load implements cluster.Disk.
func (s *Storage) Load() error { return s.load(nil) }

// LoadProgress implements cluster.Disk.
func (s *Storage) LoadProgress() catalog.LoadProgress {
	return catalog.LoadProgress{Bytes: s.loadedBytes.Load(), Total: s.bytesToLoad.Load()}
}

// storedBytes estimates how much a load reads: all files, and the last segment once more. It ignores errors, which
// loading reports.
func (s *Storage) storedBytes() (total int64) {
	entries, _ := s.disk.ReadDir(filepath.Join(s.dir, dataDir))
	var lastSegment int64
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			total += info.Size()
			if filepath.Ext(e.Name()) == ".log" {
				lastSegment = info.Size()
			}
		}
	}
	return total + lastSegment
}

// UseReplicaAdvice tells an operator how to replace corrupt data without loss. It does not put the status command in
// backquotes, because it would then be completed with the address of this node, which is not running.
const UseReplicaAdvice = "If another node has a replica, no data needs to be lost: leave this node stopped, run " +
	"\"troupe cluster status\" against another node, and remove this node with the command that it prints. That " +
	"command asks first if it would lose data. Then start this node with an empty --dir."

// load reads the node's data from disk and starts appending to the journal. limits is passed on in
// persist.Options.
func (s *Storage) load(limits map[topology.IncarnationID]uint64) error {
	o := s.options
	o.FS, o.Policy, o.Limits = s.fs, s.Policy(), limits
	s.bytesToLoad.Store(s.loadedBytes.Load() + s.storedBytes())
	store, found, err := persist.Open(o)
	switch {
	case errors.Is(err, persist.ErrCorrupt):
		return fmt.Errorf("load data from %s: %w.\n%s\nOnly if there is no replica, run `%s`, which keeps the "+
			"readable data and discards the acknowledged writes in the rest",
			filepath.Join(s.dir, dataDir), err, UseReplicaAdvice, s.repairCommand)
	case errors.Is(err, persist.ErrTornWrite):
		return fmt.Errorf("load data from %s: %w, and aof-load-truncated is no. That part was never synced. To drop "+
			"it, start the node with --aof-load-truncated yes", filepath.Join(s.dir, dataDir), err)
	case err != nil:
		return fmt.Errorf("load data from %s: %w", filepath.Join(s.dir, dataDir), err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.store, s.restored = store, found
	store.SetPolicy(s.Policy()) // The node may have learned the cluster's settings meanwhile.
	if s.restored.TruncatedBytes > 0 {
		s.logger.Warn("truncated an incomplete log tail left by a crash", "bytes", s.restored.TruncatedBytes)
	}
	return nil
}

// Repair makes the data in a node's --dir loadable again; see persist.Repair. If dryRun is set, it only reports the
// damage.
func Repair(disk vfs.Disk, dir string, dryRun bool) ([]persist.Damage, error) {
	if _, err := disk.Stat(filepath.Join(dir, dataDir)); err != nil {
		return nil, fmt.Errorf("%s contains no node data: %w", dir, err)
	}
	fs, err := vfs.LockDir(disk, filepath.Join(dir, dataDir))
	if errors.Is(err, vfs.ErrInUse) {
		return nil, fmt.Errorf("--dir %s is in use: stop the node first", dir)
	}
	if err != nil {
		return nil, err
	}
	defer fs.Close()
	return persist.Repair(fs, dryRun)
}

// TakeShard returns a shard's restored data, which the caller then owns. It implements
// coordinator.Options.RecoverShard.
func (s *Storage) TakeShard(shard int) shardtable.RecoveredShard {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restored == nil {
		return shardtable.RecoveredShard{}
	}
	restored, ok := s.restored.Shards[shard]
	if !ok {
		return shardtable.RecoveredShard{}
	}
	delete(s.restored.Shards, shard)
	stored := topology.StoredShard{Shard: shard, Epoch: restored.Epoch, MoveID: restored.Move}
	return shardtable.RecoveredShard{StoredShard: stored, Data: restored.KS}
}

// Sync makes everything in the log durable. It does nothing if the node has no journal.
func (s *Storage) Sync() error {
	if s.store == nil {
		return nil
	}
	s.log.Flush()
	return s.store.Sync()
}

// Empty reports whether no shard data was restored from disk. It does not count the shards that TakeShard has returned.
func (s *Storage) Empty() bool { return s.store == nil || len(s.restored.Shards) == 0 }

// ImportShards writes the given keyspaces to the log under the given epochs, and registers them as if they had been
// restored from disk.
func (s *Storage) ImportShards(data []*keyspace.Keyspace, epochs []uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, ks := range data {
		s.log.LogShardData(i, epochs[i], ks)
		s.restored.Shards[i] = replay.Shard{Epoch: epochs[i], KS: ks}
	}
	return s.store.Sync()
}

// ApplySettings applies new log settings.
func (s *Storage) ApplySettings(cfg *LogSettings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.settings.Swap(cfg); old != nil && *old != *cfg && s.dir == "" && s.logger != nil {
		s.logger.Warn("appendfsync and auto-aof-rewrite-* have no effect with appendonly no")
	}
	if s.store != nil {
		s.store.SetPolicy(cfg.Policy)
	}
}

// LogStatus describes the journal.
type LogStatus struct {
	On, Full bool // Full is true if the disk is out of space
	Bytes    int64
	Stalled  bool // a write or a sync has failed, so nothing commits
	persist.Stats
}

// Status returns the state of the journal.
func (s *Storage) Status() (st LogStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store != nil {
		st = LogStatus{On: true, Full: s.store.Full(), Bytes: s.store.Bytes(), Stats: s.store.Stats()}
		st.Stalled = s.store.Failed()
		st.Running = s.checkpointing.Load() // true as soon as a checkpoint has been requested
	}
	return st
}

// Stop cancels checkpoints and waits for them. It must be called before the shards are stopped.
func (s *Storage) Stop() {
	s.cancel()
	s.wg.Wait()
}

// Close syncs and closes the journal. It must be called after the node has stopped sending replies.
func (s *Storage) Close() {
	if s.store != nil {
		if err := errors.Join(s.Sync(), s.store.Close()); err != nil {
			s.logger.Error("cannot flush the log to disk on shutdown", "error", err)
		}
	}
	s.mu.Lock() // A shard may still have a message that makes it call TakeShard.
	if s.restored != nil {
		s.restored.Close() // The node may never have joined.
	}
	s.mu.Unlock()
	if s.fs != nil {
		_ = s.fs.Close()
	}
	if s.stopDelay != nil {
		s.stopDelay()
	}
}
