package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot/dump"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// DumpConfig configures the Redis-compatible RDB file in which a node saves the cluster's keys. The zero value disables
// the file.
type DumpConfig struct {
	Dir, Name string
	// Save holds Redis save points, such as "3600 1 300 100". If any are set, the file is also written when the
	// cluster's last node shuts down.
	Save string
	// Load makes the node load the file if it bootstraps a cluster.
	Load bool
	// NoLog disables the on-disk log (appendonly no) even if Cluster.Dir is set, so keys are persisted only in the RDB
	// file. Otherwise Sync is the appendfsync policy, with "" meaning the default.
	NoLog bool
	Sync  string
}

// defaultDumpName is Redis's default name for the RDB file.
const defaultDumpName = "dump.rdb"

// rdbManager loads the node's RDB file at startup and saves the cluster's keys to it: for SAVE and BGSAVE, at save
// points, and on shutdown. It implements session.Saver.
type rdbManager struct {
	saveMu       sync.Mutex
	running      *saveJob      // nil if no save is in progress
	lastAttempt  time.Time     // when the last save ended
	lastError    string        // "" if the last save succeeded
	lastDuration time.Duration // duration of the last successful save
	saveCount    int
	keysWritten  atomic.Int64 // keys written so far by the running save

	ticking atomic.Bool // a background check started by tick is running

	flushMu    sync.Mutex    // held during a save after FLUSHALL
	flushSaves atomic.Uint64 // number of saves started after FLUSHALL

	g      *Gateway
	ctx    context.Context // cancelled when the node stops
	cancel context.CancelFunc
	wg     sync.WaitGroup // goroutines that stop waits for

	writeMu sync.Mutex // held while the file is being written
	file    *dump.File // nil if no file is configured
	// content holds the loaded file until its keys are handed to the shards of a newly bootstrapped cluster.
	content                 *dump.Content
	functions               *script.Functions                    // function libraries in the loaded file
	loadedKeys, expiredKeys int                                  // key counts of the loaded file
	loadProgress            atomic.Pointer[session.LoadProgress] // nil until loading starts
	// runID identifies the run that begins if this node bootstraps the cluster or loads the file. ancestors is the
	// lineage of the loaded file.
	runID       string
	ancestors   dump.Lineage
	loadEnabled bool // the node loads its file if it bootstraps a cluster
	// unloaded holds the files with data that the cluster has not loaded, as of the last checkFiles.
	unloaded atomic.Pointer[[]dump.Stored]
	// settings holds the current save settings.
	settings atomic.Pointer[config.Persistence]
}

func newRDBManager(g *Gateway, cfg Config) *rdbManager {
	k := &rdbManager{g: g, runID: strconv.FormatUint(rand.Uint64(), 16), loadEnabled: cfg.Dump.Load}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	if cfg.Dump.Dir != "" {
		k.file = dump.NewFile(cfg.Dump.Dir, cfg.Dump.Name)
	}
	return k
}

// load reads the RDB file into one keyspace per entry of epochs, and reports whether a file was loaded. epochs is nil
// if other nodes turn out to hold the shards; anything loaded earlier is then discarded.
func (rm *rdbManager) load(ctx context.Context, cfg *Config, epochs []uint64) (loaded bool, err error) {
	switch {
	case epochs == nil && rm.content != nil:
		rm.content.Close()
		rm.content, rm.functions, rm.ancestors = nil, nil, nil
		return false, nil
	case epochs == nil || rm.content != nil || rm.file == nil || !rm.g.storage.empty():
		return rm.content != nil, nil
	case !cfg.Dump.Load:
		if rm.file.Exists() {
			rm.g.shutdown.notify(`%s was not loaded, because the node was started with --save "".`, rm.file.Path())
		}
		return false, nil
	case rm.g.storage.dir == "" && hasLog(cfg.Dump.Dir):
		return false, errLogIgnored(cfg.Dump.Dir)
	}
	for _, setting := range []string{"appenddirname", "appendfilename"} { // the AOF of Redis 7, and of older versions
		log := rm.g.Server.Config.Value(setting)
		if _, err := os.Stat(filepath.Join(cfg.Dump.Dir, log)); !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("%s contains a Redis AOF (%s) that may be newer than %s. Nothing was changed. Start in another directory or with another --dir, then load it with `troupe import %s`", cfg.Dump.Dir, log, cfg.Dump.Name, suggest.Quote(filepath.Join(cfg.Dump.Dir, log)))
		}
	}
	began := time.Now()
	rm.content, err = rm.file.ReadFile(ctx, len(epochs), rm.g.Server.Engine.Load(), func(read, of int64) {
		rm.loadProgress.Store(&session.LoadProgress{Began: began, Read: read, Total: of})
		cfg.Progress(fmt.Sprintf("loading %s, %d%%", cfg.Dump.Name, 100*read/max(of, 1)))
	})
	if err == nil {
		rm.ancestors = rm.content.Lineage
		if modules := rm.content.SkippedModules; len(modules) > 0 {
			cmp.Or(rm.g.log, slog.Default()).Warn("skipped auxiliary module data in the snapshot file", "modules", modules)
		}
		err = rm.readFunctions(cfg.Cluster != nil)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil && ctx.Err() == nil:
		return false, errCannotLoad(fmt.Sprintf("cannot load %s (%s)", rm.file.Path(), strings.TrimPrefix(err.Error(), "rdb: ")))
	case err != nil || rm.g.storage.store == nil:
		return err == nil, err
	}
	return true, rm.g.storage.importShards(rm.takeKeyspaces(), epochs)
}

