package dispatch

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// end removes an attempt's localSaga, and ends its unprepared branches with a task of the given kind. If the decision
// is already in this node's log, the branches commit regardless of kind.
func (d *Dispatcher) end(s *stripe, saga engine.SagaID, attempt uint64, kind engine.TaskKind, now int64) {
	s.mu.Lock()
	ls := s.find(saga, attempt)
	switch {
	case ls == nil, ls.state == deciding: // If the coordinator has gone, a later Tick ends the localSaga.
		s.mu.Unlock()
		return
	case ls.dispatching:
		ls.abortRequested = true
		s.mu.Unlock()
		return
	case ls.state == decided:
		kind = engine.TaskCommit
	}
	s.remove(ls)
	s.mu.Unlock()
	if log := d.host.Log(); log != nil && kind == engine.TaskCommit {
		log.CommitSaga(changelog.Saga{ID: uint64(saga), Attempt: attempt})
	}
	t, prefetched := &ls.task, 0
	for i := range ls.branches {
		if i == prefetched {
			prefetched += d.host.Prefetch(saga, ls.branches[i:])
		}
		*t = engine.Task{Kind: kind, Saga: saga, Attempt: attempt, Now: now, Work: ls.branches[i]}
		d.host.Do(t)
	}
	if kind == engine.TaskCommit { // Otherwise the coordinator may still be reading the last response.
		ls.recycle()
	}
}

// abort rolls back the branches on the shards that the request lists, including prepared ones. It needs no localSaga,
// because a prepared branch outlives it. It responds once all shards have finished.
func (d *Dispatcher) abort(s *stripe, req *engine.SagaRequest) *engine.SagaResponse {
	s.mu.Lock()
	if ls := s.find(req.Saga, req.Attempt); ls != nil && ls.dispatching {
		ls.abortRequested = true
		s.mu.Unlock()
		return nil // The coordinator asks again.
	} else if ls != nil {
		s.remove(ls)
	}
	s.mu.Unlock()
	kind := engine.TaskAbort
	if req.WillRetry {
		kind = engine.TaskRetry
	}
	a := &abortProgress{response: newResponse(req, engine.ResponseAborted)}
	a.remaining.Store(int32(len(req.Participants)) + 1)
	done := func(t *engine.Task) {
		if resp := a.finishOne(t.Result); resp != nil {
			d.host.Respond(resp)
		}
	}
	var t engine.Task
	for _, shard := range req.Participants {
		t = engine.Task{
			Kind: kind, Saga: req.Saga, Attempt: req.Attempt, Txn: req.Txn, Now: req.Now,
			Work: engine.Work{Shard: shard.Shard}, Done: done,
		}
		if d.host.Do(&t); t.Result != engine.Waiting {
			a.finishOne(t.Result)
		}
	}
	return a.finishOne(engine.Ran)
}

// abortProgress counts the shards that have yet to process an abort, plus one for the goroutine that dispatches it.
type abortProgress struct {
	response      *engine.SagaResponse
	remaining     atomic.Int32
	stillPrepared atomic.Bool
}

// finishOne records one result, and returns the response if it was the last.
func (a *abortProgress) finishOne(result engine.TaskResult) *engine.SagaResponse {
	if result != engine.Ran {
		a.stillPrepared.Store(true)
	}
	if a.remaining.Add(-1) > 0 {
		return nil
	}
	if a.stillPrepared.Load() {
		a.response.Kind = engine.ResponseStillPrepared
	}
	return a.response
}

// Timeouts, in ticks of 100 ms.
const (
	// idleTicks is the interval at which a node that hears nothing from a coordinator asks whether its saga is
	// still running.
	idleTicks = 4
	// releaseTicks is how long the coordinator may be silent before the node rolls back the saga's unprepared branches,
	// because other calls may be waiting for their keys. Counting ticks keeps a pause of this node from
	// causing a release.
	releaseTicks = 15
)

// minSilence is the least monotonic time for which a coordinator must have been silent before its branches are rolled
// back, however fast the ticks arrive. The atomicity of reads depends on it: it must be well above the time for which a
// coordinator relies on its locks without confirming them; see saga.Liveness.
const minSilence = time.Second

// Tick handles the sagas whose coordinators are silent. It must be called about every 100 ms, with this node's
// time in Unix milliseconds. elapsed reads a monotonic clock.
func (d *Dispatcher) Tick(now int64, elapsed func() time.Duration) {
	for i := range d.stripes {
		s := &d.stripes[i]
		for _, ls := range s.tick(elapsed) {
			if ls.release {
				d.end(s, ls.saga, ls.attempt, engine.TaskAbort, now)
			} else {
				d.host.Respond(&engine.SagaResponse{Kind: engine.ResponseIdle, Saga: ls.saga, Attempt: ls.attempt})
			}
		}
	}
}

// silentSaga is a saga that needs attention because its coordinator is silent.
type silentSaga struct {
	saga    engine.SagaID
	attempt uint64
	release bool // Otherwise the coordinator is asked about the saga.
}

// tick ages the stripe's sagas, and returns those that need attention, oldest first.
func (s *stripe) tick(elapsed func() time.Duration) (silent []silentSaga) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := elapsed() // A reading from before the lock was taken could precede a coordinator's latest request.
	for _, ls := range s.live {
		if ls.dispatching {
			continue
		}
		if ls.silentTicks++; ls.silentTicks == 1 {
			ls.silentSince = now
		}
		release := ls.silentTicks >= releaseTicks && now-ls.silentSince >= minSilence
		if release || ls.silentTicks%idleTicks == 0 {
			silent = append(silent, silentSaga{ls.saga, ls.attempt, release})
		}
	}
	slices.SortFunc(silent, func(a, b silentSaga) int { return cmp.Compare(a.saga, b.saga) })
	return silent
}
