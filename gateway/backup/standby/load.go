package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	// loadBatchBytes is the approximate size of the keys that one transaction loads.
	loadBatchBytes = 1 << 20
	// capacityPollInterval is how often a load that is waiting for memory or replicas checks for them.
	capacityPollInterval = 100 * time.Millisecond
)

var errNoPoint = errors.New("the archive has no restore point yet")

// download is a point in a temporary file.
type download struct {
	*archive.Point
	cursor *archive.Cursor
	file   vfs.Handle
}

func (d *download) close() { _ = d.file.Close() } // The file has only been a copy.

func (j *job) dropDownload() {
	if j.downloaded != nil {
		j.downloaded.close()
		j.downloaded = nil
	}
}

// newestPoint returns the archive's newest manifest and its newest restore point.
func (j *job) newestPoint(ctx context.Context) (latest, point *archive.Manifest, err error) {
	if latest, err = j.archive.Latest(ctx); err != nil {
		return nil, nil, err
	}
	if latest == nil || latest.LastPoint.Number == 0 {
		return nil, nil, errNoPoint
	}
	point, err = j.archive.PointAt(ctx, latest, latest.LastPoint.Time)
	return latest, point, err
}

// loadNewest replaces the cluster's data with the newest point, whichever cluster that comes from.
func (j *job) loadNewest(ctx context.Context) error {
	_, point, err := j.newestPoint(ctx)
	if err != nil {
		return err
	}
	return j.downloadAndLoad(ctx, point)
}

