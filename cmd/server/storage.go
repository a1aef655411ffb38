package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/replication"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// storage holds the state that makes a node's shards survive failures: the change log, the replication manager and, if
// the node has a data directory, the on-disk log and checkpoints.
type storage struct {
	log    *changelog.Log // nil if nothing will ever read the log
	dir    string         // "" if there is no on-disk log
	store  *persist.Store // nil if the data is in memory only
	logger *slog.Logger
	// settings holds the current log settings.
	settings  atomic.Pointer[config.LogSettings]
	stopDelay func() // stops the reader enabled by logDelayEnvVar; may be nil
	// replication sends this node's log to its replicas and holds its replicas of other nodes. It is nil if the node is
	// not in a cluster.
	replication     *replication.Manager
	replicationLoop *peer.ReplicationLoop // reads the replication links
	redisSync       redisSync

	ctx       context.Context
	rewriting atomic.Bool // a checkpoint of all shards is running or about to start
	cancel    context.CancelFunc
	wg        sync.WaitGroup

	// nextExpiry is the log position at which expireOutcomes is next due.
	nextExpiry atomic.Uint64
	pruning    atomic.Bool // pruneSetAside is running, or has nothing left to do

	mu            sync.Mutex
	restored      *persist.Restored // data loaded from disk that no shard has claimed yet
	recoveredTxns *coordinator.RecoveredTxns
	fs            *vfs.OS
	durability    durability
}

const (
	// dataDir is the subdirectory of --dir that holds the node's own shards.
	dataDir = "data"
	// replicasDir is the subdirectory of --dir that holds replicas of other nodes' shards.
	replicasDir = "replicas"
	// setAsidePrefix is the prefix of the name that dataDir is renamed to when the cluster no longer uses its data.
	setAsidePrefix = "data-set-aside-"
)

// logDelayEnvVar names an environment variable for tests. It delays the commit of every change by the given duration,
// which simulates a disk or a replica. With 0, changes commit immediately.
const logDelayEnvVar = "TROUPE_TEST_LOG_DELAY"

func (s *storage) open(cfg *Config) error {
	s.logger = cfg.Logger
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if cfg.Cluster != nil && !cfg.Dump.NoLog {
		s.dir = cfg.Cluster.Dir
	} else if cfg.Cluster != nil && cfg.Cluster.Dir != "" {
		if _, err := os.Stat(filepath.Join(cfg.Cluster.Dir, dataDir)); err == nil && cfg.Cluster.Witness {
			return fmt.Errorf("--dir %s contains keys, but a witness stores none: give the witness its own directory", cfg.Cluster.Dir)
		} else if err == nil {
			return errLogIgnored(cfg.Cluster.Dir)
		}
	}
	text, delayed := os.LookupEnv(logDelayEnvVar)
	if cfg.Cluster == nil && !delayed {
		return nil
	}
	if s.log = changelog.New(); !delayed {
		if s.dir == "" {
			s.log = changelog.NewAsleep() // disabled until replication needs it
		}
		return nil
	}
	delay, err := time.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("%s: %w", logDelayEnvVar, err)
	}
	s.stopDelay = s.log.AddDelayedReader(delay)
	return nil
}

// hasLog reports whether a node with appendonly yes has stored its data in dir.
func hasLog(dir string) bool {
	_, ok := persist.Created(filepath.Join(dir, dataDir))
	return ok
}

// errLogIgnored returns the startup error for a directory whose append-only log would be ignored. The node must not
// start, because any snapshot file next to the log may be older.
func errLogIgnored(dir string) error {
	return fmt.Errorf("%s contains keys that --appendonly no would ignore: start with --appendonly yes. To turn the log off, then stop the node with SHUTDOWN SAVE and move %s elsewhere", dir, filepath.Join(dir, dataDir))
}

// restore opens and locks the data directory, loads its contents, and starts logging to it. progress receives
// human-readable status messages. outcomes is passed on as persist.Options.Outcomes.
func (s *storage) restore(progress func(string), outcomes func() []changelog.Saga, full func(bool)) error {
	if data := filepath.Join(s.dir, dataDir); persist.HasUnrelatedFiles(data) {
		return fmt.Errorf("%s contains files that do not belong to Troupe: give the node its own directory with --dir", data)
	}
	fs, err := vfs.OpenOS(filepath.Join(s.dir, dataDir))
	if errors.Is(err, vfs.ErrInUse) {
		return fmt.Errorf("--dir %s is in use by another node: give each node its own --dir", s.dir)
	}
	if err != nil {
		return fmt.Errorf("--dir %s: %w", s.dir, err)
	}
	s.fs = fs
	s.durability.init(s)
	s.durability.options = persist.Options{
		Log: s.log, Makers: shard.Makers(), Logger: s.logger, Outcomes: outcomes, Full: full, AwaitRecoveryPoint: s.durability.recovery.AwaitNewPoint, KeepHandedOff: true,
		Progress: func(done int64) { progress(fmt.Sprintf("loading data from disk: %d MB", done>>20)) },
	}
	return s.load()
}

