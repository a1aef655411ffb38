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

// crowded is a host that many goroutines may use. None of its sagas is to be run again.
type concurrentHost struct{ *node }

func (c concurrentHost) Do(t *engine.Task) {
	if t.Kind == engine.TaskRetry {
		c.net.t.Errorf("saga %d is undone, and nobody has asked for that", t.Saga)
	}
	completeTask(t)
}

// Log lets other goroutines run in the middle of an order.
func (concurrentHost) Log() *changelog.Log {
	runtime.Gosched()
	return nil
}

// TestOrderForgetsItsOwnLastAttempt: an order's era makes the node forget the same saga's attempt before. The memory
// of that goes to another saga, which the order must leave alone.
func TestRequestExpiresItsOwnPreviousAttempt(t *testing.T) {
	const coordinators, sagas = 8, 64
	n := New(concurrentHost{newNet(t).nodes[1]}, 0, func(id engine.SagaID) topology.IncarnationID { return topology.IncarnationID(id / sagas) })
	var all sync.WaitGroup
	for c := range engine.SagaID(coordinators) {
		all.Go(func() {
			for attempt := range uint32(100) {
				for i := range engine.SagaID(sagas) {
					o := engine.SagaRequest{Saga: (c+1)*sagas + (i+engine.SagaID(attempt)*37)%sagas, Attempt: uint64(attempt + 1), Round: 1, Era: 2 * attempt, Work: []engine.Work{{Shard: 1, Epoch: 1}}}
					for _, o.Kind = range []engine.RequestKind{engine.RequestRun, engine.RequestAbort} {
						n.Handle(&o)
					}
				}
			}
		})
	}
	all.Wait()
}

// TestListedIsNotUsedAgain: a participant that is forgotten by time is still on the list of its era, which
// must not forget another saga in its place.
func TestListedParticipantIsNotReused(t *testing.T) {
	n := newNet(t)
	at := n.nodes[1]
	n.run(1, 1, 1, true, 3)
	n.end(1, engine.RequestCommit, 1)
	at.Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: 7, Attempt: 1, Now: n.now, EndOptions: engine.EndOptions{RetainOutcome: true}})
	at.Handle(&engine.SagaRequest{Kind: engine.RequestResolve, Saga: 7, Attempt: 1, Now: n.now})
	n.tick(outcomeRetention)
	n.run(1, 2, 1, true, 3)
	at.Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: 7, Attempt: 2, Now: n.now, Era: 2})
	if got := strings.Join(at.tasks, ", "); got != "run 3, commit 3, run 3, commit 3" {
		t.Errorf("the prepared saga was forgotten: %s", got)
	}
}