// errCannotLoad returns the startup error for an unusable RDB file, including the operator's options.
func errCannotLoad(reason string) error {
	return fmt.Errorf(`%s. The file was not changed. Start in another directory, or with --save "" to disable loading and saving it`, reason)
}

// takeKeyspaces returns the loaded keyspaces, one per shard, and passes their ownership to the caller. It returns nil
// if nothing was loaded.
func (rm *rdbManager) takeKeyspaces() []*keyspace.Keyspace {
	if rm.content == nil {
		return nil
	}
	data := rm.content.Shards
	rm.g.shutdown.notify("Loaded %s from %s.", formatCount(int64(rm.content.Keys), "key"), filepath.Base(rm.file.Path()))
	rm.loadedKeys, rm.expiredKeys, rm.content = rm.content.Keys, rm.content.Expired, nil
	return data
}

// start runs before the node serves clients. If the node loaded its file, start tells the cluster that a new run has
// begun and that there are no unsaved changes.
func (rm *rdbManager) start(ctx context.Context) {
	if rm.file == nil {
		return
	}
	if err := rm.file.RemoveAbandoned(); err != nil {
		rm.g.log.Warn("cannot remove the temporary file of an interrupted save", "error", err)
	}
	if rm.ancestors == nil && rm.g.member != nil {
		return
	}
	losses := int64(0)
	if rm.g.member != nil {
		losses = sumOfLosses(rm.g.member.Topology())
	}
	last := config.SaveRecord{Changes: rm.g.Node.Env.Scripts.Functions().Version}
	rm.publish(ctx, append(rm.lineageSetting(losses), config.LastSave, last.String())...)
}

// stop cancels background work and waits for it to finish. Call it only once no more peer requests can arrive.
func (rm *rdbManager) stop() {
	rm.cancel()
	rm.wg.Wait()
	rm.writeMu.Lock() // wait for a cancelled write to remove its temporary file
	defer rm.writeMu.Unlock()
}

// sealTimeout is how long a node that is shutting down waits for running transactions and scripts.
const sealTimeout = 10 * time.Second

// hasSavePoints reports whether a file and save points are configured. If so, the cluster's last node saves on
// shutdown.
func (rm *rdbManager) hasSavePoints() bool {
	return rm.file != nil && len(rm.settings.Load().Points) > 0
}

var errNoDirectory = errors.New("no directory is configured for the snapshot file")

// saveOnShutdown saves the keys when the cluster's last node shuts down. It seals the shards first, so clients cannot
// make changes that the file would miss, and unseals them if the save fails. If some shards were lost with other nodes,
// the previous complete file is preserved as well.
func (rm *rdbManager) saveOnShutdown(ctx context.Context) (err error) {
	awaitShardsOpen(ctx, rm.g)
	var shards []*shard.Handle
	for _, h := range rm.g.Node.Env.Shards {
		if h.RemotePrimary() == 0 {
			shards = append(shards, h)
		}
	}
	defer func() {
		if err != nil {
			shard.Unseal(shards)
		}
	}()
	if err := shard.Seal(ctx, sealTimeout, shards); err != nil {
		return err
	}
	rm.stopSaving() // Its snapshot is older, and no later save can snapshot the sealed shards.
	complete := len(shards) == len(rm.g.Node.Env.Shards)
	if !complete && shardsEmpty(shards) {
		return nil // another node shut down at the same time and saved all keys
	}
	snap := rm.g.snapshots.Sealed(shards)
	keys, err := rm.write(ctx, snap, rm.sequence(snap), complete, rm.progressReporter())
	if err == nil {
		rm.g.shutdown.notify("Saved %s to %s.", formatCount(int64(keys), "key"), filepath.Base(rm.file.Path()))
	}
	return err
}

// awaitShardsOpen waits until all shards that the catalog assigns to this node are open, because some may have only
// just arrived. It gives up after sealTimeout, because a shard whose data is missing never opens.
func awaitShardsOpen(ctx context.Context, g *Gateway) {
	if g.member == nil {
		return
	}
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < sealTimeout; time.Sleep(time.Millisecond) {
		d := g.member.Topology()
		if !slices.ContainsFunc(g.Node.Env.Shards, func(h *shard.Handle) bool { return d.IsLocal(h.Index) && h.RemotePrimary() != 0 }) {
			return
		}
	}
}

// shardsEmpty reports whether the shards contain no keys.
func shardsEmpty(shards []*shard.Handle) bool {
	keys := 0
	for _, h := range shards {
		h.Call(func(e *engine.Engine) {
			for db := range keyspace.Databases {
				keys += e.KS.Len(db)
			}
		})
	}
	return keys == 0
}

// progressReporter returns a callback that reports the progress of a save to the operator at most once per second.
func (rm *rdbManager) progressReporter() func(keys int) {
	lastReport, total := time.Now(), rm.g.keyCount()
	return func(keys int) {
		if time.Since(lastReport) >= time.Second {
			lastReport = time.Now()
			rm.g.shutdown.notify("Saving %s: %d%% done.", formatCount(total, "key"), 100*int64(keys)/max(total, 1))
		}
	}
}
