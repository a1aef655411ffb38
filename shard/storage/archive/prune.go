package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

// Prune deletes the objects that neither a restore point nor any later manifest needs, and returns their number. It
// leaves objects with unknown names alone. It may run while the archive is being written, and can be repeated after a
// failure.
func (a *Archive) Prune(ctx context.Context, oldest *Manifest) (deleted int, _ error) {
	if !oldest.IsPoint() {
		return 0, ErrNoPoint
	}
	first := oldest.Number
	for i := range oldest.Ranges {
		first = min(first, oldest.keptFrom(&oldest.Ranges[i]))
	}
	obsolete := map[string]func(Blob) bool{
		baseDir:  oldest.supersedesBase,
		stateDir: func(b Blob) bool { return b.Manifest <= oldest.Number && !oldest.State.Blob.is(b) },
	}
	dirs := []string{baseDir, stateDir}
	for _, parent := range []string{string(ChangesBlob), manifestDir} {
		indexes, err := a.listNumbers(ctx, parent+"/", "/")
		if err != nil {
			return 0, err
		}
		for _, index := range indexes {
			if index*manifestsPerDirectory < first {
				dirs = append(dirs, directoryOf(parent, index))
			}
		}
	}
	for _, dir := range dirs {
		isObsolete := obsolete[dir]
		if isObsolete == nil {
			isObsolete = func(b Blob) bool { return b.Manifest < first }
		}
		n, err := a.pruneDirectory(ctx, dir, isObsolete)
		deleted += n
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// keptFrom returns the first manifest whose changes m or a later manifest may need for a range. A later manifest can
// adopt only a base backup that began after that.
func (m *Manifest) keptFrom(r *Range) uint64 {
	return min(cmp.Or(r.FirstChanges.Number, m.Number), cmp.Or(r.RenewFrom, m.Number))
}

// supersedesBase reports whether a base backup is of no use to the restore point m and to all later manifests.
func (m *Manifest) supersedesBase(b Blob) bool {
	r := m.Covering(b.Slot, 1)
	return r != nil && b.Manifest < m.keptFrom(r) &&
		!slices.ContainsFunc(m.Ranges, func(r Range) bool { return r.Base.Blob.is(b) })
}

// is reports whether two blobs have the same objects.
func (b Blob) is(other Blob) bool { return b.partName(0) == other.partName(0) }

// parseName returns the blob to which an object belongs, without its size. For a manifest, it sets only Blob.Manifest.
func parseName(name string) (b Blob, ok bool) {
	kind, _, _ := strings.Cut(name, "/")
	last, part := name[strings.LastIndex(name, "/")+1:], int64(0)
	b.Kind = BlobKind(kind)
	// A name that cannot be scanned fails the comparison below.
	switch b.Kind {
	case BaseBlob:
		_, _ = fmt.Sscanf(last, "%d-%d-%x.%d", &b.Manifest, &b.Slot, &b.ID, &part)
	case ChangesBlob, StateBlob:
		_, _ = fmt.Sscanf(last, "%d-%x.%d", &b.Manifest, &b.ID, &part)
	default:
		_, _ = fmt.Sscanf(last, "%d", &b.Manifest)
		return b, name == ManifestName(b.Manifest)
	}
	return b, name == b.partName(part)
}

func (a *Archive) pruneDirectory(ctx context.Context, dir string, obsolete func(Blob) bool) (deleted int, _ error) {
	names, err := a.list(ctx, dir)
	if err != nil {
		return 0, err
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests / 4) // Rounds must not have to wait for the store's other requests.
	for _, name := range names {
		if b, ok := parseName(dir + name); ok && obsolete(b) && groupCtx.Err() == nil {
			deleted++
			group.Go(func() error { return a.delete(groupCtx, dir+name) })
		}
	}
	return deleted, cmp.Or(group.Wait(), context.Cause(ctx))
}

func (a *Archive) delete(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	if err := a.store.Delete(ctx, name); err != nil {
		return fmt.Errorf("delete %s: %w", name, err)
	}
	return nil
}
