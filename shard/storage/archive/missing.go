package archive

import (
	"context"
	"io/fs"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"
)

// CheckPresence returns an *ObjectError if an object that the restore point m needs is missing. It reads the manifests
// since the oldest base backup, and only lists the other objects, so it does not notice if those are corrupt. progress
// is called by one goroutine at a time.
func (a *Archive) CheckPresence(ctx context.Context, m *Manifest, progress func(done, total int64)) error {
	if err := a.CheckBases(ctx, m); err != nil {
		return err
	}
	changes, first := listing{archive: a}, m.FirstNeeded()
	for from := first; from <= m.Number; from += maxRequests {
		progress(int64(from-first), int64(m.Number-first+1))
		blobs := make([][]Blob, min(maxRequests, m.Number-from+1))
		group, groupCtx := errgroup.WithContext(ctx)
		for i := range blobs {
			group.Go(func() error {
				earlier, err := a.Manifest(groupCtx, from+uint64(i))
				if err == nil {
					blobs[i] = m.changesNeededFrom(earlier)
				}
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
		if err := changes.require(ctx, slices.Concat(blobs...)); err != nil {
			return err
		}
	}
	return nil
}

// CheckBases is the part of CheckPresence that needs only two requests. It covers the base backups and the state.
func (a *Archive) CheckBases(ctx context.Context, m *Manifest) error {
	blobs := []Blob{m.State.Blob}
	for i := range m.Ranges {
		blobs = append(blobs, m.Ranges[i].Base.Blob)
	}
	return (&listing{archive: a}).require(ctx, blobs)
}

// changesNeededFrom returns the blobs of an earlier manifest's sections that the restore point m needs.
func (m *Manifest) changesNeededFrom(earlier *Manifest) (blobs []Blob) {
	for i := range m.Ranges {
		r := &m.Ranges[i]
		old := earlier.Covering(r.First, r.Slots)
		if old != nil && r.FirstChanges.Number != 0 && earlier.Number >= r.FirstChanges.Number &&
			old.End.Offset > r.Base.Position.Offset && !slices.Contains(blobs, old.Section.Blob) {
			blobs = append(blobs, old.Section.Blob)
		}
	}
	return blobs
}

// listing holds the names in the directory that was listed last.
type listing struct {
	archive *Archive
	dir     string
	names   []string // sorted
}

// require returns an *ObjectError for the first missing object of the blobs.
func (l *listing) require(ctx context.Context, blobs []Blob) error {
	for _, blob := range blobs {
		for i := range blob.parts() {
			dir, name := path.Split(blob.partName(i))
			if dir != l.dir {
				names, err := l.archive.list(ctx, dir)
				if err != nil {
					return err
				}
				l.dir, l.names = dir, slices.Sorted(slices.Values(names))
			}
			if _, found := slices.BinarySearch(l.names, name); !found {
				return &ObjectError{dir + name, fs.ErrNotExist}
			}
		}
	}
	return nil
}
