package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/storage/archive"
)

const (
	// minRetryDelay and maxRetryDelay bound the backoff after a failure. If the archive is damaged, the job waits for
	// damageRetryDelay, because another download is expensive and unlikely to succeed.
	minRetryDelay    = 50 * time.Millisecond
	maxRetryDelay    = 2 * time.Second
	damageRetryDelay = 30 * time.Second
	// linkDownAfter is how long a job fails before the link counts as down, as in ROLE and replica-serve-stale-data.
	linkDownAfter = 10 * time.Second
	// catalogTimeout is how long the catalog has to commit a change. It is longer than a leader election.
	catalogTimeout = 15 * time.Second
	// maxCursorBytes limits the cursor that the shards store. A new leader rebuilds a longer one from the archive.
	maxCursorBytes = 512 << 10
)

// reloadError says why the next point cannot be applied as changes, so that a whole point must be loaded.
type reloadError string

func (e reloadError) Error() string { return string(e) }

// stopError says why the standby may have data that the archive's later points lack.
type stopError string

func (e stopError) Error() string { return string(e) }

// damageError wraps the reason why a point cannot be loaded even though the store is responding.
type damageError struct{ error }

func (e damageError) Unwrap() error { return e.error }

var (
	errNotStandby = errors.New("the cluster is not a standby; see `troupe standby --help`")
	errHasKeys    = errors.New("the cluster has keys of its own, which a standby would replace")
	errNoMemory   = errors.New("a node has reached maxmemory; raise it or add nodes")
)

// job loads restore points into the cluster and follows the archive, on behalf of the standby that id identifies. It is
// not safe for concurrent use.
type job struct {
	*Service
	id string // see position

	// open sets the following fields.
	record  upstreamstate.Record // read before shards; only publish updates it afterwards
	archive *archive.Archive
	shards  *view

	cursor       *archive.Cursor // at the point that the shards have, or nil if the job has not read that yet
	downloaded   *download       // kept until it has been loaded, because the store may fail in the meantime
	lastSuccess  time.Time       // when the job began, or last found that it can follow the archive
	lastHoleScan time.Time       // see nextManifest
}

// run makes the standby follow the archive until ctx is done.
func (j *job) run(ctx context.Context) {
	defer j.dropDownload()
	j.lastSuccess = time.Now()
	for {
		err := j.attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			continue
		}
		failing := time.Since(j.lastSuccess)
		delay := min(max(failing, minRetryDelay), maxRetryDelay)
		if errors.As(err, &damageError{}) {
			delay = damageRetryDelay
		}
		stopped := errors.As(err, new(stopError))
		if !errors.Is(err, errConflict) && !errors.Is(err, errNotStandby) {
			j.reportProblem(err, stopped)
		}
		if (stopped || failing > linkDownAfter) && j.hasState(admission.UpstreamUp) {
			_ = j.publish(ctx, admission.UpstreamDown) // The next failure repeats this.
		}
		if sleep(ctx, delay) != nil {
			return
		}
	}
}

// attempt continues from the shards' positions. It returns nil once it has loaded a point, and otherwise follows the
// archive until that fails.
func (j *job) attempt(ctx context.Context) error {
	if err := j.open(ctx); err != nil {
		return err
	}
	served := j.shards.served()
	switch {
	case j.shards.promotion(j.id) != nil: // The node that was promoting the cluster may have failed.
		return errors.Join(j.end(ctx), errNotStandby)
	case j.shards.hasOwnKeys() && !j.record.Upstream.Replace:
		return errHasKeys
	case served == nil:
		return j.repair(ctx)
	}
	j.dropDownload()
	if j.hasState(admission.UpstreamLoading) {
		// Renewing the position keeps a former leader, which may have published that state, from beginning its load.
		renewed := *served
		renewed.Nonce = nonce()
		if err := j.apply(ctx, &renewed, j.shards.details, nil); err != nil {
			return err
		}
		if err := j.publish(ctx, admission.UpstreamUp); err != nil {
			return err
		}
	}
	if served.Standby != j.id { // The standby has been started again.
		return j.loadNewest(ctx)
	}
	j.updateReport(func(r *report) { r.Point = served.Point.Time })
	err := j.follow(ctx)
	if reason, ok := errors.AsType[reloadError](err); ok {
		return j.reload(ctx, reason)
	}
	return err
}

// open reads the catalog's record and then the shards' positions.
func (j *job) open(ctx context.Context) error {
	j.record = j.node.State.Load()
	if !j.record.Has(j.id) {
		return errNotStandby
	}
	var err error
	if j.shards, err = j.viewShards(ctx); err != nil {
		return err
	}
	if p := j.shards.served(); p == nil || j.cursor != nil && j.cursor.Manifest.Number != p.Point.Number {
		j.cursor = nil
	}
	if j.archive == nil {
		store, err := j.node.OpenStore(j.record.Upstream.Archive)
		if err != nil {
			return err
		}
		j.archive = archive.New(store)
	}
	return nil
}

