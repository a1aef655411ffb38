package upstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/session"
)

// lagPollInterval is how often the masters are polled for their replication offsets.
const lagPollInterval = 250 * time.Millisecond

// attempt is one full sync and the replication that follows it. The source may be a Redis Cluster, so there is one link
// per master. If any master needs a new full sync, the attempt ends and the next attempt resyncs all masters.
type attempt struct {
	job    *job
	dialer *dialer
	*sourceInfo
	ctx        context.Context
	cancel     context.CancelCauseFunc
	links      []*masterLink
	lossMarker int64 // the value of lossMarker() when the attempt started

	mu     sync.Mutex // serializes setLinkState
	loaded bool       // all links have been up at the same time at least once

	// compared is the masters' activity before the last check, if that was a successful final comparison. It is guarded
	// by job.busy.
	compared []activity

	librariesMu sync.Mutex        // held while a link changes libraries and installs their union
	libraries   []sourceLibraries // in the order of the links
}

// runAttempt runs one attempt and returns the reason why it ended.
func (j *job) runAttempt(d *dialer) error {
	source, err := d.inspect(j.ctx)
	if err != nil {
		return err
	}
	source.WithoutPSYNC, source.UnownedSlots = j.withoutPSYNC, source.layout.unownedSlots()
	// A new full sync would delete the keys of those slots, of which the cluster may have the only copy.
	if before := j.currentStatus(); before.Syncs > 0 && source.UnownedSlots > before.Source.UnownedSlots {
		return fmt.Errorf("%d slots of the source have no master. The cluster keeps its copy of their keys until they "+
			"have one, or until you import again", source.UnownedSlots)
	}
	j.updateStatus(func(s *Status) { s.Source, s.Scanned = source.Source, 0 })
	j.failover.addReplicas(source.replicas)
	a := &attempt{job: j, dialer: d, sourceInfo: source, lossMarker: lossMarker(j.Server)}
	a.ctx, a.cancel = context.WithCancelCause(j.ctx)
	for i, addr := range source.Masters {
		l := &masterLink{attempt: a, index: i, addr: addr}
		l.limit.Store(noLimit)
		if source.WithoutPSYNC {
			l.scanner = &scanner{masterLink: l, dumpKeys: 1}
		}
		a.links = append(a.links, l)
	}
	j.attempt.Store(a)
	defer j.attempt.Store(nil)
	var monitors sync.WaitGroup
	for _, l := range a.links {
		monitors.Go(func() { a.cancel(a.monitorLag(l)) })
	}
	receive, run := (*masterLink).receive, (*masterLink).run
	if source.WithoutPSYNC {
		a.assignIdentities()
		receive = func(l *masterLink) error { return l.scanner.receive() }
		run = func(l *masterLink) error { return l.scanner.run() }
	}
	a.eachLink(receive)
	if a.ctx.Err() == nil && a.layout != nil {
		a.eachLink((*masterLink).checkLayout)
	}
	if a.ctx.Err() == nil {
		a.install()
	}
	if a.ctx.Err() == nil {
		a.eachLink(run)
	}
	monitors.Wait()
	for _, l := range a.links {
		l.close()
	}
	return context.Cause(a.ctx)
}

// eachLink runs f for all links concurrently and waits for them. The first error cancels the attempt.
func (a *attempt) eachLink(f func(*masterLink) error) {
	var wg sync.WaitGroup
	for _, l := range a.links {
		wg.Go(func() {
			if err := f(l); err != nil {
				a.cancel(err)
			}
		})
	}
	wg.Wait()
}

// install replaces the cluster's data with the masters' snapshots, which have already been received and verified.
func (a *attempt) install() {
	var parts []*stagedData
	for _, l := range a.links {
		// Decoding a snapshot ends with its libraries, and precedes any deletion (redis-replication.md, invariant 1).
		if invariants.Enabled && len(l.staged.libraries) == 0 {
			panic("upstream: the data is replaced before the snapshot of " + l.addr + " has been decoded")
		}
		parts, a.libraries = append(parts, l.staged), append(a.libraries, l.staged.libraries...)
	}
	err := a.job.replaceData(a.ctx, parts, func() error {
		a.eachLink((*masterLink).load)
		if err := context.Cause(a.ctx); err != nil {
			return err
		}
		return a.links[0].applier.installLibraries(a.libraries)
	})
	if err != nil {
		a.cancel(err)
	}
}

// setLinkState marks a link as up if downErr is nil, and as down otherwise. It publishes any resulting change in the
// import's state.
func (a *attempt) setLinkState(l *masterLink, downErr error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	l.up = downErr == nil
	switch {
	case !slices.ContainsFunc(a.links, func(l *masterLink) bool { return !l.up }):
		if err := a.job.publish(a.ctx, admission.UpstreamUp); err != nil {
			return err
		}
		a.loaded = true
		a.job.updateStatus(func(s *Status) { s.Phase, s.Problem = Following, "" })
	case downErr != nil && a.loaded:
		a.job.recordInterruption(downErr)
		return a.job.publish(a.ctx, admission.UpstreamDown)
	}
	return nil
}

// monitorLag tracks a link's replication lag, and records the master's replicas for a later switch. It returns nil when
// the attempt ends, and an error if the source's slot layout changes or this cluster loses data.
func (a *attempt) monitorLag(l *masterLink) error {
	var s *sourceConn
	for sleep(a.ctx, lagPollInterval) == nil {
		if err := a.checkNoLoss(); err != nil {
			return err
		}
		if s == nil {
			if s, _ = a.dialer.dial(a.ctx, l.addr); s == nil {
				if err := l.checkReplaced(); err != nil {
					return err
				}
				continue // the link itself reports connection failures
			}
		}
		var pos position
		info, err := s.info("replication")
		if err == nil && l.scanner == nil {
			pos, _, err = parsePosition(info)
		}
		if a.layout == nil {
			a.job.failover.addReplicas(listedReplicas(info))
		}
		if err == nil && !a.isTroupe {
			l.lag.Store(max(pos.offset-l.offset.Load(), 0))
			a.job.updateStatus(a.updateLag)
			err = a.dialer.verifyLayout(s, a.layout, l.index)
		}
		if errors.Is(err, errResharding) || errors.Is(err, errLayoutChanged) {
			return err
		}
		if err != nil && !isErrorReply(err) {
			s.close()
			s = nil
		}
	}
	return nil
}

// lossMarker returns a number that changes whenever a shard loses its data.
func lossMarker(srv *session.Server) int64 { return snapshot.LossMarker(srv.Topology.Load()) }

var errDataLost = errors.New("a node failure lost imported keys, so a new full sync is needed")

// checkNoLoss returns an error if a shard has lost data since the attempt started.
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
	errBusy         = errors.New("a check or a switch is already in progress")
	errTroupeSource = errors.New("the source is a Troupe cluster, whose offsets do not show replication lag; stop " +
		"its writers, wait until WAIT on the source counts this replica, and then run `troupe import stop`")
)

// reserve locks j.busy for a check or a switch and returns the current attempt. On success, the caller must unlock
// j.busy.
func (j *job) reserve() (*attempt, error) {
	switch a, phase := j.attempt.Load(), j.currentStatus().Phase; {
	case a == nil || phase != Following:
		return nil,
			fmt.Errorf("the cluster is not currently following the source (%s); see `troupe import status`", phase)
	case a.isTroupe:
		return nil, errTroupeSource
	case !j.busy.TryLock():
		return nil, errBusy
	default:
		return a, nil
	}
}
