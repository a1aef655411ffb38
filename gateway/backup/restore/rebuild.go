package restore

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Options configures the methods that rebuild a point.
type Options struct {
	// TempDir receives a temporary copy of the point's objects. If it is empty, the system's directory is used.
	TempDir string
	// MemoryLimit is that of archive.DownloadOptions. One range is in memory at a time.
	MemoryLimit int64
	// Selection limits what is written. Slots are those that the keys had at the point.
	Selection Selection
	// Salvage leaves out what is damaged, instead of failing; see Contents.Losses.
	Salvage bool
	// NeedsState means that the caller uses Contents.State, even if no function library is selected.
	NeedsState bool
	// Unmarked keeps a file that lacks some slots from being marked as a partial snapshot, which cannot be imported.
	Unmarked bool
	// Progress, if not nil, is called by one goroutine at a time. step is a phrase such as "Reading manifests".
	Progress func(step string, done, total int64)
}

func (o *Options) progress(step string, done, total int64) {
	if o.Progress != nil {
		o.Progress(step, done, total)
	}
}

var downloadSteps = map[archive.Stage]string{
	archive.ReadingManifests: "Reading manifests",
	archive.ReadingObjects:   "Reading base backups and changes",
	archive.CheckingRanges:   "Checking changes",
}

// Contents describes what a restore point holds.
type Contents struct {
	Keys   int64          // includes the keys that have expired since
	State  *archive.State // empty if it is damaged
	Losses Losses
	// KeyPatterns determined the slots of the keys.
	KeyPatterns *topology.KeyPatterns
}

// File is an empty file. WriteAt lets an RDB file have the oldest version that can hold its values.
type File interface {
	io.Writer
	io.WriterAt
}

// WriteRDB writes the selected keys and function libraries of a point as an RDB file. Damage is reported as a
// *DamageError. After any error, the file is incomplete.
func (h *History) WriteRDB(ctx context.Context, m *archive.Manifest, out File, opts Options) (Contents, error) {
	contents, err := h.writeRDB(ctx, m, out, opts)
	if damage, damaged := errors.AsType[*archive.ObjectError](err); damaged {
		err = h.explain(ctx, damage, m.Number)
	}
	return contents, err
}

func (h *History) writeRDB(ctx context.Context, m *archive.Manifest, out File, opts Options) (Contents, error) {
	temp, err := dump.TempFile(vfs.OS{}, opts.TempDir)
	if err != nil {
		return Contents{}, err
	}
	defer temp.Close()
	point, err := h.archive.Download(ctx, m, archive.DownloadOptions{
		File: temp, MemoryLimit: opts.MemoryLimit, TolerateDamage: opts.Salvage || !opts.Selection.IsAll(),
		Progress: func(stage archive.Stage, done, total int64) { opts.progress(downloadSteps[stage], done, total) },
	})
	if err != nil {
		return Contents{}, err
	}
	contents, selection := Contents{State: cmp.Or(point.State, &archive.State{})}, opts.Selection
	contents.Losses, err = h.assess(ctx, point, &opts)
	if err != nil {
		return Contents{}, err
	}
	w := dump.NewWriter(out, version.Redis, true, m.Time)
	var libraries []string
	for _, code := range contents.State.Functions {
		libraries = append(libraries, string(code))
	}
	w.Include = func(db int, key []byte) bool { return selection.HasKey(db, key, contents.KeyPatterns) }
	selection.Slots = contents.Losses.remaining(selection.Slots)
	if !opts.Unmarked {
		w.WriteSlots(selection.Slots)
	}
	w.WriteLibraries(opts.Selection.SelectLibraries(libraries))
	for i := range m.Ranges {
		if selection.slotsOf(&m.Ranges[i]).Len() == 0 {
			continue
		}
		opts.progress("Rebuilding keys", int64(i), int64(len(m.Ranges)))
		ks, err := point.Rebuild(ctx, i, shard.Makers())
		if err != nil {
			return Contents{}, err
		}
		contents.KeyPatterns = ks.KeyPatterns()
		err = w.Add(ctx, ks)
		ks.Close()
		if err != nil {
			return Contents{}, err
		}
	}
	if !selection.HasIndexes() {
		w.Definitions = nil
	}
	contents.Keys = int64(w.Keys())
	return contents, w.Close()
}
