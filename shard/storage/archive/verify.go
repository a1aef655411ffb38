package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/backlog"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// Damage is an object that Verify has found to be missing or corrupt.
type Damage struct {
	*ObjectError
	// Manifest is the number of the first manifest that names the object, or that of the object itself.
	Manifest uint64
	// AlsoMissing is the number of manifests that directly follow a missing manifest, and are missing too.
	AlsoMissing uint64
}

// VerifyOptions configures Archive.Verify. Its functions are called by one goroutine at a time.
type VerifyOptions struct {
	// Damaged is called for each damaged object, in no particular order.
	Damaged func(Damage)
	// Progress is called after each manifest.
	Progress func(done, total int64)
}

// Verify reads every object that the retained points up to latest need, and returns the size of their payloads. It
// checks that each section leads from the position in the previous manifest to that in its own, but does not apply any
// operation. Its memory does not grow with the archive. Damage does not end it, and is not returned as an error.
func (a *Archive) Verify(ctx context.Context, latest *Manifest, opts VerifyOptions) (size int64, _ error) {
	oldest := latest.Retention.Oldest.Number
	if oldest == 0 {
		return 0, ErrNoPoint
	}
	if err := latest.checkVersion(); err != nil {
		return 0, err
	}
	first, err := a.firstRetained(ctx, oldest)
	if err != nil {
		return 0, err
	}
	group, ctx := errgroup.WithContext(ctx)
	v := &verifier{
		archive: a, opts: opts, group: group, budget: semaphore.NewWeighted(maxRequestBytes),
		first: first, oldest: oldest, last: latest.Number,
	}
	group.Go(func() error { return v.checkManifests(ctx) })
	err = group.Wait()
	return v.size, err
}

// firstRetained returns the number of the first manifest that a retained point needs. If the oldest point's manifest is
// damaged, it asks the next intact manifest.
func (a *Archive) firstRetained(ctx context.Context, oldest uint64) (uint64, error) {
	for number := oldest; number < oldest+maxDamagedProbes; number++ {
		m, err := a.Manifest(ctx, number)
		if err == nil {
			return min(oldest, m.FirstNeeded()), nil
		}
		if _, damaged := errors.AsType[*ObjectError](err); !damaged {
			return 0, err
		}
	}
	return oldest, nil
}

// verifier checks the manifests in order on one goroutine, and their blobs on others.
type verifier struct {
	archive             *Archive
	opts                VerifyOptions
	group               *errgroup.Group
	budget              *semaphore.Weighted // for the blobs that are being read
	first, oldest, last uint64              // manifest numbers

	previous *Manifest         // the last intact manifest
	named    map[Blob]struct{} // the base backups and the state of the last intact point

	mu   sync.Mutex // guards size and the calls of opts
	size int64
}

