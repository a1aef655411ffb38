package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// maxListedDamage limits Report.Damage.
const maxListedDamage = 50

// Report is the result of History.Verify.
type Report struct {
	// Bytes is the compressed size of the base backups, changes and states that the retained points need.
	Bytes int64
	// Damaged is the number of missing or corrupt objects. Damage describes the newest of them, oldest first.
	Damaged int64
	Damage  []*DamageError
	// Keys is the number of keys in the newest point, unless Newest says why it could not be rebuilt.
	Keys   int64
	Newest *archive.ObjectError
}

// Verify reads every object that a retained point needs, and rebuilds the newest point. Damage is described in the
// report, and is not an error.
func (h *History) Verify(ctx context.Context, opts Options) (*Report, error) {
	report := &Report{}
	var listed []archive.Damage // in order
	add := func(d archive.Damage) {
		i, found := slices.BinarySearchFunc(listed, d, func(a, b archive.Damage) int {
			return cmp.Or(cmp.Compare(a.Manifest, b.Manifest), strings.Compare(a.Name, b.Name))
		})
		if !found {
			report.Damaged += 1 + int64(d.AlsoMissing)
			listed = slices.Insert(listed, i, d)
			listed = listed[max(0, len(listed)-maxListedDamage):]
		}
	}
	for _, damage := range h.Damaged {
		add(archive.Damage{ObjectError: damage, Manifest: archive.NumberOf(damage.Name)})
	}
	var err error
	report.Bytes, err = h.archive.Verify(ctx, h.Latest, archive.VerifyOptions{
		Damaged: add, Progress: func(done, total int64) { opts.progress("Verifying objects", done, total) },
	})
	if err != nil {
		return nil, err
	}
	report.Keys, err = h.rebuildNewest(ctx, opts)
	report.Newest, _ = errors.AsType[*archive.ObjectError](err)
	if err != nil && report.Newest == nil {
		return nil, err
	}
	if report.Newest != nil && report.Damaged == 0 { // Its checksums are valid, but its operations are not.
		add(archive.Damage{ObjectError: report.Newest, Manifest: h.Newest().Number})
	}
	for i, d := range listed {
		opts.progress("Searching for intact points", int64(i), int64(len(listed)))
		e := &DamageError{ObjectError: d.ObjectError, AlsoMissing: d.AlsoMissing}
		if err := h.findNearest(ctx, e, min(d.Manifest, h.Latest.Number+1)); err != nil {
			return nil, err
		}
		report.Damage = append(report.Damage, e)
	}
	return report, nil
}

func (h *History) rebuildNewest(ctx context.Context, opts Options) (keys int64, _ error) {
	m, err := h.archive.PointAt(ctx, h.Latest, h.Newest().Time)
	if err != nil {
		return 0, err
	}
	contents, err := h.writeRDB(ctx, m, Discard{}, opts)
	return contents.Keys, err
}

// Discard is a File that keeps nothing.
type Discard struct{}

// Write implements File.
func (Discard) Write(b []byte) (int, error) { return len(b), nil }

// WriteAt implements File.
func (Discard) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }
