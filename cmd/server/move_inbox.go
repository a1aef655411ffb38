package server

import (
	"bytes"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/shard/engine"
)

// Bounds of the frames that wait for a mover. The source sends at most one window without an acknowledgement. Frames
// beyond the bounds are dropped, and sent again.
const (
	maxFrames     = 4 * migrate.Window
	maxFrameBytes = 2*migrate.WindowBytes + migrate.MaxFrame
)

// inbox has the events for a mover. Its methods may be called from any goroutine and never block. Its size is bounded:
// the newest directory, one mark for each peer, the frames, and the results of at most two orders to the shard.
type inbox struct {
	wake chan struct{}

	mu sync.Mutex
	events
	bytes int // of frames
}

// events are what has happened since the mover took the last ones.
type events struct {
	assignment  *assignmentUpdate // the newest
	reconnected []topology.MemberNumber
	frames      []receivedFrame
	results     []shardResult
}

// known is where a shard is by the newest directory, and this node's number.
type assignmentUpdate struct {
	topology.Assignment
	self topology.MemberNumber
}

// arrived is a frame from another node.
type receivedFrame struct {
	from  topology.MemberNumber
	frame migrate.Frame
}

// result is the result of an order to the shard.
type shardResult struct {
	move uint64
	err  error

	// Of an import.
	imported, complete bool
	durable            bool // what has come is on the disk, if there is one

	// Of an export.
	chunk    []byte
	done     bool
	progress engine.Progress
}

func (in *inbox) update(f func()) {
	in.mu.Lock()
	f()
	in.mu.Unlock()
	select {
	case in.wake <- struct{}{}:
	default:
	}
}

func (in *inbox) setAssignment(k assignmentUpdate) { in.update(func() { in.assignment = &k }) }

func (in *inbox) hasAssignment() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.assignment != nil
}

func (in *inbox) addReconnected(to topology.MemberNumber) {
	in.update(func() {
		if !slices.Contains(in.reconnected, to) {
			in.reconnected = append(in.reconnected, to)
		}
	})
}

// arrive copies the frame's body.
func (in *inbox) addFrame(from topology.MemberNumber, f migrate.Frame) {
	in.update(func() {
		if len(in.frames) < maxFrames && in.bytes+len(f.Body) <= maxFrameBytes {
			f.Body = bytes.Clone(f.Body)
			in.frames, in.bytes = append(in.frames, receivedFrame{from, f}), in.bytes+len(f.Body)
		}
	})
}

func (in *inbox) addResult(r shardResult) { in.update(func() { in.results = append(in.results, r) }) }

func (in *inbox) drain() events {
	in.mu.Lock()
	defer in.mu.Unlock()
	e := in.events
	in.events, in.bytes = events{}, 0
	return e
}
