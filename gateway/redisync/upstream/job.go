package upstream

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// fatalError wraps an error that would recur on a retry, so it ends the job.
type fatalError struct{ error }

// job is one import on the node that runs it.
type job struct {
	*Importer
	record  *admission.Upstream // the import's record when the job started
	ctx     context.Context     // cancelled when the job is stopped or switched
	cancel  context.CancelCauseFunc
	done    chan struct{}           // closed when the job has exited
	upload  *upload                 // nil if the source is a server
	attempt atomic.Pointer[attempt] // nil between attempts, and if the source is an upload

	// These fields belong to the driver, which publishes the machine's report after each event.
	machine *phases.Machine
	steps   sync.WaitGroup
	report  atomic.Pointer[phases.Report]

	// These fields belong to the running step.
	replacement *replacement               // nil between attempts
	dialer      *dialer                    // nil before the first attempt
	identities  map[string]*masterIdentity // by ID in a Redis Cluster; see assignIdentities

	failover failoverInfo

	mu     sync.Mutex
	status Status // without the fields of report
}

func newJob(im *Importer, m *admission.Upstream) *job {
	j := &job{Importer: im, record: m, done: make(chan struct{}), status: Status{Source: Source{Address: m.Address()}}}
	j.ctx, j.cancel = context.WithCancelCause(im.ctx)
	if m.URL == "" {
		j.upload = &upload{ctx: j.ctx, chunks: make(chan []byte)}
	}
	j.machine = phases.New(phases.Options{
		FromFiles: j.upload != nil, MayScan: m.MayScan, HasCopy: m.Synced && !m.IsLoading(),
	})
	return j
}

func (j *job) hasExited() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// send passes an event to the driver, unless the job has exited. It does not block.
func (j *job) send(deliver func(phases.View) phases.Step) {
	if !j.hasExited() {
		j.System.Root.Send(j.pid.Load(), event{j, deliver})
	}
}

// interrupting returns an event that interrupts the running step and then calls deliver.
func (j *job) interrupting(deliver func(phases.View) phases.Step) func(phases.View) phases.Step {
	return func(v phases.View) phases.Step {
		j.cancel(phases.ErrStopped)
		return deliver(v)
	}
}

// stop stops the job, and returns once it can make no more changes.
func (j *job) stop() {
	j.send(j.interrupting(j.machine.Stop))
	<-j.done
}

var errTroupeSource = errors.New("the source is a Troupe cluster, whose offsets do not show replication lag; stop " +
	"its writers, wait until WAIT on the source counts this replica, and then run `troupe import stop`")

// reserve begins a check or a switch, and returns the current attempt. On success, the caller must call release.
func (j *job) reserve(task phases.Task) (*attempt, error) {
	var a *attempt
	result := make(chan error, 1)
	j.send(func(phases.View) phases.Step {
		a = j.attempt.Load()
		result <- j.machine.Reserve(task)
		return phases.NoStep
	})
	select {
	case <-j.done:
		return nil, phases.NotFollowing(j.report.Load().Phase)
	case err := <-result:
		if err == nil && a.isTroupe {
			j.release()
			return nil, errTroupeSource
		}
		return a, err
	}
}

func (j *job) release() { j.send(j.machine.Release) }

// closeAttempt stops the current attempt, if there is one, and frees what it holds.
func (j *job) closeAttempt() {
	if j.replacement != nil {
		j.replacement.close()
		j.replacement = nil
	}
	j.updateStatus(func(s *Status) { s.Verified, s.Scanned = 0, 0 })
}

func (j *job) updateStatus(change func(*Status)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.status)
}

func (j *job) currentStatus() Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	st, r := j.status, j.report.Load()
	st.Phase, st.Problem, st.Unchanged, st.Source.WithoutPSYNC = r.Phase, r.Problem, r.Unchanged, r.WithoutPSYNC
	st.Skipped = strings.TrimSpace(st.Skipped + " " + st.unowned.String())
	return st
}

// publish announces the link's state to all nodes through the catalog. It fails if the cluster has stopped or replaced
// the job, even if this node has not applied that yet.
func (j *job) publish(ctx context.Context, state admission.UpstreamState) error {
	err := j.changeRecord(ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
		return r.WithState(state), nil
	})
	if err != nil {
		return err
	}
	return j.awaitActive(ctx)
}

// retractLink reports the link of an exited job as down. The node that has stopped the job normally removes its record
// first, but that node can fail. retractLink returns once the record no longer says up, or when this node stops.
func (j *job) retractLink() {
	ctx := j.Importer.ctx
	for sleep(ctx, phases.MaxRetryDelay) == nil && j.view().Up {
		// After an error, the loop tries again.
		_ = j.changeRecord(ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
			return r.WithState(admission.UpstreamDown), nil
		})
	}
}

// end makes the cluster writable. Unless the job has loaded all data, it fails if the catalog's state is loading.
func (j *job) end(loaded bool) error {
	// The job's own context is cancelled when the record changes.
	return j.changeRecord(j.Importer.ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
		if !loaded && r.Upstream.IsLoading() {
			return r, phases.ErrIncomplete
		}
		return r.With(nil), nil
	})
}

// changeRecord changes the catalog's record of the job's import. It fails if that import has ended.
func (j *job) changeRecord(ctx context.Context, change func(upstreamstate.Record) (upstreamstate.Record, error)) error {
	if err := j.awaitActive(ctx); err != nil {
		return err
	}
	return j.State.Update(ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
		if !r.Has(j.record.ID) {
			return r, phases.ErrStopped
		}
		return change(r)
	})
}

// awaitActive waits until the node is not fenced, and returns an error if the cluster has stopped or replaced the job.
func (j *job) awaitActive(ctx context.Context) error {
	if err := waitUntil(ctx, func() bool { return !j.Server.Lease.Fenced() }); err != nil {
		return err
	}
	if !j.State.Load().Has(j.record.ID) {
		return phases.ErrStopped
	}
	return context.Cause(ctx)
}
