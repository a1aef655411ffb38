package upstream

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/session"
)

// lagPollInterval is how often the masters are polled for their replication offsets.
const lagPollInterval = 250 * time.Millisecond

// attempt is one full sync and the replication that follows it. The source may be a Redis Cluster, so there is one link
// per master. If any master needs a new full sync, the attempt ends and the next attempt resyncs all masters.
// It is the dataSource of an import from a server.
type attempt struct {
	job    *job
	dialer *dialer
	*sourceInfo
	ctx        context.Context
	cancel     context.CancelCauseFunc
	links      []*masterLink
	lossMarker int64 // the value of lossMarker() when the attempt started

	running sync.WaitGroup // the links and their monitors

	// compared is the masters' activity before the last check, if that was a successful final comparison. It belongs
	// to the running check or switch.
	compared []activity

	librariesMu sync.Mutex        // held while a link changes libraries and installs their union
	libraries   []sourceLibraries // in the order of the links
	indexesMu   sync.Mutex        // held while a link changes the search indexes
}

// connect inspects the source, and creates a link and a monitor for each of its masters.
func (a *attempt) connect() error {
	j := a.job
	if j.dialer == nil {
		u, err := ParseURL(j.record.URL)
		if err != nil {
			return fatalError{err}
		}
		j.dialer = newDialer(j.Network, j.Server, j.Settings, u)
	}
	source, err := j.dialer.inspect(a.ctx)
	if err != nil {
		return err
	}
	source.WithoutPSYNC, source.UnownedSlots = j.report.Load().WithoutPSYNC, source.layout.unownedSlots()
	// A new full sync would delete the keys of those slots, of which the cluster may have the only copy.
	if before := j.currentStatus(); before.Syncs > 0 && source.UnownedSlots > before.Source.UnownedSlots {
		return fmt.Errorf("%d slots of the source have no master. The cluster keeps its copy of their keys until they "+
			"have one, or until you import again", source.UnownedSlots)
	}
	j.updateStatus(func(s *Status) { s.Source = source.Source })
	j.addReplicas(source.replicas)
	a.dialer, a.sourceInfo, a.lossMarker = j.dialer, source, lossMarker(j.Server)
	for i, addr := range source.Masters {
		l := &masterLink{attempt: a, index: i, addr: addr}
		l.limit.Store(noLimit)
		if source.WithoutPSYNC {
			l.scanner = &scanner{masterLink: l, dumpKeys: 1}
		}
		a.links = append(a.links, l)
	}
	j.attempt.Store(a)
	for _, l := range a.links {
		a.running.Go(func() { a.cancel(a.monitorLag(l)) })
	}
	return nil
}

func (a *attempt) receive() (parts []*stagedData, err error) {
	if err := a.connect(); err != nil {
		return nil, err
	}
	receive := (*masterLink).receive
	if a.WithoutPSYNC {
		a.assignIdentities()
		receive = func(l *masterLink) error { return l.scanner.receive() }
	}
	err = a.eachLink(receive)
	if err == nil && a.layout != nil {
		err = a.eachLink((*masterLink).checkLayout)
	}
	if err != nil {
		return nil, err
	}
	for _, l := range a.links {
		// Decoding a snapshot ends with its libraries, and precedes any deletion (redis-replication.md, invariant 1).
		if invariants.Enabled && len(l.staged.libraries) == 0 {
			panic("upstream: the data is replaced before the snapshot of " + l.addr + " has been decoded")
		}
		parts, a.libraries = append(parts, l.staged), append(a.libraries, l.staged.libraries...)
	}
	return parts, nil
}

func (a *attempt) load() error {
	if err := a.eachLink((*masterLink).load); err != nil {
		return err
	}
	return a.links[0].applier.installLibraries(a.libraries)
}

// startLinks makes the links follow their masters until the attempt ends, and reports that end to the driver.
func (a *attempt) startLinks() {
	for _, l := range a.links {
		run := l.run
		if a.WithoutPSYNC {
			run = l.scanner.run
		}
		a.running.Go(func() { a.cancel(run()) })
	}
	a.running.Go(func() {
		<-a.ctx.Done()
		result := a.job.resultOf(context.Cause(a.ctx))
		a.job.send(func(v phases.View) phases.Step { return a.job.machine.AttemptFailed(v, result) })
	})
}

func (a *attempt) close() {
	a.running.Wait()
	for _, l := range a.links {
		l.close()
	}
	a.job.attempt.Store(nil)
}

// eachLink runs f for all links concurrently and waits for them. The first error cancels the attempt. eachLink returns
// the cause if the attempt has been cancelled for any reason.
func (a *attempt) eachLink(f func(*masterLink) error) error {
	var wg sync.WaitGroup
	for _, l := range a.links {
		wg.Go(func() {
			if err := f(l); err != nil {
				a.cancel(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(a.ctx)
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
			a.job.addReplicas(listedReplicas(info))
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
