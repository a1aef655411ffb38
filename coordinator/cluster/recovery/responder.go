package recovery

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Request is one step in the creation of a recovery point. It is sent between nodes, so its step values must not
// change.
type Request struct {
	Step  int
	To    topology.IncarnationID
	Round uint64        // identifies the attempt
	Hold  time.Duration // maximum time that output may be held back
	// The previous point's number and, for the sync steps, the log positions.
	Point catalog.RecoveryPoint
}

// Values of Request.Step. The first three create a recovery point, and the last two implement Flush. In
// stepFlushAdvance, a node reports its log position and waits until no rollback can go back before it. In
// stepFlushSync, it syncs its log and replicas up to the reported positions.
const (
	StepProbe = iota
	StepHold
	StepSync
	stepFlushAdvance
	stepFlushSync
)

// Response is a node's response to a Request.
type Response struct {
	Position uint64 // see catalog.LogPosition
	Waiting  bool   // The node needs a new recovery point even if nothing has changed.
	Epoch    uint64 // In StepSync, the epoch of the topology whose replicas the node has synced.
	Disabled bool   // The node does not take part in recovery points.
}

// Disk is the storage of a node's log and replicas.
type Disk interface {
	// RecoveryPointsEnabled reports whether the node takes part in recovery points.
	RecoveryPointsEnabled() bool
	// Ready reports whether this node is the given incarnation, and all of its primary shards in the given layout
	// version are open.
	Ready(incarnation topology.IncarnationID, layout uint64) bool
	// SyncTo makes the log and the replicas durable up to the recovery point. It covers the replicas that are in
	// sync in the topology with the returned epoch, or in a later one.
	SyncTo(ctx context.Context, point *catalog.RecoveryPoint) (epoch uint64, err error)
}

// Responder is one node's side of the recovery point protocol. Its exported fields must be set before use.
type Responder struct {
	Log     *changelog.Log
	Disk    Disk
	Catalog Catalog

	waiting atomic.Int32 // the number of AwaitNewPoint calls in progress

	hold changelog.RoundHold

	mu         sync.Mutex
	maxStarted uint64 // upper bound on the number of any recovery point that is already in progress
}

var (
	errNotReady    = errors.New("node has shards that are not open yet")
	errHoldExpired = errors.New("output hold expired before all nodes responded")
)

// Handle executes one step of the protocol.
func (n *Responder) Handle(ctx context.Context, r Request) (Response, error) {
	switch {
	case r.Step == StepSync && !n.hold.End(r.Round):
		return Response{}, errHoldExpired
	case r.Step == StepProbe && !n.Disk.RecoveryPointsEnabled():
		return Response{Disabled: true}, nil
	case !n.Disk.Ready(r.To, r.Point.LayoutVersion):
		return Response{}, errNotReady
	case r.Step == StepSync, r.Step == stepFlushSync:
		epoch, err := n.Disk.SyncTo(ctx, &r.Point)
		return Response{Epoch: epoch}, err
	case r.Step == stepFlushAdvance:
		return Response{Position: n.Log.Last()}, n.AwaitNewPoint(ctx)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.maxStarted = max(n.maxStarted, r.Point.Number+1)
	if r.Step == StepProbe {
		return Response{Position: n.Log.Last(), Waiting: n.waiting.Load() > 0}, nil
	}
	return Response{Position: n.hold.Begin(n.Log, r.Round, r.Hold, nil)}, nil
}

// pollInterval is how often AwaitNewPoint checks the catalog.
const pollInterval = 10 * time.Millisecond

// AwaitNewPoint blocks until recovery can no longer roll the cluster back to a time before the call. It usually takes
// about a second, and returns immediately if this node has not taken part in any recovery point. If no new recovery
// point arrives within maxAge, it invalidates the latest recovery point.
func (n *Responder) AwaitNewPoint(ctx context.Context) error {
	n.mu.Lock()
	old := n.maxStarted // Recovery points up to this number may predate the call.
	n.mu.Unlock()
	n.waiting.Add(1)
	defer n.waiting.Add(-1)
	done, err := poll(ctx, maxAge, func() bool {
		last := n.Catalog.LastPoint()
		return old == 0 || last.Number > old || last.Number == old && len(last.Positions) == 0
	})
	if done || err != nil {
		return err
	}
	return n.Catalog.SetPoint(ctx, catalog.RecoveryPoint{})
}

// poll calls done until it returns true or the timeout expires, and reports whether it returned true.
func poll(ctx context.Context, timeout time.Duration, done func() bool) (bool, error) {
	for began := time.Now(); time.Since(began) < timeout; {
		if done() {
			return true, nil
		}
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
	return false, nil
}
