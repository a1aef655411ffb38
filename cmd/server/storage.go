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
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// storage is what a node has of its shards besides what they hold in memory: the log of their changes, and with a
// directory that log and checkpoints on its disk.
type storage struct {
	log    *changelog.Log // nil: nobody will need it
	dir    string         // "": there is none
	store  *persist.Store // nil: the data is in memory only
	logger *slog.Logger
	// settings are the present ones.
	settings  atomic.Pointer[config.LogSettings]
	stopDelay func() // of what else reads the log, may be nil
	// partners have copies of the shards, and this node has copies of theirs; nil: it is in no cluster.
	replication *replication.Manager
	redisSync   redisSync

	ctx       context.Context
	rewriting atomic.Bool // of all shards; or they will be at once
	cancel    context.CancelFunc
	wg        sync.WaitGroup

	// nextExpiry is the log position from which expireOutcomes is due again.
	nextExpiry atomic.Uint64
	pruning    atomic.Bool // pruneSetAside is at work, or has finished

	mu            sync.Mutex
	restored      *persist.Restored // what the last process has left, as far as no shard has taken it
	recoveredTxns *coordinator.RecoveredTxns
	fs            *vfs.OS
	durability    durability
}

const (
	// dataDir is the folder in a node's --dir with the data of its shards.
	dataDir = "data"
	// copiesDir is that with its copies of other nodes' shards.
	replicasDir = "replicas"
	// setAsideDir begins the name that dataDir gets when the cluster has given up the data.
	setAsidePrefix = "data-set-aside-"
)

// delayVariable makes a node have a log that is safe only so long after each change, as if
// that had to reach a disk or another node. With 0 it is safe at once. It is for tests.
const logDelayEnvVar = "TROUPE_TEST_LOG_DELAY"

