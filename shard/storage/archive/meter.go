package archive

import "context"

// Meter measures an archive. It remembers the sizes of the directories that are neither written nor pruned, so a
// repeated measurement needs about ten requests. It is not safe for concurrent use.
type Meter struct {
	archive *Archive
	settled map[string]int64 // by directory
}

// NewMeter returns a Meter for a.
func (a *Archive) NewMeter() *Meter { return &Meter{a, map[string]int64{}} }

// Size returns the total size of the archive's objects in bytes.
func (m *Meter) Size(ctx context.Context) (int64, error) {
	total, err := m.sum(ctx, baseDir, stateDir)
	if err != nil {
		return 0, err
	}
	settled := map[string]int64{}
	for _, parent := range []string{manifestDir, string(ChangesBlob)} {
		indexes, err := m.archive.listNumbers(ctx, parent+"/", "/")
		if err != nil {
			return 0, err
		}
		pruning := true // until a directory has objects, because some stores keep empty directories
		for i, index := range indexes {
			dir := directoryOf(parent, index)
			size, known := m.settled[dir]
			if !known || pruning && size > 0 {
				if size, err = m.sum(ctx, dir); err != nil {
					return 0, err
				}
			}
			if i < len(indexes)-1 {
				settled[dir], m.settled[dir] = size, size // The next call continues here if this call fails.
			}
			total, pruning = total+size, pruning && size == 0
		}
	}
	m.settled = settled
	return total, nil
}

func (m *Meter) sum(ctx context.Context, dirs ...string) (total int64, _ error) {
	sizes, err := m.archive.sizes(ctx, dirs...)
	for _, size := range sizes { // iteration order does not matter
		total += size
	}
	return total, err
}

// Available returns the free space of the archive's store; see objectstore.Store.
func (a *Archive) Available(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	return a.store.Available(ctx)
}
