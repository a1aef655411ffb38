package snapshot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/coordinator/cluster/notice"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard"
)

// Saver loads the node's RDB file at startup and saves the cluster's keys to it: for SAVE and BGSAVE, at save
// points, and on shutdown.
type Saver struct {
	saveMu       sync.Mutex
	running      *saveJob      // nil if no save is in progress
	lastAttempt  time.Time     // when the last save ended, by the node's clock
	lastError    string        // "" if the last save succeeded
	lastDuration time.Duration // duration of the last successful save
	saveCount    int
	saveFailures int          // since the last successful save
	keysWritten  atomic.Int64 // keys written so far by the running save

	ticking atomic.Bool // a background check started by Tick is running

	flushMu           sync.Mutex    // held during a save after FLUSHALL
	flushSavesStarted atomic.Uint64 // number of saves started after FLUSHALL

	opts SaverOptions
	node *Options // those of opts.Snapshots

	ctx    context.Context // cancelled when the node stops
	cancel context.CancelFunc
	wg     sync.WaitGroup // goroutines that Stop waits for

	writeMu sync.Mutex // held while the file is being written
	file    *dump.File // nil if no file is configured
	// content holds the loaded file until its keys are handed to the shards of a newly bootstrapped cluster.
	content                 *dump.Content
	functions               *script.Functions            // function libraries in the loaded file
	loadedKeys, expiredKeys int                          // key counts of the loaded file
	loadProgress            atomic.Pointer[LoadProgress] // nil until loading starts
	// runID seeds the name of the run (see dump.Origin) that begins if this node bootstraps the cluster or loads the
	// file. ancestors is the lineage of the loaded file.
	runID     string
	ancestors dump.Lineage
	// unloaded holds the files with data that the cluster has not loaded, as of the last CheckFiles.
	unloaded atomic.Pointer[[]dump.Stored]
	// settings holds the current save settings.
	settings atomic.Pointer[config.Persistence]
}

// SaverOptions holds the configuration and the dependencies of a Saver.
type SaverOptions struct {
	// Dir and Name locate the file. If Dir is "", there is no file and every save fails.
	Dir, Name string
	// Load makes the node load the file if it bootstraps a cluster.
	Load bool

	Snapshots *Service
	Started   time.Time // when the node started, by its clock
	Storage   *lifecycle.Storage
	// CommandCount returns the number of commands served. A save slows down while it rises.
	CommandCount func() uint64
	Notices      notice.Printer
	Logger       *slog.Logger
}

// NewSaver returns a Saver. It must be called before peer connections are opened.
func NewSaver(o SaverOptions) *Saver {
	sv := &Saver{opts: o, node: &o.Snapshots.node, runID: strconv.FormatUint(rand.Uint64(), 16)}
	sv.ctx, sv.cancel = context.WithCancel(context.Background())
	if o.Dir != "" {
		sv.file = dump.NewFile(sv.node.Disk, o.Dir, o.Name)
	}
	sv.node.Peers.Listen(topicSave, sv.handleRequest)
	return sv
}

// ApplySettings applies new save settings.
func (sv *Saver) ApplySettings(p *config.Persistence) { sv.settings.Store(p) }

// Cancel interrupts background work without waiting for it; see Stop.
func (sv *Saver) Cancel() { sv.cancel() }

// BeginRun must be called after the node has joined its cluster, and before it serves clients. It removes the temporary
// files of interrupted saves. If the node loaded its file, it also records that a new run (see dump.Origin) has begun
// and that there are no unsaved changes.
func (sv *Saver) BeginRun(ctx context.Context, catalog settingsCatalog, topo *topology.Topology) {
	if sv.file == nil {
		return
	}
	if err := sv.file.RemoveAbandoned(); err != nil {
		sv.opts.Logger.Warn("cannot remove the temporary file of an interrupted save", "error", err)
	}
	if sv.ancestors == nil {
		return
	}
	last := config.SaveRecord{Changes: sv.node.Scripts.Functions().Version}
	sv.publishTo(ctx, catalog, append(sv.lineageSetting(LossMarker(topo)), config.LastSave, last.String())...)
}

// Stop cancels background work and waits for it to finish. Call it only after peer requests have stopped arriving.
func (sv *Saver) Stop() {
	sv.cancel()
	sv.wg.Wait()
	sv.writeMu.Lock() // wait for a cancelled write to remove its temporary file
	defer sv.writeMu.Unlock()
}