func (s *storage) open(cfg *Config) error {
	s.logger = cfg.Logger
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if cfg.Cluster != nil && !cfg.Dump.NoLog {
		s.dir = cfg.Cluster.Dir
	} else if cfg.Cluster != nil && cfg.Cluster.Dir != "" {
		if _, err := os.Stat(filepath.Join(cfg.Cluster.Dir, dataDir)); err == nil && cfg.Cluster.Witness {
			return fmt.Errorf("--dir %s has keys, which a witness does not keep: give it a folder of its own", cfg.Cluster.Dir)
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
			s.log = changelog.NewAsleep() // until there are partners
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

// errLogIgnored refuses to start without the append-only log in dir, because any snapshot file beside it may be older.
func errLogIgnored(dir string) error {
	return fmt.Errorf("%s has keys that --appendonly no would leave out: start with --appendonly yes. "+
		"To turn the log off, stop that node with SHUTDOWN SAVE and move %s away", dir, filepath.Join(dir, dataDir))
}

// restore reads what the last process has left in the directory, and starts to write there. progress gets texts for
// people. outcomes is persist.Options.Outcomes.
func (s *storage) restore(progress func(string), outcomes func() []changelog.Saga, full func(bool)) error {
	if data := filepath.Join(s.dir, dataDir); persist.HasUnrelatedFiles(data) {
		return fmt.Errorf("%s holds files that are not Troupe's: give the node a directory of its own with --dir", data)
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
		Progress: func(done int64) { progress(fmt.Sprintf("reading its data from the disk: %d MB", done>>20)) },
	}
	return s.load()
}

// read reads the node's data, and starts to write.
func (s *storage) load() error {
	o, origins := s.durability.options, replication.BaseLoader{Dir: filepath.Join(s.dir, replicasDir), Logger: s.logger}
	defer origins.Close()
	o.FS, o.Policy, o.PromotedData = s.fs, s.durability.policy(), origins.Base
	store, found, err := persist.Open(o)
	switch {
	case errors.Is(err, persist.ErrCorrupt):
		return fmt.Errorf("the data in %s: %w. If there is no better copy, `troupe repair --dir %s` saves what can be saved", filepath.Join(s.dir, dataDir), err, suggest.Quote(s.dir))
	case err != nil:
		return fmt.Errorf("the data in %s: %w", filepath.Join(s.dir, dataDir), err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.store, s.restored = store, found
	if s.recoveredTxns, err = coordinator.NewRecoveredTxns(0, &found.State); err != nil {
		return fmt.Errorf("the data in %s: %w", filepath.Join(s.dir, dataDir), err)
	}
	found.Outcomes = nil // s.past has those that are needed.
	if s.restored.TruncatedBytes > 0 {
		s.logger.Warn("the end of the log on the disk was not finished, as the machine or the process had died: it was cut off", "bytes", s.restored.TruncatedBytes)
	}
	return nil
}

// Repair makes the data in a node's --dir readable again, see persist.Repair. With look it only tells what is damaged.
func Repair(dir string, dryRun bool) ([]persist.Damage, error) {
	if _, err := os.Stat(filepath.Join(dir, dataDir)); err != nil {
		return nil, fmt.Errorf("%s has no data of a node: %w", dir, err)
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

// take returns what the disk has of a shard. It is coordinator.Options.Kept.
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

// Kept implements cluster.Disk.
func (s *storage) StoredShards() (all []topology.StoredShard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range s.restored.Shards { // the order has no effect
		all = append(all, topology.StoredShard{Shard: i, Epoch: d.Epoch, MoveID: d.Move})
	}
	return all
}

// SetAside implements cluster.Disk.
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

// sync makes durable what is in the log. It does nothing for a node without a directory.
func (s *storage) sync() error {
	if s.store == nil {
		return nil
	}
	s.log.Flush()
	return s.store.Sync()
}

// empty tells whether the disk has no data of any shard.
func (s *storage) empty() bool { return s.store == nil || len(s.restored.Shards) == 0 }

// bring makes data that of the node's shards, under these epochs, as if the last process had left it.
func (s *storage) importShards(data []*keyspace.Keyspace, epochs []uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, ks := range data {
		s.log.LogShardData(i, epochs[i], ks)
		s.restored.Shards[i] = replay.Shard{Epoch: epochs[i], KS: ks}
	}
	return s.store.Sync()
}

// obey takes the settings of the log.
func (s *storage) applySettings(l *config.LogSettings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.settings.Swap(l); old != nil && *old != *l && s.dir == "" && s.logger != nil {
		s.logger.Warn("appendfsync and auto-aof-rewrite-* have no effect on this node, because appendonly is no")
	}
	if s.store != nil {
		s.store.SetPolicy(syncPolicies[l.Sync])
	}
}

// policies are the values of appendfsync.
var syncPolicies = map[string]persist.Policy{"everysec": persist.EverySecond, "always": persist.Always, "no": persist.Never}

// checkpoint makes checkpoints of the shards if the log has become long.
func (s *storage) checkpointIfDue(shards []*shard.Handle, commandCount func() uint64) {
	if l := s.settings.Load(); s.store != nil && s.store.CheckpointDue(l.GrowthPercent, l.MinBytes) {
		s.startCheckpoint(shards, commandCount)
	}
}

const (
	// expireOutcomesAfter is by how many bytes the log grows between two calls of changelog.Log.ExpireOutcomes. It limits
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

// rewrite makes checkpoints of the shards, so that the log before them is not needed any more, unless that is under way.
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
			s.logger.Error("checkpoints of the shards could not be made: the log on the disk goes on growing", "error", err)
		}
	})
	return true
}

// status tells of the log on the disk.
func (s *storage) status() (st session.LogStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store != nil {
		st = session.LogStatus{On: true, Full: s.store.Full(), Bytes: s.store.Bytes(), Stats: s.store.Stats()}
		st.Running = s.rewriting.Load() // who has asked for it sees it from then on
	}
	return st
}

// stop ends checkpoints, before the shards end.
func (s *storage) stop() {
	if s.cancel != nil {
		s.cancel()
	}
	s.wg.Wait()
}

// close ends the storage, after the shards.
func (s *storage) close() {
	if s.store != nil {
		if err := s.durability.close(); err != nil {
			s.logger.Error("the end of the log could not be written to the disk", "error", err)
		}
	}
	if s.fs != nil {
		_ = s.fs.Close()
	}
	if s.stopDelay != nil {
		s.stopDelay()
	}
}
