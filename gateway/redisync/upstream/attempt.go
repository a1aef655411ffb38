package upstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/session"
)

// watchEvery is how often the masters are asked how far they are.
const lagPollInterval = 250 * time.Millisecond

// attempt is one copy of all keys, and the streams that follow it. If one master of several must send all of its keys again,
// all do.
type attempt struct {
	job    *job
	dialer *dialer
	*sourceInfo
	ctx        context.Context
	cancel     context.CancelCauseFunc
	links      []*masterLink
	lossMarker int64 // when it began, see lastLoss

	mu     sync.Mutex // is held while a state is published
	loaded bool       // all links have been up
}

// runAttempt returns why the attempt has ended.
func (j *job) runAttempt(o *dialer) error {
	v, err := o.inspect(j.ctx, j.currentStatus().Source.Masters)
	if err != nil {
		return err
	}
	j.updateStatus(func(s *Status) { s.Source = v.Source })
	j.failover.addReplicas(v.replicas)
	a := &attempt{job: j, dialer: o, sourceInfo: v, lossMarker: lossMarker(j.Server)}
	a.ctx, a.cancel = context.WithCancelCause(j.ctx)
	for _, addr := range v.Masters {
		l := &masterLink{attempt: a, addr: addr}
		l.limit.Store(noLimit)
		a.links = append(a.links, l)
	}
	j.attempt.Store(a)
	defer j.attempt.Store(nil)
	var all sync.WaitGroup
	for _, l := range a.links {
		all.Go(func() { a.cancel(a.monitorLag(l)) })
	}
	a.eachLink((*masterLink).receive)
	if a.ctx.Err() == nil && a.layout != "" {
		a.eachLink((*masterLink).checkLayout)
	}
	if a.ctx.Err() == nil {
		a.install()
	}
	if a.ctx.Err() == nil {
		a.eachLink((*masterLink).run)
	}
	all.Wait()
	for _, l := range a.links {
		l.close()
	}
	return context.Cause(a.ctx)
}

// eachLink runs f for all links at the same time, and waits for them. The first error ends the attempt.
func (a *attempt) eachLink(f func(*masterLink) error) {
	var all sync.WaitGroup
	for _, l := range a.links {
		all.Go(func() {
			if err := f(l); err != nil {
				a.cancel(err)
			}
		})
	}
	all.Wait()
}

// install replaces the cluster's data by the snapshots of all masters, which have been received and verified.
func (a *attempt) install() {
	var parts []*stagedData
	for _, l := range a.links {
		parts = append(parts, l.staged)
	}
	err := a.job.replaceData(a.ctx, parts, func() error {
		a.eachLink((*masterLink).load)
		return context.Cause(a.ctx)
	})
	if err != nil {
		a.cancel(err)
	}
}

// turn notes that a link is up or, with an error, down.
func (a *attempt) setLinkState(l *masterLink, down error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	l.up = down == nil
	switch {
	case !slices.ContainsFunc(a.links, func(l *masterLink) bool { return !l.up }):
		if err := a.job.publish(a.ctx, session.UpstreamUp); err != nil {
			return err
		}
		a.loaded = true
		a.job.updateStatus(func(s *Status) { s.Phase, s.Problem = Following, "" })
	case down != nil && a.loaded:
		a.job.recordInterruption(down)
		return a.job.publish(a.ctx, session.UpstreamDown)
	}
	return nil
}

// watch finds out how far a link is behind, until the attempt ends, the layout of the source changes or keys are lost here.
func (a *attempt) monitorLag(l *masterLink) error {
	var s *sourceConn
	for sleep(a.ctx, lagPollInterval) == nil {
		if err := a.checkNoLoss(); err != nil {
			return err
		}
		if s == nil {
			if s, _ = a.dialer.dial(a.ctx, l.addr); s == nil {
				continue // the link tells of that
			}
		}
		var at position
		info, err := s.info("replication")
		if err == nil {
			at, _, err = parsePosition(info)
		}
		if a.layout == "" {
			a.job.failover.addReplicas(listedReplicas(info))
		}
		if err == nil && !a.isTroupe {
			l.lag.Store(max(at.offset-l.offset.Load(), 0))
			a.job.updateStatus(a.updateLag)
			err = s.verifyLayout(a.layout)
		}
		if errors.Is(err, errResharding) {
			return err
		}
		if err != nil && !isErrorReply(err) {
			s.close()
			s = nil
		}
	}
	return nil
}

// lastLoss returns a number that changes whenever a shard loses its data.
func lossMarker(srv *session.Server) (sum int64) {
	for _, a := range srv.Env.Topology.Load().Assignments {
		sum += a.LostAt
	}
	return sum
}

var errDataLost = errors.New("keys were lost here with a node, so all are copied again")

// intact returns an error if a shard has lost what the attempt has brought.
func (a *attempt) checkNoLoss() error {
	if lossMarker(a.job.Server) != a.lossMarker {
		return errDataLost
	}
	return nil
}

func (a *attempt) updateLag(s *Status) {
	s.LagBytes = 0
	for _, l := range a.links {
		s.LagBytes += l.lag.Load()
	}
}

var (
	errBusy         = errors.New("a check or a switch is under way")
	errTroupeSource = errors.New("the source is a Troupe, whose offsets do not tell how far a replica is: " +
		"stop its writers, let WAIT there count this replica, and then `troupe import stop`")
)

// reserve returns the attempt, for a check or a switch. The caller unlocks j.busy.
func (j *job) reserve() (*attempt, error) {
	switch a, phase := j.attempt.Load(), j.currentStatus().Phase; {
	case a == nil || phase != Following:
		return nil, fmt.Errorf("the cluster does not follow the source just now (%s): see `troupe import status`", phase)
	case a.isTroupe:
		return nil, errTroupeSource
	case !j.busy.TryLock():
		return nil, errBusy
	default:
		return a, nil
	}
}
