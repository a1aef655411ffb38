package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/backlog"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// File is an empty temporary file.
type File interface {
	io.Writer
	io.ReaderAt
}

// DownloadOptions configures Archive.Download.
type DownloadOptions struct {
	// File receives the point's objects as they are stored. It must stay open while the Point is used.
	File File
	// MemoryLimit is in bytes, and applies separately to the keys of one range, to the operations that are being read,
	// and to what the Point keeps about all ranges. Zero means no limit.
	MemoryLimit int64
	// TolerateDamage records missing and corrupt objects in Point.Damage, instead of failing.
	TolerateDamage bool
	// Progress, if not nil, is called after each piece of work, by one goroutine at a time.
	Progress func(stage Stage, done, total int64)
}

// Stage is a part of the work of Archive.Download.
type Stage int

// The stages, in order.
const (
	ReadingManifests Stage = iota // counts manifests
	ReadingObjects                // counts bytes
	CheckingRanges                // counts ranges
)

const (
	// maxRequests and maxRequestBytes limit the objects that are read at a time.
	maxRequests     = 32
	maxRequestBytes = 8 * partBytes
)

// Download copies everything that a restore point needs into a file, and reads it once. That verifies every checksum,
// and finds the decisions of the transactions that were in progress. Damage is reported as an *ObjectError.
func (a *Archive) Download(ctx context.Context, m *Manifest, opts DownloadOptions) (*Point, error) {
	if !m.IsPoint() {
		return nil, ErrNoPoint
	}
	if err := m.checkVersion(); err != nil {
		return nil, err
	}
	p := &Point{
		Manifest: m, file: opts.File, memoryLimit: cmp.Or(opts.MemoryLimit, math.MaxInt64),
		sections: make([][]storedSection, len(m.Ranges)), parts: map[blobPart]int64{},
	}
	if opts.TolerateDamage {
		p.Damage = &PointDamage{Ranges: make([]*ObjectError, len(m.Ranges)), objects: map[string]*ObjectError{}}
	}
	d := &download{Point: p, archive: a, progress: opts.Progress, blobs: map[Blob]struct{}{}}
	for _, step := range []func(context.Context) error{d.readState, d.readManifests, d.readBlobs, d.checkRanges} {
		d.done = 0
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// download fills in a Point.
type download struct {
	*Point
	archive  *Archive
	progress func(stage Stage, done, total int64)

	mu    sync.Mutex // guards the Point and the following fields
	size  int64      // of the file
	blobs map[Blob]struct{}
	done  int64 // the progress of the current stage
	kept  int64 // the memory of the sections and the transaction tables, in bytes
}

// sectionBytes is the approximate memory of a storedSection in a slice.
const sectionBytes = 128

// keep accounts for memory that the Point holds. The caller must hold d.mu.
func (d *download) keep(bytes int64) error {
	d.kept += bytes
	if d.kept > d.memoryLimit {
		return ErrMemoryLimit
	}
	return nil
}

// advance reports progress. The caller must hold d.mu.
func (d *download) advance(stage Stage, by, total int64) {
	d.done += by
	if d.progress != nil {
		d.progress(stage, d.done, total)
	}
}

// append adds b to the file and returns its offset. The caller must hold d.mu.
func (d *download) append(b []byte) (offset int64, _ error) {
	offset = d.size
	d.size += int64(len(b))
	if _, err := d.file.Write(b); err != nil {
		return 0, fmt.Errorf("write temporary file: %w", err)
	}
	return offset, nil
}

func (d *download) readState(ctx context.Context) (err error) {
	d.State, err = d.archive.State(ctx, d.Manifest)
	if damage := d.tolerable(err); damage != nil {
		d.Damage.State, err = damage, nil
	}
	return err
}

// FirstNeeded returns the number of the first manifest that is needed to restore m.
func (m *Manifest) FirstNeeded() uint64 {
	first := m.Number
	for i := range m.Ranges {
		first = min(first, cmp.Or(m.Ranges[i].FirstChanges.Number, first))
	}
	return first
}

// readManifests finds the sections that follow each range's base backup.
func (d *download) readManifests(ctx context.Context) error {
	first, last := d.Manifest.FirstNeeded(), d.Manifest.Number
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests)
	for number := first; number <= last && groupCtx.Err() == nil; number++ {
		group.Go(func() (err error) {
			m := d.Manifest
			if number < last {
				if m, err = d.archive.Manifest(groupCtx, number); err != nil {
					return d.skipObject(err)
				}
			}
			d.mu.Lock()
			defer d.mu.Unlock()
			d.advance(ReadingManifests, 1, int64(last-first+1))
			return d.addSections(m)
		})
	}
	err := cmp.Or(group.Wait(), context.Cause(ctx))
	for _, sections := range d.sections {
		slices.SortFunc(sections, func(a, b storedSection) int { return cmp.Compare(a.manifest, b.manifest) })
	}
	return err
}

// addSections adds those sections of m that the point needs. The caller must hold d.mu.
func (d *download) addSections(m *Manifest) error {
	inlineAt, err := d.append(m.Inline)
	if err != nil {
		return err
	}
	for i := range d.Manifest.Ranges {
		r := &d.Manifest.Ranges[i]
		if r.FirstChanges.Number == 0 || m.Number < r.FirstChanges.Number {
			continue
		}
		earlier := m.Covering(r.First, r.Slots)
		if earlier == nil {
			return &ObjectError{ManifestName(m.Number), errors.New("its ranges do not fit those of later manifests")}
		}
		s := storedSection{earlier.Section, m.Number, earlier.End}
		if s.Length == 0 || s.end.Offset <= r.Base.Position.Offset {
			continue
		}
		if s.Blob == (Blob{}) {
			s.Offset += inlineAt
		} else {
			d.blobs[s.Blob] = struct{}{}
		}
		d.sections[i] = append(d.sections[i], s)
		if err := d.keep(sectionBytes); err != nil {
			return err
		}
	}
	return nil
}

// storedSection is a section of a Point. Its offset refers to the file if it has no blob.
type storedSection struct {
	Section
	manifest uint64
	end      backlog.Position
}

// blobPart identifies an object of a blob.
type blobPart struct {
	blob  Blob
	index int64
}

// readBlobs copies the base backups, and the blobs that hold the sections.
func (d *download) readBlobs(ctx context.Context) error {
	for i := range d.Manifest.Ranges {
		d.blobs[d.Manifest.Ranges[i].Base.Blob] = struct{}{}
	}
	return d.copyBlobs(ctx)
}

// copyBlobs copies the objects of d.blobs into the file.
func (d *download) copyBlobs(ctx context.Context) error {
	var total int64
	for blob := range d.blobs { // iteration order does not matter
		total += blob.Size
	}
	group, groupCtx := errgroup.WithContext(ctx)
	budget := semaphore.NewWeighted(maxRequestBytes)
	for blob := range d.blobs { // iteration order does not matter
		for i := range blob.parts() {
			weight := max(blob.partSize(i), maxRequestBytes/maxRequests)
			if budget.Acquire(groupCtx, weight) != nil {
				return cmp.Or(group.Wait(), context.Cause(ctx))
			}
			group.Go(func() error {
				defer budget.Release(weight)
				return d.readPart(groupCtx, blobPart{blob, i}, total)
			})
		}
	}
	return group.Wait()
}

func (d *download) readPart(ctx context.Context, part blobPart, total int64) error {
	payload, err := d.archive.getPart(ctx, part.blob, part.index)
	if err != nil {
		return d.skipObject(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.parts[part], err = d.append(payload)
	d.advance(ReadingObjects, int64(len(payload)), total)
	return err
}

// checkRanges reads every range, for its transaction tables. Concurrent readers divide the memory limit, and a range
// that needs more than its share is read again by itself.
func (d *download) checkRanges(ctx context.Context) error {
	d.readers = make([]*RangeReader, len(d.Manifest.Ranges))
	workers := runtime.GOMAXPROCS(0)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i := range d.readers {
		group.Go(func() error {
			err := d.checkRange(groupCtx, i, d.memoryLimit/int64(workers))
			if errors.Is(err, ErrMemoryLimit) && d.readers[i] == nil {
				return nil
			}
			return err
		})
	}
	err := group.Wait()
	for i := 0; i < len(d.readers) && err == nil; i++ {
		if d.readers[i] == nil && (d.Damage == nil || d.Damage.Ranges[i] == nil) {
			err = d.checkRange(ctx, i, d.memoryLimit)
		}
	}
	return err
}

func (d *download) checkRange(ctx context.Context, index int, memoryLimit int64) error {
	r := &d.Manifest.Ranges[index]
	reader := NewRangeReader(r.First, r.Slots, memoryLimit)
	err := d.readHistory(ctx, index, reader, func([]byte) error { return nil })
	if damage := d.tolerable(err); damage != nil {
		d.Damage.Ranges[index] = d.Damage.causeOf(damage, &d.Manifest.Ranges[index])
		return nil
	}
	if err != nil {
		return err
	}
	reader.memoryLimit = d.memoryLimit
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readers[index] = reader
	d.advance(CheckingRanges, 1, int64(len(d.readers)))
	return d.keep(reader.tables.MemBytes())
}