// sealTimeout is how long a node that is shutting down waits for running transactions and scripts.
const sealTimeout = 10 * time.Second

// HasSavePoints reports whether a file and save points are configured. If so, the cluster's last node saves on
// shutdown.
func (sv *Saver) HasSavePoints() bool {
	return sv.file != nil && len(sv.settings.Load().Points) > 0
}

var errNoDirectory = errors.New("no directory is configured for the snapshot file")

// SealAndSave saves the keys when the cluster's last node shuts down. It seals the shards first, so clients cannot make
// changes that the file would miss, and unseals them if the save fails. If this node does not have all shards, the
// previous file is preserved, and the new one gets another name.
func (sv *Saver) SealAndSave(ctx context.Context) error {
	for {
		// A split that was about to commit when its parent was sealed still does, and leaves both parts unsealed.
		topo := sv.node.Shards.Settled()
		if err := sv.sealAndSave(ctx, topo); sv.node.Shards.Settled().SameRanges(topo.Slots) {
			return err
		}
	}
}

// sealAndSave makes one attempt at SealAndSave. It leaves the file unchanged if a shard has been split since topo.
func (sv *Saver) sealAndSave(ctx context.Context, topo *topology.Topology) (err error) {
	var shards []*shard.Handle
	for _, h := range sv.node.Shards.Local() {
		shards = append(shards, h)
	}
	defer func() {
		if err != nil {
			shard.Unseal(shards)
			sv.node.Scripts.FunctionsSealed.Store(false)
		}
	}()
	if err := shard.Seal(ctx, sealTimeout, shards); err != nil {
		return err
	}
	sv.stopSaving() // The running save has an older snapshot, and no later save can snapshot the sealed shards.
	sv.node.Scripts.FunctionsSealed.Store(true)
	snap := sv.opts.Snapshots.Sealed(topo.Slots, shards)
	if snap.covers != nil && shardsEmpty(shards) {
		return nil // another node shut down at the same time and saved all keys
	}
	keys, err := sv.write(ctx, snap, sv.sequence(snap), sv.progressReporter())
	if err == nil {
		sv.opts.Notices.Printf("Saved %s to %s.%s",
			notice.Count(int64(keys), "key"), filepath.Base(sv.file.Path()), partialNote(snap.covers))
	}
	return err
}

// partialNote returns a sentence, with a leading space, that says which slots a partial snapshot covers. It returns ""
// if slots is nil.
func partialNote(slots *dump.SlotSet) string {
	if slots == nil {
		return ""
	}
	return fmt.Sprintf(" The file covers only %s (%s), because the others were on other nodes.",
		notice.Count(int64(slots.Len()), "slot"), slots)
}

// shardsEmpty reports whether the shards contain no keys.
func shardsEmpty(shards []*shard.Handle) bool {
	keys := 0
	for _, h := range shards {
		keys += h.State().Keys
	}
	return keys == 0
}

// progressReporter returns a callback that reports the progress of a save to the operator at most once per second.
func (sv *Saver) progressReporter() func(keys int) {
	lastReport, total := time.Now(), sv.node.Shards.ApproximateKeys()
	return func(keys int) {
		if time.Since(lastReport) >= time.Second {
			lastReport = time.Now()
			sv.opts.Notices.Printf("Saving %s: %d%% done.", notice.Count(total, "key"), 100*int64(keys)/max(total, 1))
		}
	}
}

// SaveStatus holds the persistence state that INFO reports.
type SaveStatus struct {
	Last     time.Time     // time of the cluster's last successful save, or zero
	Changes  uint64        // the shards' change count at that save
	Failed   bool          // a later save has failed
	Began    time.Time     // start of the save in progress, or zero
	Took     time.Duration // duration of this node's last successful save, or 0 if there was none
	Count    int           // number of successful saves by this node
	Failures int           // number of saves by this node that have failed since its last successful one
	Done     int64         // keys written by the save in progress
	// Unloaded lists the snapshot files on this node whose data the cluster has not loaded.
	Unloaded []stats.SnapshotFile
	Loading  LoadProgress
	Log      lifecycle.LogStatus
	Loaded   int // keys loaded when this node bootstrapped the cluster
	Expired  int // keys skipped during that load because they had expired
}

// LoadProgress is the progress of a node that is loading its data from disk.
type LoadProgress struct {
	Began       time.Time // zero if the node is not loading
	Read, Total int64     // in bytes
}