// report reports err if it is an *ObjectError, and returns any other error.
func (v *verifier) report(manifest uint64, err error) error {
	damage, damaged := errors.AsType[*ObjectError](err)
	if !damaged {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.opts.Damaged(Damage{ObjectError: damage, Manifest: manifest})
	return nil
}

func (v *verifier) count(bytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.size += bytes
}

// checkManifests lists the manifests instead of counting through them, because the numbers are not trusted.
func (v *verifier) checkManifests(ctx context.Context) error {
	var batch []uint64
	next := v.first
	for number, err := range v.archive.Numbers(ctx, false) {
		if err != nil {
			return err
		}
		if number < next || number > v.last {
			continue
		}
		v.reportMissing(next, number)
		if batch, next = append(batch, number), number+1; len(batch) == maxRequests {
			if err := v.checkBatch(ctx, batch); err != nil {
				return err
			}
			batch = batch[:0]
		}
	}
	v.reportMissing(next, v.last+1)
	return v.checkBatch(ctx, batch)
}

// reportMissing reports the manifests in [first, end), if there are any.
func (v *verifier) reportMissing(first, end uint64) {
	if first < end {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.opts.Damaged(Damage{&ObjectError{ManifestName(first), fs.ErrNotExist}, first, end - first - 1})
	}
}

// checkBatch reads manifests concurrently, and checks them in order.
func (v *verifier) checkBatch(ctx context.Context, numbers []uint64) error {
	manifests, errs := make([]*Manifest, len(numbers)), make([]error, len(numbers))
	var reading sync.WaitGroup
	for i, number := range numbers {
		reading.Go(func() { manifests[i], errs[i] = v.archive.Manifest(ctx, number) })
	}
	reading.Wait()
	for i, number := range numbers {
		err := errs[i]
		if err == nil {
			err = v.checkManifest(ctx, manifests[i])
		}
		if err := v.report(number, err); err != nil {
			return err
		}
		v.mu.Lock()
		v.opts.Progress(int64(number-v.first+1), int64(v.last-v.first+1))
		v.mu.Unlock()
	}
	return nil
}

// checkManifest checks a manifest and its inline sections, and starts checking the blobs that it is the first to name.
func (v *verifier) checkManifest(ctx context.Context, m *Manifest) error {
	previous := v.previous
	if previous != nil && previous.Number+1 != m.Number {
		previous = nil
	}
	v.previous = m
	v.count(int64(len(m.Inline)))
	byBlob, continues := sectionsOf(m, previous)
	var err error
	if !continues {
		err = errBrokenHistory
	}
	if previous != nil && (!m.Time.After(previous.Time) ||
		!m.IsPoint() && m.LastPoint.Number != previous.LastPoint.Number) {
		err = errors.New("it does not follow the previous manifest")
	}
	for _, s := range byBlob[Blob{}] {
		err = cmp.Or(err, s.check(ctx, &blobReader{part: m.Inline}))
	}
	delete(byBlob, Blob{})
	if m.IsPoint() && m.Number >= v.oldest {
		if err := v.addSnapshots(ctx, m, byBlob); err != nil {
			return err
		}
	}
	for blob, sections := range byBlob { // iteration order does not matter
		weight, number := max(blob.partSize(0), maxRequestBytes/maxRequests), m.Number
		if err := v.budget.Acquire(ctx, weight); err != nil {
			return err
		}
		v.group.Go(func() error {
			defer v.budget.Release(weight)
			return v.checkBlob(ctx, number, blob, sections)
		})
	}
	return blame(ctx, ManifestName(m.Number), err)
}

// addSnapshots adds to byBlob the base backups that the previous point did not name, and checks a new state.
func (v *verifier) addSnapshots(ctx context.Context, m *Manifest, byBlob map[Blob][]expectedSection) error {
	known := v.named
	v.named = map[Blob]struct{}{m.State.Blob: {}}
	for i := range m.Ranges {
		base := &m.Ranges[i].Base
		v.named[base.Blob] = struct{}{}
		if _, checked := known[base.Blob]; !checked {
			byBlob[base.Blob] = []expectedSection{{Section: Section{Size: base.Blob.Size, Length: base.Length}}}
		}
	}
	if _, checked := known[m.State.Blob]; checked {
		return nil
	}
	v.count(m.State.Blob.Size)
	_, err := v.archive.State(ctx, m)
	return v.report(m.Number, err)
}

// expectedSection is a section with the positions that it must connect, which are nil if they are unknown.
type expectedSection struct {
	Section
	from, to *backlog.Position
}

// sectionsOf returns the sections of a manifest by blob, and reports whether each range continues the previous manifest
// or has a gap. previous is nil if it is unknown.
func sectionsOf(m, previous *Manifest) (byBlob map[Blob][]expectedSection, continues bool) {
	byBlob, continues = map[Blob][]expectedSection{}, true
	for i := range m.Ranges {
		r := &m.Ranges[i]
		s := expectedSection{Section: r.Section}
		if previous != nil && r.Since != m.Number {
			earlier := previous.Covering(r.First, r.Slots)
			if earlier == nil || earlier.End.Offset+s.Length != r.End.Offset || s.Length == 0 && earlier.End != r.End {
				continues = false
			} else {
				s.from, s.to = new(earlier.End), new(r.End) // The copies let the manifests be freed.
			}
		}
		if s.Length > 0 {
			byBlob[s.Blob] = append(byBlob[s.Blob], s)
		}
	}
	return byBlob, continues
}

func (s *expectedSection) check(ctx context.Context, blob io.ReaderAt) error {
	discard := func(r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	}
	from := cmp.Or(s.from, &backlog.Position{})
	end, err := readSection(ctx, io.NewSectionReader(blob, s.Offset, s.Size), s.Length, 0, *from, discard)
	if err == nil && s.to != nil && end != *s.to {
		return errBrokenHistory
	}
	return err
}

// checkBlob decompresses the sections of a blob. After the first damaged object, it checks only the checksums of the
// rest, and it gives up after maxDamagedProbes of them.
func (v *verifier) checkBlob(ctx context.Context, manifest uint64, blob Blob, sections []expectedSection) error {
	v.count(blob.Size)
	slices.SortFunc(sections, func(a, b expectedSection) int { return cmp.Compare(a.Offset, b.Offset) })
	r := &blobReader{get: func(index int64) ([]byte, error) { return v.archive.getPart(ctx, blob, index) }}
	_, err := r.ReadAt(make([]byte, 1), 0) // The base backup of an empty shard would not be read otherwise.
	for i := 0; i < len(sections) && err == nil; i++ {
		err = sections[i].check(ctx, r)
		err = cmp.Or(r.err, blame(ctx, blob.partName(r.index), err))
	}
	for index, damaged := r.index+1, 0; ; index++ {
		if err != nil {
			damaged++
		}
		if err := v.report(manifest, err); err != nil || index >= blob.parts() || damaged == maxDamagedProbes {
			return err
		}
		_, err = r.get(index)
	}
}

// blobReader reads a blob from the store, and holds one of its objects in memory.
type blobReader struct {
	get   func(index int64) ([]byte, error)
	index int64
	part  []byte // the payload of the object with that index, or nil
	err   error  // the error of get
}

// ReadAt implements io.ReaderAt for bytes that lie within the blob.
func (r *blobReader) ReadAt(b []byte, offset int64) (n int, _ error) {
	for n < len(b) && r.err == nil {
		at := offset + int64(n)
		if r.part == nil || r.index != at/partBytes {
			r.index = at / partBytes
			r.part, r.err = r.get(r.index)
			continue
		}
		n += copy(b[n:], r.part[at%partBytes:])
	}
	return n, r.err
}
