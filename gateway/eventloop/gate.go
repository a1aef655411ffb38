package eventloop

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// The gate: output leaves when the node's log is safe up to the position that it depends on,
// which W.After says. Whoever writes to W need not know of it. A node without a log compares
// one number for each flush.

// maxHeld is how many bytes of output may wait for the node's log, and how many bytes of
// records may not be safe yet. While there are more, clients that have a part in it are not read.
const maxHeld = 64 << 20

// limits tell when a connection is crowded.
var backpressureLimits = changelog.Limits{Output: SoftOutputLimit, TotalOutput: maxHeld, Uncommitted: maxHeld}

// Gate is what the connections of a node have to do with its log.
type OutputGate struct {
	Log  *changelog.Log // nil: there is none
	held atomic.Int64   // bytes of output that wait
}

// outlet is where the output of a connection leaves.
type connOutput struct {
	// W collects output. What a session appends during a call is sent when the
	// call returns; otherwise Flush sends it.
	W reply.Writer

	gate                *OutputGate
	unsent              atomic.Int64
	released            int                    // how much of W the socket may have: it did not take it at once
	held                *changelog.OutputQueue // output that waits for the log, nil: none does
	registered          bool                   // it will be looked at when more is safe
	flushesPerIteration bool                   // the log's readers get all there is at the end of the turn, see letGo
	// Apart says that the output is frames, each of which waits only for what it depends on
	// itself: Hold is called after each.
	Framed bool
}

// waits tells whether output waits for the log, or may have to.
func (o *connOutput) dependsOnLog() bool { return o.held != nil || o.W.After != 0 }

// sift takes out of W what must not leave yet, and brings what has waited and may. The log's
// readers get what there is before that: with one that has it safe at once nobody waits. It
// returns up to where the log is safe.
func (o *connOutput) applyGate() (committed uint64) {
	if o.flushesPerIteration {
		o.gate.Log.FlushIfLocal()
	} else {
		o.gate.Log.Flush()
	}
	committed = o.gate.Log.Committed()
	if !o.Framed && (o.held != nil || o.W.After > committed) {
		o.holdFrom(o.released)
	}
	if o.W.After = 0; o.held == nil {
		return committed
	}
	out := o.held.Release(committed)
	o.W.Buf = append(o.W.Buf, out...)
	o.gate.held.Add(-int64(len(out)))
	if o.held.Empty() {
		o.recycleHeld()
	}
	return committed
}

// queues are empty ones, as connections wait again and again.
var heldPool = sync.Pool{New: func() any { return &changelog.OutputQueue{} }}

// forget gives the queue of held output back, whose output was taken, or is not needed.
func (o *connOutput) recycleHeld() {
	if o.held.Reset() {
		heldPool.Put(o.held)
	}
	o.held = nil
}

// keepBack makes what stands in W from an offset on wait for W.After.
func (o *connOutput) holdFrom(from int) {
	if o.held == nil {
		o.held = heldPool.Get().(*changelog.OutputQueue)
	}
	out := o.W.Buf[from:]
	o.held.Add(out, o.W.After)
	o.gate.held.Add(int64(len(out)))
	o.W.Buf = o.W.Buf[:from]
}

// Hold ends a frame that begins at an offset in W, see Apart. Frames that wait keep their order; others
// overtake them.
func (o *connOutput) EndFrame(from int) {
	if o.W.After != 0 && o.W.After > o.gate.Log.Committed() {
		o.holdFrom(from)
	}
	o.W.After = 0
}

// Log returns the node's log, nil if there is none.
func (o *connOutput) Log() *changelog.Log { return o.gate.Log }

// Await makes what is written from now on wait for all that the node has done so far.
func (o *connOutput) AwaitCommit() {
	if l := o.gate.Log; l != nil {
		o.W.After = max(o.W.After, l.Last())
	}
}

// Waive takes Await back for a reply that tells nothing of keys. It has no effect behind other output, which may depend on the log.
func (o *connOutput) SkipCommitWait() {
	if len(o.W.Buf) == 0 {
		o.W.After = 0
	}
}

// crowded tells whether so much waits for the log that the client is not to be read.
func (o *connOutput) overLimit() bool {
	return o.held != nil && backpressureLimits.Exceeded(o.held, o.gate.held.Load(), o.gate.Log)
}

// drop forgets what waits, as the connection has ended.
func (o *connOutput) dropHeld() {
	if o.held != nil {
		o.gate.held.Add(-int64(o.held.Len()))
		o.recycleHeld()
	}
}
