package gateway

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
	"github.com/troupedb/troupe/gateway/dump"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/settings"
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
	Read bool
	// NoLog makes a node with a Cluster.Dir keep its keys only in the file: appendonly no. Else Sync is appendfsync,
	// "": the usual.
	NoLog bool
	Sync  string
}

// dumpName is Redis's name for the file.
const dumpName = "dump.rdb"

// keeper keeps the keys of the cluster in a file. It implements session.Saves.
type keeper struct {
	mu      sync.Mutex
	running *saving       // nil: none is under way
	tried   time.Time     // when the last one ended
	why     string        // it has failed, "": it has not
	took    time.Duration // the last one that did not fail
	count   int
	written atomic.Int64 // keys, by the one under way

	ticking atomic.Bool // tick is at work

	flushing   sync.Mutex    // held during a save after FLUSHALL
	flushSaves atomic.Uint64 // the number of such saves that have begun

	g      *Gateway
	ctx    context.Context // ends with the node
	cancel context.CancelFunc
	done   sync.WaitGroup // goroutines that stop waits for

	one  sync.Mutex // held while the file is written
	file *dump.File // nil: there is none
	// read is for the shards of a cluster that this node founds.
	read            *dump.Content
	functions       *script.Functions               // of it
	loaded, expired int                             // keys of it
	reading         atomic.Pointer[session.Reading] // nil: it has not begun
	// run names the period that begins if this node bootstraps the cluster or loads the file, and ancestors is the
	// lineage of the file that it has loaded.
	run       string
	ancestors dump.Lineage
	loads     bool // the node would load its file if it bootstrapped a cluster
	// unloaded holds the files with data that the cluster has not loaded, as of the last checkFiles.
	unloaded atomic.Pointer[[]dump.Stored]
	// settings are the present ones.
	settings atomic.Pointer[settings.Saving]
}

func newKeeper(g *Gateway, cfg Config) *keeper {
	k := &keeper{g: g, run: strconv.FormatUint(rand.Uint64(), 16), loads: cfg.Dump.Read}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	if cfg.Dump.Dir != "" {
		k.file = dump.NewFile(cfg.Dump.Dir, cfg.Dump.Name)
	}
	return k
}

// prepare reads the file for the shards with these epochs, if the node has all of them, and tells whether there was one.
// Without epochs others have them.
func (k *keeper) prepare(ctx context.Context, cfg *Config, epochs []uint64) (brought bool, err error) {
	switch {
	case epochs == nil && k.read != nil:
		k.read.Close()
		k.read, k.functions, k.ancestors = nil, nil, nil
		return false, nil
	case epochs == nil || k.read != nil || k.file == nil || !k.g.storage.empty():
		return k.read != nil, nil
	case !cfg.Dump.Read:
		if k.file.Exists() {
			k.g.shutdown.tell(`%s is not loaded, because the node was started with --save "".`, k.file.Path())
		}
		return false, nil
	case k.g.storage.dir == "" && hasLog(cfg.Dump.Dir):
		return false, errLogIgnored(cfg.Dump.Dir)
	}
	for _, setting := range []string{"appenddirname", "appendfilename"} { // of Redis 7, and of those before it
		log := k.g.Server.Config.Value(setting)
		if _, err := os.Stat(filepath.Join(cfg.Dump.Dir, log)); !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("%s has an %s of Redis, which may be newer than its %s. It stays as it is. Start in another folder, "+
				"or with another --dir; then `troupe import %s` reads it", cfg.Dump.Dir, log, cfg.Dump.Name, suggest.Quote(filepath.Join(cfg.Dump.Dir, log)))
		}
	}
	began := time.Now()
	k.read, err = k.file.ReadFile(ctx, len(epochs), k.g.Server.Engine.Load(), func(read, of int64) {
		k.reading.Store(&session.Reading{Began: began, Read: read, Of: of})
		cfg.Progress(fmt.Sprintf("reading %s, %d %%", cfg.Dump.Name, 100*read/max(of, 1)))
	})
	if err == nil {
		k.ancestors = k.read.Lineage
		if modules := k.read.SkippedModules; len(modules) > 0 {
			cmp.Or(k.g.log, slog.Default()).Warn("module data outside of keys is not loaded", "modules", modules)
		}
		err = k.readFunctions(cfg.Cluster != nil)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil && ctx.Err() == nil:
		return false, refuse(fmt.Sprintf("%s cannot be read whole (%s)", k.file.Path(), strings.TrimPrefix(err.Error(), "rdb: ")))
	case err != nil || k.g.storage.store == nil:
		return err == nil, err
	}
	return true, k.g.storage.bring(k.take(), epochs)
}

