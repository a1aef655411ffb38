package recovery

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// fakeCluster is a simulated cluster whose nodes have logs and infinitely fast disks.
type fakeCluster struct {
	topo       *topology.Topology
	nodes      []*Responder
	beforeStep func(to int, r Request) // called before a node handles a step

	mu   sync.Mutex
	last catalog.RecoveryPoint
}

func newFakeCluster() *fakeCluster {
	fc := &fakeCluster{topo: &topology.Topology{}, beforeStep: func(int, Request) {}}
	for i := range 3 {
		fc.topo.Members = append(fc.topo.Members, topology.Member{
			IncarnationID: topology.IncarnationID(i + 1), Capabilities: topology.Capabilities{DiskID: 1},
		})
		fc.nodes = append(fc.nodes, &Responder{Log: changelog.New(), Disk: fc, Catalog: fc})
	}
	return fc
}

func (fc *fakeCluster) RecoveryPointsEnabled() bool                                    { return true }
func (fc *fakeCluster) Ready(topology.IncarnationID, uint64) bool                      { return true }
func (fc *fakeCluster) SyncTo(context.Context, *catalog.RecoveryPoint) (uint64, error) { return 0, nil }

func (fc *fakeCluster) LeaderTopology() *topology.Topology { return fc.topo }

func (fc *fakeCluster) Serving() bool {
	return slices.ContainsFunc(fc.topo.Members, func(m topology.Member) bool { return m.State != topology.Down })
}

func (fc *fakeCluster) Voided() <-chan struct{} { return nil }

func (fc *fakeCluster) Register(Handler) {}

func (fc *fakeCluster) Send(ctx context.Context, to *topology.Member, r Request) (Response, error) {
	fc.beforeStep(int(to.IncarnationID-1), r)
	return fc.nodes[to.IncarnationID-1].Handle(ctx, r)
}

func (fc *fakeCluster) LastPoint() catalog.RecoveryPoint {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	return fc.last
}

func (fc *fakeCluster) SetPoint(_ context.Context, next catalog.RecoveryPoint) error {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	next.Number = fc.last.Number + 1
	fc.last = next
	return nil
}

// write appends a record on a node, and returns its position once it may be acknowledged to a client.
func (fc *fakeCluster) write(nodeIndex int) uint64 {
	log := fc.nodes[nodeIndex].Log
	ks, s := keyspace.New(0, 1, 1), log.Shard(0)
	defer ks.Close()
	s.AttachAtEpoch(ks, 1)
	s.LogClosed(topology.Base{})
	for log.Flush(); log.Committed() < log.Last(); {
		time.Sleep(time.Millisecond)
	}
	return log.Last()
}

// During the hold step, a client writes to a node that has recorded its position, and then to a node that has not. No
// recovery point may include the second write without the first, and no write may wait forever.
func TestRecoveryPointIsConsistent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fc := newFakeCluster()
		l := leader{Cluster: fc, hold: changelog.MinHold}
		const long = 3 * changelog.MinHold
		for _, delay := range []time.Duration{changelog.MinHold / 2, long, long, long} {
			var first, second uint64
			var client sync.WaitGroup
			fc.beforeStep = func(to int, r Request) {
				if to == 1 && r.Step == StepHold {
					time.Sleep(time.Millisecond)
					client.Go(func() { first, second = fc.write(0), fc.write(1) })
					time.Sleep(delay)
				}
			}
			inTime := delay < l.hold
			if _, err := l.createPoint(t.Context(), fc.topo); (err == nil) != inTime {
				t.Errorf("with a node that is %v late: %v", delay, err)
			}
			client.Wait()
			if fc.last.PositionOf(1).Position < first && fc.last.PositionOf(2).Position >= second {
				t.Errorf("recovery point %v falls between the writes at %d and %d", fc.last, first, second)
			}
		}
		if fc.last.Number != 2 {
			t.Errorf("%d recovery points were created", fc.last.Number)
		}
	})
}

// An idle cluster creates no further recovery points. After AwaitNewPoint returns, no earlier recovery point is valid,
// even if the leader has stopped.
func TestAwaitNewPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fc := newFakeCluster()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go RunLeader(ctx, fc, slog.New(slog.DiscardHandler))
		time.Sleep(time.Minute + pointInterval/2)
		if fc.LastPoint().Number != 1 {
			t.Errorf("%d recovery points were created", fc.LastPoint().Number)
		}
		for _, leaderRunning := range []bool{true, false} {
			position, err := fc.write(0), fc.nodes[0].AwaitNewPoint(t.Context())
			if last := fc.LastPoint(); err != nil || leaderRunning != (len(last.Positions) > 0) ||
				leaderRunning && last.PositionOf(1).Position < position {
				t.Errorf("after position %d, the recovery point is %v: %v", position, last, err)
			}
			cancel()
		}
	})
}

// TestPointOutlastsOutage verifies that a witness keeps the recovery point while it waits for the data nodes.
func TestPointOutlastsOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fc := newFakeCluster()
		fc.last.Positions = []catalog.LogPosition{{IncarnationID: 1, Position: 1}}
		for i := range fc.topo.Members {
			fc.topo.Members[i].State = topology.Down
		}
		go RunLeader(t.Context(), fc, slog.New(slog.DiscardHandler))
		time.Sleep(time.Hour)
		if len(fc.LastPoint().Positions) == 0 {
			t.Error("the recovery point was invalidated")
		}
	})
}
