package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/functions"
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/coordinator/cluster/notice"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// AOFAdvice tells an operator how to get the data of a Redis AOF into a cluster. Only Redis can replay its commands
// exactly.
const AOFAdvice = "Troupe cannot load an AOF, so start redis-server on it with --appendonly yes, and import from " +
	"that server with `troupe import redis://HOST:PORT`"

// Load reads the RDB file into one keyspace per shard, and reports whether a file was loaded. epochs holds each shard's
// epoch. The file is not read if the node has restored shards from its on-disk log. A node with such a log stores the
// loaded keys there; on any other node, the caller gets them from TakeKeyspaces.
//
// The caller passes nil epochs if it finds that other nodes hold the shards. Load then discards any keyspaces that are
// still waiting for TakeKeyspaces.
func (sv *Saver) Load(
	ctx context.Context, slots *topology.Slots, epochs []uint64, progress func(string),
) (loaded bool, err error) {
	switch {
	case epochs == nil && sv.content != nil:
		sv.content.Close()
		sv.content, sv.functions, sv.ancestors = nil, nil, nil
		return false, nil
	case epochs == nil || sv.content != nil || sv.file == nil || !sv.opts.Storage.Empty():
		return sv.content != nil, nil
	case !sv.opts.Load:
		if sv.file.Exists() {
			sv.opts.Notices.Printf(`%s was not loaded, because the node was started with --save "".`, sv.file.Path())
		}
		return false, nil
	case !sv.opts.Storage.Durable():
		if err := lifecycle.CheckNoLog(sv.node.Disk, sv.opts.Dir); err != nil {
			return false, err
		}
	}
	for _, setting := range []string{"appenddirname", "appendfilename"} { // the AOF of Redis 7, and of older versions
		aofName := sv.node.Settings.Value(setting)
		if _, err := sv.node.Disk.Stat(filepath.Join(sv.opts.Dir, aofName)); !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("%s contains a Redis AOF (%s) that may be newer than %s. "+
				"Nothing was changed. Start in another directory or with another --dir. %s",
				sv.opts.Dir, aofName, sv.opts.Name, AOFAdvice)
		}
	}
	began, now := time.Now(), sv.node.Clock.Now()
	sv.content, err = sv.file.ReadFile(ctx, slots, sv.node.Shards.Config(), now, func(read, total int64) {
		sv.loadProgress.Store(&LoadProgress{Began: began, Read: read, Total: total})
		progress(fmt.Sprintf("loading %s, %d%%", sv.opts.Name, 100*read/max(total, 1)))
	})
	if err == nil {
		sv.ancestors = sv.content.Lineage
		if modules := sv.content.SkippedModules; len(modules) > 0 {
			cmp.Or(sv.opts.Logger, slog.Default()).Warn("skipped auxiliary module data in the snapshot file",
				"modules", modules)
		}
		if slices.Contains(sv.content.SkippedModules, rdb.SearchModuleData) {
			sv.opts.Notices.Printf("%s", rdb.SearchModuleAdvice)
		}
		err = sv.readFunctions()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil && ctx.Err() == nil:
		return false, errCannotLoad(sv.file.Path(), err)
	case err != nil || !sv.opts.Storage.Durable():
		return err == nil, err
	}
	return true, sv.opts.Storage.ImportShards(sv.TakeKeyspaces(), epochs)
}

// errCannotLoad returns the startup error for an unusable RDB file, with advice for the operator.
func errCannotLoad(path string, cause error) error {
	return fmt.Errorf(`cannot load %s (%s). The file was not changed. `+
		`Start in another directory, or with --save "" to disable loading and saving it`,
		path, strings.TrimPrefix(cause.Error(), "rdb: "))
}

// TakeKeyspaces returns the loaded keyspaces, one per shard, which the caller then owns. It returns nil if nothing was
// loaded.
func (sv *Saver) TakeKeyspaces() []*keyspace.Keyspace {
	if sv.content == nil {
		return nil
	}
	data := sv.content.Shards
	sv.opts.Notices.Printf("Loaded %s from %s.%s", notice.Count(int64(sv.content.Keys), "key"),
		filepath.Base(sv.file.Path()), partialNote(dump.PartialSlots(sv.content.Summary)))
	sv.loadedKeys, sv.expiredKeys, sv.content = sv.content.Keys, sv.content.Expired, nil
	return data
}

// readFunctions validates the function libraries in the loaded RDB file. It runs before any of the file's keys are
// stored.
func (sv *Saver) readFunctions() (err error) {
	sv.functions, err = sv.node.Scripts.ReadLibraries(sv.content.Libraries)
	if err == nil && !functions.Fit(sv.functions) {
		err = fmt.Errorf("its function libraries exceed %d KiB", catalog.MaxLibraryBytes>>10)
	}
	if err != nil {
		sv.content.Close()
		sv.content = nil
	}
	return err
}

// PublishFunctions installs the libraries from the loaded RDB file, if any, for the whole cluster. If the node has an
// on-disk log and the catalog already holds libraries, the catalog's libraries are newer and are kept.
func (sv *Saver) PublishFunctions(ctx context.Context, store *functions.Store) error {
	if sv.functions == nil {
		return nil
	}
	store.Refresh()
	prev := sv.node.Scripts.Functions()
	if prev.Len()+sv.functions.Len() == 0 || prev.Version > 0 && sv.opts.Storage.Durable() {
		return nil
	}
	if swapped, err := store.SwapFunctions(ctx, prev, sv.functions); !swapped {
		return fmt.Errorf("store the function libraries from %s: %w", sv.Path(), cmp.Or[error](err, catalog.StaleEpoch))
	}
	return nil
}
