package recovery

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Request is a step of a mark. It goes between nodes as JSON, so names and values stay.
type Request struct {
	Step  int
	To    topology.IncarnationID
	Round uint64                // the same in all steps of one attempt
	Hold  time.Duration         // how long output may be held back
	Mark  catalog.RecoveryPoint // with the number of the one before, and with positions in the last step
}

// The steps of a mark, and those of Flush.
const (
	StepProbe = iota
	StepHold
	StepSync
	stepFlushAdvance
	stepFlushSync
)

// Answer is a node's, as JSON too.
type Response struct {
	Position, Boot uint64 // see catalog.Position
	Waits          bool   // it needs another mark even if nothing has changed
	Off            bool   // it takes no part
	Copies         bool   // all its copies are durable
}

// Disk is where a node keeps its log and its copies.
type Disk interface {
	// Marked tells whether the node takes part in marks.
	RecoveryPointsEnabled() bool
	// Ready tells whether this is that process, and its disk has all shards that are its own in this layout.
	Ready(p topology.IncarnationID, layout uint64) bool
	// Keep makes the log and the copies durable up to the mark. copies is false if one is in memory only.
	SyncTo(ctx context.Context, m *catalog.RecoveryPoint) (replicas bool, err error)
}

// Node is a node's part in marks. Set its exported fields before it is used.
type Node struct {
	Log     *changelog.Log
	Disk    Disk
	Catalog Catalog
	Boot    uint64 // see catalog.Position
	// After, if not nil, stands for time.AfterFunc, in the simulator.
	After func(time.Duration, func())
	// Poll, if not nil, stands for poll there.
	Poll func(ctx context.Context, timeout time.Duration, done func() bool) (bool, error)

	waiting atomic.Int32 // calls of Outlast

	mu         sync.Mutex
	maxStarted uint64            // the highest number that a mark may get which has been begun
	round      uint64            // for which output is held back
	outputHold *changelog.Reader // which never has anything safe; nil: nothing is held back
}

var (
	errNotReady    = errors.New("it has got shards that are not on its disk yet")
	errHoldExpired = errors.New("the other nodes have taken too long")
)

// Answer carries out a step.
func (n *Node) Handle(ctx context.Context, r Request) (Response, error) {
	switch {
	case r.Step == StepSync && !n.release(r.Round):
		return Response{}, errHoldExpired
	case r.Step == StepProbe && !n.Disk.RecoveryPointsEnabled():
		return Response{Off: true}, nil
	case !n.Disk.Ready(r.To, r.Mark.LayoutVersion):
		return Response{}, errNotReady
	case r.Step == StepSync, r.Step == stepFlushSync:
		replicas, err := n.Disk.SyncTo(ctx, &r.Mark)
		return Response{Copies: replicas}, err
	case r.Step == stepFlushAdvance:
		return Response{Position: n.Log.Last()}, n.AwaitNewPoint(ctx)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.maxStarted = max(n.maxStarted, r.Mark.Number+1); r.Step == StepProbe {
		return Response{Position: n.Log.Last(), Boot: n.Boot, Waits: n.waiting.Load() > 0}, nil
	}
	if n.outputHold != nil {
		n.outputHold.Close()
	}
	// A new reader also ends the piece that the others get next, so a frame on the disk ends at its position.
	n.round, n.outputHold = r.Round, n.Log.AddReader(func(*changelog.Reader, []byte, uint64) {})
	if hold, release := min(r.Hold, maxHold), func() { n.release(r.Round) }; n.After != nil {
		n.After(hold, release)
	} else {
		time.AfterFunc(hold, release)
	}
	return Response{Position: n.outputHold.From(), Boot: n.Boot}, nil
}

// release lets output go that was held back for a round; false: it has gone before.
func (n *Node) release(round uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.outputHold == nil || n.round != round {
		return false
	}
	n.outputHold.Close()
	n.outputHold = nil
	return true
}

// lookEvery is how often Outlast looks at the catalog.
const pollInterval = 10 * time.Millisecond

// Outlast returns nil once the cluster will never go back to a moment before the call. That takes about a second, or no time
// where there are no marks. If no new mark comes it ends the last one.
func (n *Node) AwaitNewPoint(ctx context.Context) error {
	n.mu.Lock()
	old := n.maxStarted // marks up to this one may be from before now
	n.mu.Unlock()
	n.waiting.Add(1)
	defer n.waiting.Add(-1)
	wait := n.Poll
	if wait == nil {
		wait = poll
	}
	done, err := wait(ctx, maxAge, func() bool {
		last := n.Catalog.LastPoint()
		return old == 0 || last.Number > old || last.Number == old && len(last.Positions) == 0
	})
	if done || err != nil {
		return err
	}
	return n.Catalog.SetPoint(ctx, catalog.RecoveryPoint{})
}

// poll calls done until that returns true, for some time at most, and tells whether it has.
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
