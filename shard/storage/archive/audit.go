package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/slot"
	"golang.org/x/sync/errgroup"
)

// Defect is a missing or corrupt object that an audit has found.
type Defect struct {
	*ObjectError
	// Blob is set if the object belongs to a base backup or to the state.
	Blob Blob
	// Otherwise, the object holds the changes of the given slots in the manifest with the given number.
	Manifest     uint64
	First, Slots int
}

// Affects reports whether a range needs the damaged object.
func (d *Defect) Affects(r *Range) bool {
	if d.Blob != (Blob{}) {
		return r.Base.Blob == d.Blob
	}
	return r.FirstChanges.Number != 0 && r.FirstChanges.Number <= d.Manifest &&
		d.First < r.First+r.Slots && r.First < d.First+d.Slots
}

// Auditor checks that the objects of restore points exist and have the right sizes. It reads a manifest again only if
// the listing of its directory has changed, so a repeated check needs a few requests for each thousand manifests. It is
// not safe for concurrent use.
type Auditor struct {
	archive *Archive
	// read makes the Auditor verify the checksum of each object too.
	read     bool
	requests int                     // limits the manifests that are checked at a time
	progress func(done, total int64) // counts manifests
	seed     maphash.Seed
	dirs     map[uint64]auditedDirectory // by index; only those that the last point needed
}

// auditedDirectory is the result of checking the manifests of one directory, and their changes.
type auditedDirectory struct {
	through uint64 // the last manifest that was checked
	digest  uint64 // of the names and sizes up to that manifest
	// defects holds the newest defect for each span of slots, because a range that needs an older one needs that too.
	defects map[[2]int]Defect
}

// NewAuditor returns an Auditor for the points of a, which must be checked in ascending order.
func (a *Archive) NewAuditor() *Auditor {
	return &Auditor{
		archive: a, requests: maxAuditRequests, progress: func(_, _ int64) {}, seed: maphash.MakeSeed(),
		dirs: map[uint64]auditedDirectory{},
	}
}

// ReadBack is like Auditor.Check, but also reads every object and verifies its checksum.
func (a *Archive) ReadBack(ctx context.Context, m *Manifest) ([]Defect, error) {
	auditor := a.NewAuditor()
	auditor.read = true
	return auditor.Check(ctx, m)
}

// CheckPresence is like Auditor.Check for an operator who is waiting. It returns the first defect as an *ObjectError.
func (a *Archive) CheckPresence(ctx context.Context, m *Manifest, progress func(done, total int64)) error {
	auditor := a.NewAuditor()
	auditor.requests, auditor.progress = maxRequests, progress
	return firstDefect(auditor.Check(ctx, m))
}

// CheckBases is the part of CheckPresence that needs only two requests. It covers the base backups and the state.
func (a *Archive) CheckBases(ctx context.Context, m *Manifest) error {
	return firstDefect(a.NewAuditor().checkSnapshots(ctx, m))
}

func firstDefect(defects []Defect, err error) error {
	if len(defects) > 0 {
		return defects[0].ObjectError
	}
	return err
}

// Check returns defects that cover all damaged ranges of m, and its state. After an error of the store, it returns
// those that it has found so far.
func (au *Auditor) Check(ctx context.Context, m *Manifest) ([]Defect, error) {
	defects, err := au.checkSnapshots(ctx, m)
	first := m.FirstNeeded()
	maps.DeleteFunc(au.dirs, func(index uint64, _ auditedDirectory) bool { return index < first/manifestsPerDirectory })
	for first <= m.Number && err == nil {
		index := first / manifestsPerDirectory
		end := min((index+1)*manifestsPerDirectory, m.Number+1)
		err = au.checkDirectory(ctx, first, end-1)
		for _, d := range au.dirs[index].defects { // iteration order does not matter
			if slices.ContainsFunc(m.Ranges, func(r Range) bool { return d.Affects(&r) }) {
				defects = append(defects, d)
			}
		}
		au.progress(int64(end-m.FirstNeeded()), int64(m.Number+1-m.FirstNeeded()))
		first = end
	}
	slices.SortFunc(defects, func(a, b Defect) int { return cmp.Compare(a.Name, b.Name) })
	return defects, err
}