// viewShards returns the view of all shards.
func (s *Service) viewShards(ctx context.Context) (*view, error) {
	result, err := s.node.CallProgram(ctx, readSpec.Name)
	if err != nil {
		return nil, err
	}
	v := &view{}
	return v, json.Unmarshal(result.Bulk, v)
}

// positionAt returns a new position.
func (j *job) positionAt(m *archive.Manifest, c content) *position {
	return &position{Standby: j.id, Content: c, Point: m.Stamp, Source: m.OwnerID(), Nonce: nonce()}
}

// apply runs ~standbyapply on the shards as the job last saw them, and waits for the disk and the replicas as a client
// would. next may be nil.
func (j *job) apply(ctx context.Context, next *position, d details, changes []change) error {
	if len(d.Cursor) > maxCursorBytes {
		d.Cursor = nil
	}
	encoded := slices.Concat(d.Cursor, []byte("\n"), d.State)
	args, after := [][]byte{[]byte(j.shards.summary()), nil, encoded}, j.shards
	if next != nil {
		args[1], after = []byte(next.encode()), &view{Positions: []string{next.encode()}, details: d}
	}
	for _, c := range changes {
		args = append(args, c)
	}
	if _, err := j.node.CallProgram(ctx, applySpec.Name, args...); err != nil {
		return err
	}
	j.shards = after
	if log := j.node.Log; log != nil {
		return log.AwaitCommit(ctx, log.Last())
	}
	return nil
}

// checkCapacity returns an error if the cluster must not be given more data now.
func (j *job) checkCapacity() error {
	for shard := range j.node.Topology.Load().Shards() {
		if !j.node.Admission.HasHeadroom(shard) {
			return errNoMemory
		}
	}
	if reason := j.node.Admission.CheckImported(command.Write); reason != "" {
		return reason
	}
	return nil
}

// hasState reports whether the state that the job last saw is the given one.
func (j *job) hasState(state admission.UpstreamState) bool {
	return j.record.Has(j.id) && j.record.Upstream.State == state
}

// publish gives all nodes the standby's state. It fails if another job has published one since this job read the
// shards' positions, because the state could otherwise let clients read an incomplete point.
func (j *job) publish(ctx context.Context, state admission.UpstreamState) error {
	record, err := j.node.State.Swap(ctx, j.record.WithState(state))
	switch {
	case errors.Is(err, upstreamstate.ErrConflict):
		return errConflict
	case err == nil:
		j.record = record
	}
	return err
}

// end makes the cluster writable, unless another standby or an import has replaced the job's. The same change makes the
// catalog remember a promotion until it is in the archive.
func (j *job) end(ctx context.Context) error {
	return j.node.State.Update(ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
		if r.Upstream != nil && !r.Has(j.id) {
			return r, errConflict
		}
		if p := j.shards.promotion(j.id); r.Has(j.id) && p != nil && p.Source != "" {
			r.Promotion = upstreamstate.Promotion{URL: r.Upstream.Archive, Replaces: p.Source}
		}
		return r.With(nil), nil
	})
}

// updateReport changes what this node reports about the standby.
func (j *job) updateReport(change func(*report)) {
	before := j.report.Load()
	r := *before
	if r.Standby != j.id {
		r = report{Standby: j.id}
	}
	change(&r)
	if r != *before {
		j.report.Store(&r)
	}
}

// maxProblemBytes limits the text of a problem, which may quote the archive.
const maxProblemBytes = 1 << 10

func (j *job) reportProblem(err error, stopped bool) {
	problem := fmt.Sprintf("%.*s", maxProblemBytes, err)
	j.updateReport(func(r *report) {
		switch {
		case stopped && !r.Stopped:
			j.node.Logger.Error("standby stopped, because it may have the better copy; promote it or start it again",
				"reason", problem, "point", r.Point)
		case r.Problem == "":
			j.node.Logger.Warn("standby cannot follow the archive; retrying", "error", problem)
		}
		r.Problem, r.Stopped, r.Progress = problem, stopped, ""
	})
}

// reportSuccess records that the shards have the cursor's point, and that nothing keeps the job from continuing.
func (j *job) reportSuccess() {
	j.lastSuccess = time.Now()
	j.updateReport(func(r *report) {
		if r.Problem != "" {
			j.node.Logger.Info("standby is following the archive again")
		}
		m := j.cursor.Manifest
		*r = report{Standby: j.id, Point: m.Time, Interval: m.Interval}
	})
}

func nonce() string { return strconv.FormatUint(rand.Uint64(), 36) }
