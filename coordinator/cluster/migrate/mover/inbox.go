package mover

import (
	"bytes"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/migrate"
	"github.com/troupedb/troupe/shard/engine"
)

// These constants limit the frames queued for a mover. The source sends at most one window without an acknowledgement.
// Frames beyond the limits are dropped and later retransmitted.
const (
	maxFrames     = 4 * migrate.Window
	maxFrameBytes = 2*migrate.WindowBytes + migrate.MaxFrame
)

// inbox queues events for a mover. Its methods are safe for concurrent use and never block. Its size is bounded: it
// holds the latest assignment, one reconnect per peer, a limited number of frames, and at most two shard results.
type inbox struct {
	wake chan struct{}

	mu sync.Mutex
	events
	bytes int // total size of the queued frame bodies
}

// events holds everything that has happened since the mover last drained its inbox.
type events struct {
	assignment  *assignmentUpdate // only the latest update is kept
	reconnected []topology.MemberNumber
	frames      []receivedFrame
	results     []shardResult
}

// assignmentUpdate holds a shard's assignment in the latest topology, and this node's role in its move.
type assignmentUpdate struct {
	topology.Assignment
	isSource, isTarget bool
	// peerShard is the shard to which the other side's mover belongs. It differs from this side's only in a split,
	// where the source's mover belongs to the parent and the target's to the child.
	peerShard int
}

// receivedFrame is a frame received from another node.
type receivedFrame struct {
	from  topology.MemberNumber
	frame migrate.Frame
}

// shardResult is the result of importing or exporting a chunk on the shard.
type shardResult struct {
	move uint64
	err  error

	// Set by an import.
	imported, complete bool
	durable            bool // the imported data is on the disk and on the replicas

	// Set by an export.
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

func (in *inbox) setAssignment(update assignmentUpdate) {
	in.update(func() { in.assignment = &update })
}

func (in *inbox) hasAssignment() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.assignment != nil
}

func (in *inbox) addReconnected(peer topology.MemberNumber) {
	in.update(func() {
		if !slices.Contains(in.reconnected, peer) {
			in.reconnected = append(in.reconnected, peer)
		}
	})
}

// addFrame queues a copy of f, or drops f if the inbox is full.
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