// refuse says why the node does not start with a file, and what else there is to do.
func refuse(why string) error {
	return fmt.Errorf("%s. It stays as it is. Start in another folder, or with --save \"\": then no such file is read or written", why)
}

// take returns what the shards begin with, nil: nothing.
func (k *keeper) take() []*keyspace.Keyspace {
	if k.read == nil {
		return nil
	}
	data := k.read.Shards
	k.g.shutdown.tell("Loaded %s from %s.", count(int64(k.read.Keys), "key"), filepath.Base(k.file.Path()))
	k.loaded, k.expired, k.read = k.read.Keys, k.read.Expired, nil
	return data
}

// start runs before the node serves clients. If the node has loaded its file, it tells the cluster that a new run has
// begun and that nothing has changed since.
func (k *keeper) start(ctx context.Context) {
	if k.file == nil {
		return
	}
	if err := k.file.RemoveAbandoned(); err != nil {
		k.g.log.Warn("cannot remove the temporary file of an interrupted save", "error", err)
	}
	if k.ancestors == nil && k.g.member != nil {
		return
	}
	losses := int64(0)
	if k.g.member != nil {
		losses = sumOfLosses(k.g.member.Topology())
	}
	last := settings.Saved{Changes: k.g.Node.Env.Scripts.Functions().Version}
	k.publish(ctx, append(k.lineageSetting(losses), settings.LastSave, last.String())...)
}

// stop ends what is under way. No other node can ask any more.
func (k *keeper) stop() {
	k.cancel()
	k.done.Wait()
	k.one.Lock() // a file that nobody waits for any more is removed
	defer k.one.Unlock()
}

// sealFor is how long a node that ends waits for sagas and scripts that are under way.
const sealTimeout = 10 * time.Second

// wants tells whether the settings want the last node to save the keys.
func (k *keeper) wants() bool {
	return k.file != nil && len(k.settings.Load().Points) > 0
}

var errNoDirectory = errors.New("this node has no folder for them")

// last writes the keys of the cluster's last node, when that is to end. No client can change any from then on. If it
// fails, the node goes on. If shards were lost with other nodes, the file with all of them stays, too.
func (k *keeper) last(ctx context.Context) (err error) {
	awaitOpen(ctx, k.g)
	var shards []*shard.Handle
	for _, h := range k.g.Node.Env.Shards {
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
	k.stopSaving() // It has an older snapshot, and no later save can take one from sealed shards.
	whole := len(shards) == len(k.g.Node.Env.Shards)
	if !whole && empty(shards) {
		return nil // another node has ended at the same time, and has saved all keys
	}
	snap := k.g.snapshots.Sealed(shards)
	keys, err := k.write(ctx, snap, k.sequence(snap), whole, k.progress())
	if err == nil {
		k.g.shutdown.tell("Saved %s to %s.", count(int64(keys), "key"), filepath.Base(k.file.Path()))
	}
	return err
}

// awaitOpen waits until the shards are open that the catalog has given to this node, as the last of them may have come just
// now. It gives up after sealFor: one whose data is missing never opens.
func awaitOpen(ctx context.Context, g *Gateway) {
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
func empty(shards []*shard.Handle) bool {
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
func (k *keeper) progress() func(keys int) {
	said, all := time.Now(), k.g.keys()
	return func(keys int) {
		if time.Since(said) >= time.Second {
			said = time.Now()
			k.g.shutdown.tell("Saving %s: %d %% done.", count(all, "key"), 100*int64(keys)/max(all, 1))
		}
	}
}
