package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/storage/archive"
)

const (
	// pollInterval is how often a job that has caught up asks for the next manifest.
	pollInterval = 500 * time.Millisecond
	// holeScanInterval is how often it also lists the manifests, in case the next one has been deleted.
	holeScanInterval = 15 * time.Second
	// The changes that are applied as one transaction are limited to maxPointBytes, because all reads wait for it. The
	// limit is at most one part in pointMemoryDivisor of the node's memory, because keys can be far larger than the
	// operations that create them, but it is at least minPointBytes.
	minPointBytes, maxPointBytes = 4 << 20, 64 << 20
	pointMemoryDivisor           = 16
)

const errPointGone stopError = "the archive no longer has the point that the standby serves"

// follow applies one point after another, until that fails.
func (j *job) follow(ctx context.Context) error {
	for {
		next, err := j.readNext(ctx)
		if err == nil && next != nil {
			err = j.applyNext(ctx, next)
		}
		if err != nil {
			return err
		}
		j.reportSuccess()
		if !j.hasState(admission.UpstreamUp) {
			if err := j.publish(ctx, admission.UpstreamUp); err != nil {
				return err
			}
		}
		if next == nil {
			if err := sleep(ctx, pollInterval); err != nil {
				return err
			}
		}
	}
}

// increment holds what differs between the point that the shards have and the next one.
type increment struct {
	cursor  *archive.Cursor // at the next point
	changes []change
	state   *archive.State // nil if it is the same
}

// readNext reads the next point. It returns nil if the archive has none yet.
func (j *job) readNext(ctx context.Context) (*increment, error) {
	if err := j.resume(ctx); err != nil {
		return nil, err
	}
	m, err := j.nextManifest(ctx)
	if m == nil {
		return nil, reloadIfDamaged(err)
	}
	if err := checkLineage(j.cursor.Manifest, m); err != nil {
		return nil, err
	}
	limit := min(max(j.memoryLimit()/pointMemoryDivisor, minPointBytes), maxPointBytes)
	cursor, ops, err := j.archive.Advance(ctx, j.cursor, m, limit)
	if errors.Is(err, archive.ErrMemoryLimit) {
		return nil, reloadError(fmt.Sprintf("a restore point has more than %d MiB of changes", limit>>20))
	}
	if err != nil {
		return nil, reloadIfDamaged(err)
	}
	next, slots := &increment{cursor: cursor}, j.node.Topology.Load().Slots
	if !cursor.HasKeyPatterns(slots.KeyPatterns()) {
		return nil, errKeyPatterns
	}
	if next.changes, err = merge(m.Ranges, ops, slots); err != nil {
		return nil, err
	}
	if m.State.Digest != j.cursor.Manifest.State.Digest {
		next.state, err = j.archive.State(ctx, m)
	}
	return next, reloadIfDamaged(err)
}

// reloadIfDamaged converts an error of the archive that reading the same objects again cannot cure. err may be nil.
func reloadIfDamaged(err error) error {
	if errors.Is(err, archive.ErrMemoryLimit) || errors.Is(err, archive.ErrGap) ||
		errors.As(err, new(*archive.ObjectError)) {
		return reloadError(err.Error())
	}
	return err
}

// applyNext gives the cluster the next point. The functions come first, so that a job that fails in between repeats
// both.
func (j *job) applyNext(ctx context.Context, next *increment) error {
	if len(next.changes) > 0 {
		if err := j.checkCapacity(); err != nil {
			return err
		}
	}
	d := details{next.cursor.Encode(), j.shards.State}
	if next.state != nil {
		d.State = encodeState(next.state)
		if err := j.adoptFunctions(ctx, next.state); err != nil {
			return err
		}
	}
	err := j.apply(ctx, j.positionAt(next.cursor.Manifest, complete), d, next.changes)
	if errors.Is(err, saga.ErrRolledBack) {
		return reloadError("the changes of a restore point cannot be applied to the standby's keys")
	}
	if err == nil {
		j.cursor = next.cursor
	}
	return err
}

// resume sets j.cursor, if necessary. The shards must have a complete point.
func (j *job) resume(ctx context.Context) error {
	if j.cursor != nil {
		return nil
	}
	m, err := j.manifestOf(ctx, j.shards.served())
	if err != nil {
		return err
	}
	if j.cursor, err = archive.DecodeCursor(m, j.shards.Cursor); err == nil {
		return nil
	}
	d, err := j.download(ctx, m) // The cursor was too long to be stored.
	if err != nil {
		return reloadIfDamaged(err)
	}
	d.close()
	j.cursor = d.cursor
	return nil
}

// manifestOf returns the manifest of a position, or errPointGone.
func (j *job) manifestOf(ctx context.Context, p *position) (*archive.Manifest, error) {
	m, err := j.archive.Manifest(ctx, p.Point.Number)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !m.Time.Equal(p.Point.Time) {
		return nil, errPointGone
	}
	return m, err
}

// nextManifest returns the manifest after the cursor, or nil if it has not been written yet.
func (j *job) nextManifest(ctx context.Context) (*archive.Manifest, error) {
	number := j.cursor.Manifest.Number + 1
	m, err := j.archive.Manifest(ctx, number)
	if !errors.Is(err, fs.ErrNotExist) {
		j.lastHoleScan = time.Now()
		return m, err
	}
	if time.Since(j.lastHoleScan) < holeScanInterval {
		return nil, nil
	}
	latest, err := j.archive.LatestNumber(ctx)
	switch {
	case err != nil:
		return nil, err
	case latest >= number: // If it is still missing, it has been deleted.
		return j.archive.Manifest(ctx, number)
	case latest < number-1:
		return nil, errPointGone
	}
	j.lastHoleScan = time.Now()
	return nil, nil
}

// checkLineage returns a stopError unless the source at the later manifest is the same cluster as at the earlier one,
// and has lost no data in between.
func checkLineage(earlier, later *archive.Manifest) error {
	if later.Owner.Origin != earlier.Owner.Origin || later.OwnedSince != earlier.OwnedSince {
		return stopError("another cluster has taken the archive over")
	}
	// Loss IDs may restart after a recovery, so any loss of a recovered cluster counts as new.
	lost := later.LastLoss > earlier.LastLoss || later.LastLoss > 0 && later.Owner != earlier.Owner
	for i := range later.Ranges {
		r := &later.Ranges[i]
		before := earlier.Covering(r.First, r.Slots)
		lost = lost || before == nil || r.LostBefore > before.LostBefore
	}
	if lost {
		return stopError("the source has lost data")
	}
	return nil
}