// checkSnapshots checks the state and the base backups of m.
func (au *Auditor) checkSnapshots(ctx context.Context, m *Manifest) (defects []Defect, _ error) {
	sizes, err := au.archive.sizes(ctx, baseDir, stateDir)
	if err != nil {
		return nil, err
	}
	blobs := []Blob{m.State.Blob}
	for i := range m.Ranges {
		blobs = append(blobs, m.Ranges[i].Base.Blob)
	}
	for _, blob := range slices.Compact(blobs) {
		err := au.checkBlob(ctx, blob, sizes)
		if damage, damaged := errors.AsType[*ObjectError](err); damaged {
			defects = append(defects, Defect{ObjectError: damage, Blob: blob})
		} else if err != nil {
			return defects, err
		}
	}
	return defects, nil
}

// checkBlob returns the error of the first damaged object of a blob. It reads an object that is not listed as expected,
// because a network file system may cache its listings.
func (au *Auditor) checkBlob(ctx context.Context, b Blob, sizes map[string]int64) error {
	for i := range b.parts() {
		if au.read || sizes[b.partName(i)] != b.partSize(i)+int64(headerBytes+trailerBytes) {
			if _, err := au.archive.getPart(ctx, b, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// maxAuditRequests limits the manifests that are checked at a time, which leaves the store's capacity to the rounds.
const maxAuditRequests = maxRequests / 8

// checkDirectory checks the manifests from first to last, which are in one directory, and stores the result in au.dirs.
func (au *Auditor) checkDirectory(ctx context.Context, first, last uint64) error {
	index := first / manifestsPerDirectory
	sizes, err := au.archive.sizes(ctx, directoryOf(manifestDir, index), directoryOf(string(ChangesBlob), index))
	if err != nil {
		return err
	}
	dir, known := au.dirs[index]
	if !known || dir.digest != au.digest(sizes, dir.through) {
		dir = auditedDirectory{defects: map[[2]int]Defect{}}
	}
	var mu sync.Mutex // guards dir.defects
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(au.requests)
	for number := max(first, dir.through+1); number <= last && groupCtx.Err() == nil; number++ {
		group.Go(func() error {
			defects, err := au.checkChanges(groupCtx, number, sizes)
			mu.Lock()
			defer mu.Unlock()
			for _, d := range defects {
				if span := [2]int{d.First, d.Slots}; d.Manifest > dir.defects[span].Manifest {
					dir.defects[span] = d
				}
			}
			return err
		})
	}
	if err := cmp.Or(group.Wait(), context.Cause(ctx)); err != nil {
		return err
	}
	dir.through, dir.digest = last, au.digest(sizes, last)
	au.dirs[index] = dir
	return nil
}

// digest returns a hash of the objects in a listing that belong to the manifests up to the given number.
func (au *Auditor) digest(sizes map[string]int64, through uint64) (sum uint64) {
	for name, size := range sizes { // iteration order does not matter
		if NumberOf(name) <= through {
			sum += maphash.String(au.seed, fmt.Sprint(name, " ", size))
		}
	}
	return sum
}

// checkChanges checks a manifest and the blobs of its sections.
func (au *Auditor) checkChanges(ctx context.Context, number uint64, sizes map[string]int64) ([]Defect, error) {
	m, err := au.archive.Manifest(ctx, number)
	if damage, damaged := errors.AsType[*ObjectError](err); damaged {
		return []Defect{{ObjectError: damage, Manifest: number, Slots: slot.Count}}, nil
	} else if err != nil {
		return nil, err
	}
	var defects []Defect
	results := map[Blob]error{}
	for i := range m.Ranges {
		r := &m.Ranges[i]
		err, checked := results[r.Section.Blob]
		if !checked {
			err = au.checkBlob(ctx, r.Section.Blob, sizes)
			results[r.Section.Blob] = err
		}
		if damage, damaged := errors.AsType[*ObjectError](err); damaged {
			defects = append(defects, Defect{ObjectError: damage, Manifest: number, First: r.First, Slots: r.Slots})
		} else if err != nil {
			return nil, err
		}
	}
	return defects, nil
}