// load reads the node's data from disk and starts appending to the on-disk log.
func (s *storage) load() error {
	o, origins := s.durability.options, replication.BaseLoader{Dir: filepath.Join(s.dir, replicasDir), Logger: s.logger}
	defer origins.Close()
	o.FS, o.Policy, o.PromotedData = s.fs, s.durability.policy(), origins.Base
	store, found, err := persist.Open(o)
	switch {
	case errors.Is(err, persist.ErrCorrupt):
		return fmt.Errorf("load data from %s: %w. If you have no better copy, run `troupe repair --dir %s` to salvage the readable data", filepath.Join(s.dir, dataDir), err, suggest.Quote(s.dir))
	case err != nil:
		return fmt.Errorf("load data from %s: %w", filepath.Join(s.dir, dataDir), err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.store, s.restored = store, found
	if s.recoveredTxns, err = coordinator.NewRecoveredTxns(0, &found.State); err != nil {
		return fmt.Errorf("load data from %s: %w", filepath.Join(s.dir, dataDir), err)
	}
	found.Outcomes = nil // s.recoveredTxns holds the ones that are still needed.
	if s.restored.TruncatedBytes > 0 {
		s.logger.Warn("truncated an incomplete log tail left by a crash", "bytes", s.restored.TruncatedBytes)
	}
	return nil
}

// Repair makes the data in a node's --dir loadable again; see persist.Repair. If dryRun is set, it only reports the
// damage.
func Repair(dir string, dryRun bool) ([]persist.Damage, error) {
	if _, err := os.Stat(filepath.Join(dir, dataDir)); err != nil {
		return nil, fmt.Errorf("%s contains no node data: %w", dir, err)
	}
	fs, err := vfs.OpenOS(filepath.Join(dir, dataDir))
	if errors.Is(err, vfs.ErrInUse) {
		return nil, fmt.Errorf("--dir %s is in use: stop the node first", dir)
	}
	if err != nil {
		return nil, err
	}
	defer fs.Close()
	return persist.Repair(fs, dryRun)
}

// takeShard returns the data restored from disk for a shard and passes its ownership to the caller. It implements
// coordinator.Options.RecoverShard.
func (s *storage) takeShard(shard int) coordinator.RecoveredShard {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restored == nil {
		return coordinator.RecoveredShard{}
	}
	d, ok := s.restored.Shards[shard]
	if !ok {
		return coordinator.RecoveredShard{}
	}
	delete(s.restored.Shards, shard)
	return coordinator.RecoveredShard{StoredShard: topology.StoredShard{Shard: shard, Epoch: d.Epoch, MoveID: d.Move}, Data: d.KS, Txns: s.recoveredTxns}
}

// ID implements cluster.Disk.
func (s *storage) ID() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restored.ID
}

// StoredShards implements cluster.Disk.
func (s *storage) StoredShards() (all []topology.StoredShard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range s.restored.Shards { // iteration order does not matter
		all = append(all, topology.StoredShard{Shard: i, Epoch: d.Epoch, MoveID: d.Move})
	}
	return all
}

// MoveAside implements cluster.Disk.
func (s *storage) MoveAside() (path string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path = filepath.Join(s.dir, setAsidePrefix+strconv.FormatInt(time.Now().UnixMilli(), 10))
	if err := os.Rename(filepath.Join(s.dir, dataDir), path); err != nil {
		return "", err
	}
	fs, err := vfs.OpenOS(filepath.Join(s.dir, dataDir))
	if err != nil {
		return "", err
	}
	id, err := s.store.SwitchDirectory(fs)
	if err != nil {
		return "", errors.Join(err, fs.Close())
	}
	s.restored.Close()
	s.restored = &persist.Restored{ID: id}
	s.recoveredTxns, err = coordinator.NewRecoveredTxns(0, &s.restored.State)
	err = errors.Join(err, s.fs.Close())
	s.fs = fs
	if err := persist.ReleaseReserved(path); err != nil {
		s.logger.Warn("cannot release reserved disk space", "directory", path, "error", err)
	}
	return path, err
}

// sync makes everything in the log durable. It does nothing if the node has no on-disk log.
func (s *storage) sync() error {
	if s.store == nil {
		return nil
	}
	s.log.Flush()
	return s.store.Sync()
}

// empty reports whether no shard data was restored from disk.
func (s *storage) empty() bool { return s.store == nil || len(s.restored.Shards) == 0 }

// importShards writes the given keyspaces to the log under the given epochs, and registers them as if they had been
// restored from disk.
func (s *storage) importShards(data []*keyspace.Keyspace, epochs []uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, ks := range data {
		s.log.LogShardData(i, epochs[i], ks)
		s.restored.Shards[i] = replay.Shard{Epoch: epochs[i], KS: ks}
	}
	return s.store.Sync()
}

// applySettings applies new log settings.
func (s *storage) applySettings(l *config.LogSettings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.settings.Swap(l); old != nil && *old != *l && s.dir == "" && s.logger != nil {
		s.logger.Warn("appendfsync and auto-aof-rewrite-* have no effect with appendonly no")
	}
	if s.store != nil {
		s.store.SetPolicy(syncPolicies[l.Sync])
	}
}

// syncPolicies maps the values of appendfsync to sync policies.
var syncPolicies = map[string]persist.Policy{"everysec": persist.EverySecond, "always": persist.Always, "no": persist.Never}

// checkpointIfDue starts a checkpoint of the shards if the log has grown large enough.
func (s *storage) checkpointIfDue(shards []*shard.Handle, commandCount func() uint64) {
	if l := s.settings.Load(); s.store != nil && s.store.CheckpointDue(l.GrowthPercent, l.MinBytes) {
		s.startCheckpoint(shards, commandCount)
	}
}

const (
	// expireOutcomesAfter is how many bytes the log grows between two calls to changelog.Log.ExpireOutcomes. It limits
	// the number of finished transactions that a restarted node has to remember.
	expireOutcomesAfter = 4 << 20
	// expiryCostFactor lengthens that interval to a multiple of what the last call wrote, which limits its overhead.
	expiryCostFactor = 4
)

// expireOutcomes marks the outcomes of old transactions in the log on disk as obsolete, if that is due. It is called
// about once a second.
func (s *storage) expireOutcomes() {
	if s.store == nil || s.store.Full() {
		return
	}
	next := s.nextExpiry.Load()
	if s.log.Last() < max(next, expireOutcomesAfter) || !s.nextExpiry.CompareAndSwap(next, math.MaxUint64) {
		return
	}
	s.wg.Go(func() {
		cost := s.log.ExpireOutcomes(s.durability.options.Outcomes)
		s.log.Flush()
		s.nextExpiry.Store(s.log.Last() + max(expireOutcomesAfter, expiryCostFactor*cost))
	})
}

// startCheckpoint checkpoints the shards in the background, so that older log segments can be deleted. It returns false
// if a checkpoint is already running.
func (s *storage) startCheckpoint(shards []*shard.Handle, commandCount func() uint64) bool {
	if s.store == nil {
		return true
	}
	if !s.rewriting.CompareAndSwap(false, true) {
		return false
	}
	s.wg.Go(func() {
		defer s.rewriting.Store(false)
		if err := s.store.Checkpoint(s.ctx, shards, commandCount); err != nil && s.ctx.Err() == nil && !errors.Is(err, persist.ErrRunning) {
			s.logger.Error("checkpoint failed; the on-disk log keeps growing", "error", err)
		}
	})
	return true
}

// status returns the state of the on-disk log.
func (s *storage) status() (st session.LogStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store != nil {
		st = session.LogStatus{On: true, Full: s.store.Full(), Bytes: s.store.Bytes(), Stats: s.store.Stats()}
		st.Running = s.rewriting.Load() // true as soon as a checkpoint has been requested
	}
	return st
}

// stop cancels checkpoints and waits for them. It must be called before the shards are stopped.
func (s *storage) stop() {
	if s.cancel != nil {
		s.cancel()
	}
	s.wg.Wait()
}

// close syncs and closes the on-disk log. It must be called after the shards have stopped.
func (s *storage) close() {
	if s.store != nil {
		if err := s.durability.close(); err != nil {
			s.logger.Error("cannot flush the log to disk on shutdown", "error", err)
		}
	}
	if s.fs != nil {
		_ = s.fs.Close()
	}
	if s.stopDelay != nil {
		s.stopDelay()
	}
}
