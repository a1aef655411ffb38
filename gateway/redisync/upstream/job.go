package upstream

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
)

// minRetryDelay and maxRetryDelay bound the backoff before reconnecting to a source.
const (
	minRetryDelay = 50 * time.Millisecond
	maxRetryDelay = 2 * time.Second
)

var errStopped = errors.New("the import was stopped")

// fatalError wraps an error that would recur on a retry, so it ends the job.
type fatalError struct{ error }

// job is one import.
type job struct {
	*Importer
	master  *admission.Upstream
	ctx     context.Context
	cancel  context.CancelCauseFunc
	done    chan struct{}
	upload  *upload                 // nil if the source is a server
	attempt atomic.Pointer[attempt] // nil between attempts
	busy    sync.Mutex              // held by a check or a switch

	failover failoverInfo

	// These fields are used only by the job's goroutine.
	withoutPSYNC bool                       // the source has refused PSYNC
	identities   map[string]*masterIdentity // by ID in a Redis Cluster; see assignIdentities

	mu     sync.Mutex
	status Status
}

func newJob(im *Importer, m *admission.Upstream) *job {
	j := &job{Importer: im, master: m, done: make(chan struct{}),
		status: Status{Phase: Connecting, Source: Source{Address: m.Address()}}}
	j.status.Unchanged = m.State != admission.UpstreamLoading
	j.ctx, j.cancel = context.WithCancelCause(im.ctx)
	if m.URL == "" {
		j.upload = &upload{ctx: j.ctx, chunks: make(chan []byte)}
	}
	return j
}

// stop cancels the job and returns once it can make no more changes.
func (j *job) stop() {
	j.cancel(errStopped)
	<-j.done
}

func (j *job) updateStatus(change func(*Status)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.status)
}

func (j *job) currentStatus() Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	st := j.status
	st.Skipped = strings.TrimSpace(st.Skipped + " " + st.unowned.String())
	return st
}

func (j *job) run() {
	defer close(j.done)
	run := j.followSource
	if j.upload != nil {
		run = j.readFiles
	}
	err := run()
	if err == nil {
		j.updateStatus(func(s *Status) { s.Phase = Done })
		return
	}
	switch {
	case j.upload != nil && j.currentStatus().Unchanged:
		// The client has the error, and the cluster needs no attention. The context says nothing here, because the job
		// has ended its own import, which cancels the context a little later.
		j.Log.Warn("files were not imported", "error", err)
	case j.ctx.Err() == nil:
		j.Log.Error("import failed", "source", j.master.Address(), "error", err)
	}
	j.updateStatus(func(s *Status) { s.Phase, s.Problem = Failed, err.Error() })
}

// followSource runs attempts until the job is stopped or an attempt fails with a fatalError.
func (j *job) followSource() error {
	u, err := ParseURL(j.master.URL)
	if err != nil {
		return err
	}
	loadedEarlier := j.master.Synced && !j.master.IsLoading()
	j.publishLinkDown() // the link may still be marked as up from before this node restarted
	d := newDialer(j.Network, j.Server, j.Settings, u)
	for pause := minRetryDelay; ; pause = min(2*pause, maxRetryDelay) {
		err = j.runAttempt(d)
		if j.ctx.Err() != nil {
			return context.Cause(j.ctx)
		}
		fatal, isFatal := errors.AsType[fatalError](err)
		switch needsScan := isFatal && errors.Is(fatal.error, errNeedsPSYNC) && j.mayScan(); {
		case needsScan && loadedEarlier:
			err = errHistoryLost
			j.updateStatus(func(s *Status) { s.Source.WithoutPSYNC = true })
		case needsScan:
			j.Log.Info("the source refuses PSYNC; importing with SCAN and DUMP", "source", j.master.Address())
			j.withoutPSYNC, isFatal = true, false
			j.updateStatus(func(s *Status) { s.Phase = Connecting })
		default:
			j.recordInterruption(err)
		}
		j.publishLinkDown()
		if isFatal {
			return err
		}
		if err := sleep(j.ctx, pause); err != nil {
			return err
		}
	}
}

// mayScan reports whether the job may continue without PSYNC. A Troupe source is excluded, because it supports no
// check.
func (j *job) mayScan() bool { return j.master.MayScan && j.currentStatus().Source.Product != "Troupe" }

// publishLinkDown notifies all nodes that the link is down. If that fails, it is retried after the next attempt.
func (j *job) publishLinkDown() {
	if m := j.current(); m != nil && m.State == admission.UpstreamUp {
		_ = j.publish(j.ctx, admission.UpstreamDown)
	}
}

// recordInterruption records why the job is reconnecting.
func (j *job) recordInterruption(err error) {
	j.updateStatus(func(s *Status) {
		if s.Problem != err.Error() {
			j.Log.Warn("import interrupted", "source", s.Source.Address, "error", err)
		}
		s.Phase, s.Problem, s.Verified, s.Scanned = Connecting, err.Error(), 0, 0
	})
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

// end makes the cluster writable. Unless the job has loaded all data, it fails if the catalog's state is loading.
func (j *job) end(loaded bool) error {
	// The job's own context is cancelled when the record changes.
	return j.changeRecord(j.Importer.ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
		if !loaded && r.Upstream.IsLoading() {
			return r, errIncomplete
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
		if !r.Has(j.master.ID) {
			return r, errStopped
		}
		return change(r)
	})
}

// awaitActive waits until the node is not fenced, and returns an error if the cluster has stopped or replaced the job.
func (j *job) awaitActive(ctx context.Context) error {
	if err := waitUntil(ctx, func() bool { return !j.Server.Lease.Fenced() }); err != nil {
		return err
	}
	if !j.State.Load().Has(j.master.ID) {
		return errStopped
	}
	return context.Cause(ctx)
}
