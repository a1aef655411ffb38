package participant

import (
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// concurrentHost is a Host that is safe for concurrent use. It expects no saga to be retried.
type concurrentHost struct{ *node }

func (c concurrentHost) Do(t *engine.Task) {
	if t.Kind == engine.TaskRetry {
		c.cluster.t.Errorf("saga %d was rolled back unexpectedly", t.Saga)
	}
	completeTask(t)
}

// Log yields to other goroutines in the middle of a request.
func (concurrentHost) Log() *changelog.Log {
	runtime.Gosched()
	return nil
}

// A request's era can make the node forget the previous attempt of the same saga. The forgotten participant's memory is
// then reused by another saga, which the request must not touch.
func TestRequestExpiresItsOwnPreviousAttempt(t *testing.T) {
	const coordinators, sagas = 8, 64
	ps := New(concurrentHost{newTestCluster(t).nodes[1]}, 0, func(id engine.SagaID) topology.IncarnationID {
		return topology.IncarnationID(id / sagas)
	})
	var wg sync.WaitGroup
	for c := range engine.SagaID(coordinators) {
		wg.Go(func() {
			for attempt := range uint32(100) {
				for i := range engine.SagaID(sagas) {
					req := engine.SagaRequest{
						Saga: (c+1)*sagas + (i+engine.SagaID(attempt)*37)%sagas, Attempt: uint64(attempt + 1), Round: 1,
						Era: 2 * attempt, Work: []engine.Work{{Shard: 1, Epoch: 1}},
					}
					for _, req.Kind = range []engine.RequestKind{engine.RequestRun, engine.RequestAbort} {
						ps.Handle(&req)
					}
				}
			}
		})
	}
	wg.Wait()
}

// A participant that is forgotten after a timeout is still in its era's list. It must not be reused, or the end of the
// era would forget an unrelated saga.
func TestListedParticipantIsNotReused(t *testing.T) {
	c := newTestCluster(t)
	host := c.nodes[1]
	c.run(1, 1, 1, true, 3)
	c.end(1, engine.RequestCommit, 1)
	host.Handle(&engine.SagaRequest{
		Kind: engine.RequestCommit, Saga: 7, Attempt: 1, Now: c.now, EndOptions: engine.EndOptions{RetainOutcome: true},
	})
	host.Handle(&engine.SagaRequest{Kind: engine.RequestResolve, Saga: 7, Attempt: 1, Now: c.now})
	c.tick(outcomeRetention)
	c.run(1, 2, 1, true, 3)
	host.Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: 7, Attempt: 2, Now: c.now, Era: 2})
	if got := strings.Join(host.tasks, ", "); got != "run 3, commit 3, run 3, commit 3" {
		t.Errorf("the prepared saga was forgotten: %s", got)
	}
}
