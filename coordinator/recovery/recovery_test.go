package recovery

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// world is a simulated cluster whose nodes have logs and infinitely fast disks.
type world struct {
	d          *topology.Topology
	nodes      []*Node
	beforeStep func(to int, r Request) // called before a node handles a step

	mu   sync.Mutex
	last catalog.RecoveryPoint
}

func newWorld() *world {
	w := &world{d: &topology.Topology{}, beforeStep: func(int, Request) {}}
	for i := range 3 {
		w.d.Members = append(w.d.Members, topology.Member{
			IncarnationID: topology.IncarnationID(i + 1), Capabilities: topology.Capabilities{DiskID: 1},
		})
		w.nodes = append(w.nodes, &Node{Log: changelog.New(), Disk: w, Catalog: w})
	}
	return w
}

func (w *world) RecoveryPointsEnabled() bool                                  { return true }
func (w *world) Ready(topology.IncarnationID, uint64) bool                    { return true }
func (w *world) SyncTo(context.Context, *catalog.RecoveryPoint) (bool, error) { return true, nil }
func (w *world) LeaderTopology() *topology.Topology                           { return w.d }

func (w *world) Send(ctx context.Context, to *topology.Member, r Request) (Response, error) {
	w.beforeStep(int(to.IncarnationID-1), r)
	return w.nodes[to.IncarnationID-1].Handle(ctx, r)
}

func (w *world) LastPoint() catalog.RecoveryPoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

func (w *world) SetPoint(_ context.Context, next catalog.RecoveryPoint) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	next.Number = w.last.Number + 1
	w.last = next
	return nil
}

// write appends a record on a node, and returns its position once it may be acknowledged to a client.
func (w *world) write(nodeIndex int) uint64 {
	log := w.nodes[nodeIndex].Log
	for log.RewriteCommit(changelog.Saga{}); log.Committed() < log.Last(); {
		time.Sleep(time.Millisecond)
	}
	return log.Last()
}

// A client writes to a node that has recorded its position and then to one that has not. No recovery point may include
// the second write without the first, and no write may wait forever.
func TestRecoveryPointIsConsistent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		l := leader{Cluster: w, hold: minHold}
		for _, late := range []time.Duration{minHold / 2, 3 * minHold, 3 * minHold, 3 * minHold} {
			var first, second uint64
			var client sync.WaitGroup
			w.beforeStep = func(to int, r Request) {
				if to == 1 && r.Step == StepHold {
					time.Sleep(time.Millisecond)
					client.Go(func() { first, second = w.write(0), w.write(1) })
					time.Sleep(late)
				}
			}
			inTime := late < l.hold
			if _, err := l.createPoint(t.Context(), w.d); (err == nil) != inTime {
				t.Errorf("with a node that is %v late: %v", late, err)
			}
			if client.Wait(); w.last.PositionOf(1).Position < first && w.last.PositionOf(2).Position >= second {
				t.Errorf("recovery point %v falls between the writes at %d and %d", w.last, first, second)
			}
		}
		if w.last.Number != 2 {
			t.Errorf("%d recovery points were created", w.last.Number)
		}
	})
}

// An idle cluster creates no further recovery points. After AwaitNewPoint returns, no earlier one is valid, even if the
// leader has stopped.
func TestAwaitNewPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go RunLeader(ctx, w, slog.New(slog.DiscardHandler))
		if time.Sleep(time.Minute + pointInterval/2); w.LastPoint().Number != 1 {
			t.Errorf("%d recovery points were created", w.LastPoint().Number)
		}
		for _, led := range []bool{true, false} {
			position, err := w.write(0), w.nodes[0].AwaitNewPoint(t.Context())
			if last := w.LastPoint(); err != nil || led != (len(last.Positions) > 0) ||
				led && last.PositionOf(1).Position < position {
				t.Errorf("after position %d, the recovery point is %v: %v", position, last, err)
			}
			cancel()
		}
	})
}