// laterPoint returns the newest point, provided that it may replace the one that the standby serves.
func (j *job) laterPoint(ctx context.Context) (*archive.Manifest, error) {
	served, err := j.manifestOf(ctx, j.shards.served())
	if err != nil {
		return nil, err
	}
	latest, point, err := j.newestPoint(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkLineage(served, latest); err != nil {
		return nil, err
	}
	if point.Number <= served.Number {
		return nil, errors.New("the source has not written a later restore point yet")
	}
	return point, nil
}

// reload replaces the point that the standby serves with the newest one.
func (j *job) reload(ctx context.Context, reason reloadError) error {
	point, err := j.laterPoint(ctx)
	if errors.As(err, new(stopError)) {
		return err
	}
	if err == nil {
		j.node.Logger.Warn("standby must reload; clients will get LOADING after the download", "reason", reason)
		err = j.downloadAndLoad(ctx, point)
	}
	if err != nil {
		return fmt.Errorf("%v, and the standby cannot reload: %w", reason, err)
	}
	return nil
}

// repair loads a point into shards that have none in common. The standby is new, has lost data, or was being loaded.
func (j *job) repair(ctx context.Context) error {
	if !j.hasState(admission.UpstreamLoading) {
		j.node.Logger.Warn("standby has lost data; clients get LOADING until it has reloaded")
		if err := j.publish(ctx, admission.UpstreamLoading); err != nil {
			return err
		}
	}
	last := j.shards.newest(func(p *position) bool { return p.Standby == j.id })
	if last != nil {
		j.updateReport(func(r *report) { r.Point = last.Point.Time })
	}
	if j.downloaded != nil {
		return j.load(ctx)
	}
	latest, point, err := j.newestPoint(ctx)
	if err != nil {
		return err
	}
	// A standby that would have stopped before the newest point gets its own point back.
	if last != nil {
		switch own, err := j.manifestOf(ctx, last); {
		case errors.Is(err, errPointGone):
		case err != nil:
			return err
		case own.IsPoint() && checkLineage(own, latest) != nil:
			point = own
		}
	}
	return j.downloadAndLoad(ctx, point)
}

// downloadAndLoad replaces the cluster's data with a point. If the cluster serves a point or has keys of its own, it
// first verifies that every range can be rebuilt.
func (j *job) downloadAndLoad(ctx context.Context, m *archive.Manifest) (err error) {
	if j.downloaded, err = j.download(ctx, m); err != nil {
		return err
	}
	for i := 0; i < len(m.Ranges) && (j.shards.served() != nil || j.shards.hasOwnKeys()); i++ {
		j.reportProgress("verifying", int64(i), int64(len(m.Ranges)))
		ks, err := j.downloaded.Rebuild(ctx, i, shard.Makers())
		if err != nil {
			j.dropDownload()
			return classify(err)
		}
		ks.Close()
	}
	return j.load(ctx)
}

// download copies a point into a temporary file. The caller must close the result.
func (j *job) download(ctx context.Context, m *archive.Manifest) (_ *download, err error) {
	d := &download{}
	if d.file, err = j.node.TempFile(); err != nil {
		return nil, fmt.Errorf("cannot create a temporary file: %w", err)
	}
	d.Point, err = j.archive.WithRetries().Download(ctx, m, archive.DownloadOptions{
		File: d.file, MemoryLimit: j.memoryLimit(),
		Progress: func(stage archive.Stage, done, total int64) {
			if stage == archive.ReadingObjects {
				j.reportProgress("downloading", done, total)
			}
		},
	})
	if err == nil {
		d.cursor, err = d.Cursor(ctx)
	}
	if err == nil {
		_, err = topology.DecodeKeyPatterns(string(d.State.KeyPatterns))
	}
	if err == nil {
		_, err = j.compileFunctions(d.State)
	}
	if err != nil {
		d.close()
		return nil, classify(err)
	}
	return d, nil
}

// memoryLimit returns the memory in bytes that one of the source's shards may need on this node.
func (j *job) memoryLimit() int64 {
	return cmp.Or(j.node.Admission.Limits().MaxMemory, j.node.MemoryBytes/2)
}

// classify wraps an error in a damageError if the point itself has caused it.
func classify(err error) error {
	switch {
	case errors.Is(err, archive.ErrMemoryLimit):
		return damageError{fmt.Errorf("%w; one of the source's shards must fit within maxmemory", err)}
	case errors.Is(err, saga.ErrRolledBack):
		return damageError{errors.New("the cluster has refused the point's keys")}
	case errors.As(err, new(*archive.ObjectError)):
		return damageError{err}
	}
	return err
}

func (j *job) reportProgress(activity string, done, total int64) {
	j.updateReport(func(r *report) { r.Progress = fmt.Sprintf("%s, %d%% done", activity, 100*done/max(total, 1)) })
}

// load replaces the cluster's data with j.downloaded.
func (j *job) load(ctx context.Context) error {
	d, began := j.downloaded, time.Now()
	j.node.Logger.Info("standby is loading a restore point", "point", d.Manifest.Time)
	// This state is published even if it is unchanged, which shows that the job has not been superseded.
	if err := j.publish(ctx, admission.UpstreamLoading); err != nil {
		return err
	}
	if err := j.apply(ctx, j.positionAt(d.Manifest, partial), details{}, flushEverything()); err != nil {
		return err
	}
	j.cursor = nil
	j.updateReport(func(r *report) { r.Problem, r.Stopped = "", false })
	err := j.adoptKeyPatterns(ctx, d.State)
	if err == nil {
		err = j.adoptFunctions(ctx, d.State)
	}
	for i := 0; i < len(d.Manifest.Ranges) && err == nil; i++ {
		j.reportProgress("loading", int64(i), int64(len(d.Manifest.Ranges)))
		err = classify(j.loadRange(ctx, i))
	}
	if errors.As(err, &damageError{}) {
		j.dropDownload() // A later point may not need the damaged object.
	}
	if err == nil {
		err = j.apply(ctx, j.positionAt(d.Manifest, complete), details{d.cursor.Encode(), encodeState(d.State)}, nil)
	}
	if err != nil {
		return err
	}
	j.cursor = d.cursor
	j.dropDownload()
	j.reportSuccess()
	j.node.Logger.Info("standby has loaded a restore point", "point", d.Manifest.Time, "took", time.Since(began))
	return j.publish(ctx, admission.UpstreamUp)
}

// loadRange rebuilds a range and sends its keys to their shards. They keep their exact encoding, which an RDB file
// would not preserve, because later changes are patches of those bytes.
func (j *job) loadRange(ctx context.Context, index int) error {
	ks, err := j.downloaded.Rebuild(ctx, index, shard.Makers())
	if err != nil {
		return err
	}
	defer ks.Close()
	if j.downloaded.Manifest.Ranges[index].First != 0 { // Later points have patches only for the table of slot 0.
		ks.SetDefinitions(nil)
	}
	scan := keyspace.NewSnapshotScan(ks, nil)
	defer scan.Close()
	for hasMore := true; hasMore; {
		var ops []byte
		ops, hasMore = scan.Next(loadBatchBytes, true)
		if op := (keyspace.Op{}); len(ops) > 0 {
			if n := op.Parse(ops); op.Scope == keyspace.OnKeyPatterns { // The shards take theirs from the catalog.
				ops = ops[n:]
			}
		}
		if len(ops) == 0 {
			continue
		}
		if err := j.loadBatch(ctx, slices.Concat(change{changeLoad}, ops)); err != nil {
			return err
		}
	}
	return nil
}

// loadBatch makes a change as soon as the cluster can take it. Giving up would mean loading all keys again.
func (j *job) loadBatch(ctx context.Context, keys change) error {
	for {
		err := j.checkCapacity()
		if err == nil {
			if err = j.apply(ctx, nil, details{}, []change{keys}); !errors.Is(err, saga.ErrDown) {
				j.updateReport(func(r *report) { r.Problem = "" })
				return err
			}
		}
		j.reportProblem(err, false)
		if err := sleep(ctx, capacityPollInterval); err != nil {
			return err
		}
	}
}

// adoptKeyPatterns gives the cluster, which must have no keys, the source's key patterns.
func (j *job) adoptKeyPatterns(ctx context.Context, state *archive.State) error {
	wanted, _ := topology.DecodeKeyPatterns(string(state.KeyPatterns)) // download has validated them.
	current := j.node.Topology.Load().KeyPatterns()
	for _, p := range slices.Concat(current.Active(), wanted.Active()) { // Removals make room for additions.
		if add := wanted.Has(p.String()); add != current.Has(p.String()) {
			if err := j.node.ChangeKeyPattern(ctx, p.String(), add); err != nil {
				return fmt.Errorf("cannot adopt the source's key patterns, which differ in %s: %w", p, err)
			}
		}
	}
	return nil
}
