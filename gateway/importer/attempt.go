package importer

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
const watchEvery = 250 * time.Millisecond

// attempt is one copy of all keys, and the streams that follow it. If one master of several must send all of its keys again,
// all do.
type attempt struct {
	job    *job
	origin *origin
	*survey
	ctx    context.Context
	cancel context.CancelCauseFunc
	links  []*link
	losses int64 // when it began, see lastLoss

	mu     sync.Mutex // is held while a state is published
	loaded bool       // all links have been up
}

// runAttempt returns why the attempt has ended.
func (j *job) runAttempt(o *origin) error {
	v, err := o.look(j.ctx, j.report().Source.Masters)
	if err != nil {
		return err
	}
	j.note(func(s *Status) { s.Source = v.Source })
	j.topology.addReplicas(v.replicas)
	a := &attempt{job: j, origin: o, survey: v, losses: lastLoss(j.Server)}
	a.ctx, a.cancel = context.WithCancelCause(j.ctx)
	for _, addr := range v.Masters {
		l := &link{attempt: a, addr: addr}
		l.limit.Store(noLimit)
		a.links = append(a.links, l)
	}
	j.attempt.Store(a)
	defer j.attempt.Store(nil)
	var all sync.WaitGroup
	for _, l := range a.links {
		all.Go(func() { a.cancel(a.watch(l)) })
	}
	a.eachLink((*link).receive)
	if a.ctx.Err() == nil && a.layout != "" {
		a.eachLink((*link).checkLayout)
	}
	if a.ctx.Err() == nil {
		a.install()
	}
	if a.ctx.Err() == nil {
		a.eachLink((*link).run)
	}
	all.Wait()
	for _, l := range a.links {
		l.close()
	}
	return context.Cause(a.ctx)
}

// eachLink runs f for all links at the same time, and waits for them. The first error ends the attempt.
func (a *attempt) eachLink(f func(*link) error) {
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
	var parts []*staged
	for _, l := range a.links {
		parts = append(parts, l.staged)
	}
	err := a.job.replaceData(a.ctx, parts, func() error {
		a.eachLink((*link).load)
		return context.Cause(a.ctx)
	})
	if err != nil {
		a.cancel(err)
	}
}

// turn notes that a link is up or, with an error, down.
func (a *attempt) turn(l *link, down error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	l.up = down == nil
	switch {
	case !slices.ContainsFunc(a.links, func(l *link) bool { return !l.up }):
		if err := a.job.publish(a.ctx, session.MasterUp); err != nil {
			return err
		}
		a.loaded = true
		a.job.note(func(s *Status) { s.Phase, s.Problem = Following, "" })
	case down != nil && a.loaded:
		a.job.interrupted(down)
		return a.job.publish(a.ctx, session.MasterDown)
	}
	return nil
}

// watch finds out how far a link is behind, until the attempt ends, the layout of the source changes or keys are lost here.
func (a *attempt) watch(l *link) error {
	var s *server
	for sleep(a.ctx, watchEvery) == nil {
		if err := a.intact(); err != nil {
			return err
		}
		if s == nil {
			if s, _ = a.origin.dial(a.ctx, l.addr); s == nil {
				continue // the link tells of that
			}
		}
		var at position
		about, err := s.info("replication")
		if err == nil {
			at, _, err = parsePosition(about)
		}
		if a.layout == "" {
			a.job.topology.addReplicas(listedReplicas(about))
		}
		if err == nil && !a.troupe {
			l.behind.Store(max(at.offset-l.offset.Load(), 0))
			a.job.note(a.sumBehind)
			err = s.hasLayout(a.layout)
		}
		if errors.Is(err, errResharding) {
			return err
		}
		if err != nil && !refused(err) {
			s.close()
			s = nil
		}
	}
	return nil
}

// lastLoss returns a number that changes whenever a shard loses its data.
func lastLoss(srv *session.Server) (sum int64) {
	for _, a := range srv.Env.Topology.Load().Assignments {
		sum += a.LostAt
	}
	return sum
}

var errLost = errors.New("keys were lost here with a node, so all are copied again")

// intact returns an error if a shard has lost what the attempt has brought.
func (a *attempt) intact() error {
	if lastLoss(a.job.Server) != a.losses {
		return errLost
	}
	return nil
}

func (a *attempt) sumBehind(s *Status) {
	s.Behind = 0
	for _, l := range a.links {
		s.Behind += l.behind.Load()
	}
}

var (
	errBusy   = errors.New("a check or a switch is under way")
	errTroupe = errors.New("the source is a Troupe, whose offsets do not tell how far a replica is: " +
		"stop its writers, let WAIT there count this replica, and then `troupe import stop`")
)

// reserve returns the attempt, for a check or a switch. The caller unlocks j.busy.
func (j *job) reserve() (*attempt, error) {
	switch a, phase := j.attempt.Load(), j.report().Phase; {
	case a == nil || phase != Following:
		return nil, fmt.Errorf("the cluster does not follow the source just now (%s): see `troupe import status`", phase)
	case a.troupe:
		return nil, errTroupe
	case !j.busy.TryLock():
		return nil, errBusy
	default:
		return a, nil
	}
}
