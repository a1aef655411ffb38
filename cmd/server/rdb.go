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

// DumpConfig is how a node keeps the keys of its cluster in a file as Redis's. The zero value is for a node that has
// no file.
type DumpConfig struct {
	Dir, Name string
	// Save has Redis's save points, as "3600 1 300 100". With any, the file is also written when the cluster's last
	// node ends.
	Save string
	// Read makes a node that founds a cluster begin with what is in the file.
	Load bool
	// NoLog makes a node with a Cluster.Dir keep its keys only in the file: appendonly no. Else Sync is appendfsync,
	// "": the usual.
	NoLog bool
	Sync  string
}

// dumpName is Redis's name for the file.
const defaultDumpName = "dump.rdb"

// keeper keeps the keys of the cluster in a file. It implements session.Saves.
type rdbManager struct {
	saveMu       sync.Mutex
	running      *saveJob      // nil: none is under way
	lastAttempt  time.Time     // when the last one ended
	lastError    string        // it has failed, "": it has not
	lastDuration time.Duration // the last one that did not fail
	saveCount    int
	keysWritten  atomic.Int64 // keys, by the one under way

	ticking atomic.Bool // tick is at work

	flushMu    sync.Mutex    // held during a save after FLUSHALL
	flushSaves atomic.Uint64 // the number of such saves that have begun

	g      *Gateway
	ctx    context.Context // ends with the node
	cancel context.CancelFunc
	wg     sync.WaitGroup // goroutines that stop waits for

	writeMu sync.Mutex // held while the file is written
	file    *dump.File // nil: there is none
	// read is for the shards of a cluster that this node founds.
	content                 *dump.Content
	functions               *script.Functions                    // of it
	loadedKeys, expiredKeys int                                  // keys of it
	loadProgress            atomic.Pointer[session.LoadProgress] // nil: it has not begun
	// run names the period that begins if this node bootstraps the cluster or loads the file, and ancestors is the
	// lineage of the file that it has loaded.
	runID       string
	ancestors   dump.Lineage
	loadEnabled bool // the node would load its file if it bootstrapped a cluster
	// unloaded holds the files with data that the cluster has not loaded, as of the last checkFiles.
	unloaded atomic.Pointer[[]dump.Stored]
	// settings are the present ones.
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

// prepare reads the file for the shards with these epochs, if the node has all of them, and tells whether there was one.
// Without epochs others have them.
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
			rm.g.shutdown.notify(`%s is not loaded, because the node was started with --save "".`, rm.file.Path())
		}
		return false, nil
	case rm.g.storage.dir == "" && hasLog(cfg.Dump.Dir):
		return false, errLogIgnored(cfg.Dump.Dir)
	}
	for _, setting := range []string{"appenddirname", "appendfilename"} { // of Redis 7, and of those before it
		log := rm.g.Server.Config.Value(setting)
		if _, err := os.Stat(filepath.Join(cfg.Dump.Dir, log)); !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("%s has an %s of Redis, which may be newer than its %s. It stays as it is. Start in another folder, "+
				"or with another --dir; then `troupe import %s` reads it", cfg.Dump.Dir, log, cfg.Dump.Name, suggest.Quote(filepath.Join(cfg.Dump.Dir, log)))
		}
	}
	began := time.Now()
	rm.content, err = rm.file.ReadFile(ctx, len(epochs), rm.g.Server.Engine.Load(), func(read, of int64) {
		rm.loadProgress.Store(&session.LoadProgress{Began: began, Read: read, Total: of})
		cfg.Progress(fmt.Sprintf("reading %s, %d %%", cfg.Dump.Name, 100*read/max(of, 1)))
	})
	if err == nil {
		rm.ancestors = rm.content.Lineage
		if modules := rm.content.SkippedModules; len(modules) > 0 {
			cmp.Or(rm.g.log, slog.Default()).Warn("module data outside of keys is not loaded", "modules", modules)
		}
		err = rm.readFunctions(cfg.Cluster != nil)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil && ctx.Err() == nil:
		return false, errCannotLoad(fmt.Sprintf("%s cannot be read whole (%s)", rm.file.Path(), strings.TrimPrefix(err.Error(), "rdb: ")))
	case err != nil || rm.g.storage.store == nil:
		return err == nil, err
	}
	return true, rm.g.storage.importShards(rm.takeKeyspaces(), epochs)
}

// refuse says why the node does not start with a file, and what else there is to do.
func errCannotLoad(reason string) error {
	return fmt.Errorf("%s. It stays as it is. Start in another folder, or with --save \"\": then no such file is read or written", reason)
}

// take returns what the shards begin with, nil: nothing.
func (rm *rdbManager) takeKeyspaces() []*keyspace.Keyspace {
	if rm.content == nil {
		return nil
	}
	data := rm.content.Shards
	rm.g.shutdown.notify("Loaded %s from %s.", formatCount(int64(rm.content.Keys), "key"), filepath.Base(rm.file.Path()))
	rm.loadedKeys, rm.expiredKeys, rm.content = rm.content.Keys, rm.content.Expired, nil
	return data
}

// start runs before the node serves clients. If the node has loaded its file, it tells the cluster that a new run has
// begun and that nothing has changed since.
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

// stop ends what is under way. No other node can ask any more.
func (rm *rdbManager) stop() {
	rm.cancel()
	rm.wg.Wait()
	rm.writeMu.Lock() // a file that nobody waits for any more is removed
	defer rm.writeMu.Unlock()
}

// sealFor is how long a node that ends waits for sagas and scripts that are under way.
const sealTimeout = 10 * time.Second

// wants tells whether the settings want the last node to save the keys.
func (rm *rdbManager) hasSavePoints() bool {
	return rm.file != nil && len(rm.settings.Load().Points) > 0
}

var errNoDirectory = errors.New("this node has no folder for them")

// last writes the keys of the cluster's last node, when that is to end. No client can change any from then on. If it
// fails, the node goes on. If shards were lost with other nodes, the file with all of them stays, too.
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
	rm.stopSaving() // It has an older snapshot, and no later save can take one from sealed shards.
	complete := len(shards) == len(rm.g.Node.Env.Shards)
	if !complete && shardsEmpty(shards) {
		return nil // another node has ended at the same time, and has saved all keys
	}
	snap := rm.g.snapshots.Sealed(shards)
	keys, err := rm.write(ctx, snap, rm.sequence(snap), complete, rm.progressReporter())
	if err == nil {
		rm.g.shutdown.notify("Saved %s to %s.", formatCount(int64(keys), "key"), filepath.Base(rm.file.Path()))
	}
	return err
}

// awaitOpen waits until the shards are open that the catalog has given to this node, as the last of them may have come just
// now. It gives up after sealFor: one whose data is missing never opens.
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

// empty tells whether the shards have no keys.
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

// progress returns what tells a person once a second how many keys are written.
func (rm *rdbManager) progressReporter() func(keys int) {
	lastReport, total := time.Now(), rm.g.keyCount()
	return func(keys int) {
		if time.Since(lastReport) >= time.Second {
			lastReport = time.Now()
			rm.g.shutdown.notify("Saving %s: %d %% done.", formatCount(total, "key"), 100*int64(keys)/max(total, 1))
		}
	}
}
