package upstream

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
)

// firstRetry and lastRetry are the shortest and the longest pause before a source is tried again.
const (
	minRetryDelay = 50 * time.Millisecond
	maxRetryDelay = 2 * time.Second
)

var errStopped = errors.New("the import was stopped")

// fatal is an error that would come again, so the job does not try.
type fatalError struct{ error }

// job is one import.
type job struct {
	*Importer
	master  *session.Upstream
	ctx     context.Context
	cancel  context.CancelCauseFunc
	done    chan struct{}
	upload  *upload                 // nil: the source is a server
	attempt atomic.Pointer[attempt] // nil: there is none just now
	busy    sync.Mutex              // is held by a check or a switch

	failover failoverInfo

	mu     sync.Mutex
	status Status
}

func newJob(im *Importer, m *session.Upstream) *job {
	j := &job{Importer: im, master: m, done: make(chan struct{}), status: Status{Phase: Connecting, Source: Source{Address: m.Address()}}}
	j.status.Unchanged = m.State != session.UpstreamLoading
	j.ctx, j.cancel = context.WithCancelCause(im.ctx)
	if m.URL == "" {
		j.upload = &upload{ctx: j.ctx, chunks: make(chan []byte)}
	}
	return j
}

// stop returns when the job changes nothing any more.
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
	return j.status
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
	if j.ctx.Err() == nil {
		j.Log.Error("the import has failed", "source", j.master.Address(), "why", err)
	}
	j.updateStatus(func(s *Status) { s.Phase, s.Problem = Failed, err.Error() })
}

// followSource makes one attempt after the other.
func (j *job) followSource() error {
	u, err := ParseURL(j.master.URL)
	if err != nil {
		return err
	}
	j.publishLinkDown() // an earlier process may have had the link
	for pause := minRetryDelay; ; pause = min(2*pause, maxRetryDelay) {
		err = j.runAttempt(newDialer(j.Server, u))
		if j.ctx.Err() != nil {
			return context.Cause(j.ctx)
		}
		j.recordInterruption(err)
		if j.publishLinkDown(); errors.As(err, &fatalError{}) {
			return err
		}
		if err := sleep(j.ctx, pause); err != nil {
			return err
		}
	}
}

// disconnected tells all nodes that the link is not up any more. If that fails it is tried again after the next attempt.
func (j *job) publishLinkDown() {
	if m := j.Importer.master(); m != nil && m.State == session.UpstreamUp {
		_ = j.publish(j.ctx, session.UpstreamDown)
	}
}

// interrupted notes why the job connects again.
func (j *job) recordInterruption(err error) {
	j.updateStatus(func(s *Status) {
		if s.Problem != err.Error() {
			j.Log.Warn("the import is interrupted", "source", s.Source.Address, "why", err)
		}
		s.Phase, s.Problem, s.Verified = Connecting, err.Error(), 0
	})
}

// publish tells all nodes the state of the link. It fails unless the cluster still wants this job. The value is a new one each
// time, so when this node has it, it also has all that the catalog said before: a node that starts with old settings does no harm.
func (j *job) publish(ctx context.Context, state session.UpstreamState) error {
	if err := j.checkActive(ctx); err != nil {
		return err
	}
	if err := j.setClusterSetting(ctx, config.UpstreamState, j.master.ID+" "+string(state)+" "+nonce()); err != nil {
		return err
	}
	return j.checkActive(ctx)
}

// wanted waits until the node is in touch with the catalog, and returns an error if the cluster has ended the job.
func (j *job) checkActive(ctx context.Context) error {
	if err := waitUntil(ctx, func() bool { return !j.Server.Fenced() }); err != nil {
		return err
	}
	if m := j.Importer.master(); m == nil || m.ID != j.master.ID {
		return errStopped
	}
	return context.Cause(ctx)
}
