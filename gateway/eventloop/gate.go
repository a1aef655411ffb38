package eventloop

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// The output gate holds a connection's output until the changes that it depends on are committed in the node's log. The
// reply writer (connOutput.W) records the log position to wait for, so code that writes replies does not need to know
// about the gate. On a node without a log, the gate costs one comparison per flush.

// maxHeld limits both the bytes of output held by the gate and the bytes of uncommitted log records. While either limit
// is exceeded, the node stops reading from connections that have held output.
const maxHeld = 64 << 20

// backpressureLimits are the thresholds at which the node stops reading from a connection with held output.
var backpressureLimits = changelog.Limits{Output: SoftOutputLimit, TotalOutput: maxHeld, Uncommitted: maxHeld}

// OutputGate holds the gate state that is shared by all connections of a driver.
type OutputGate struct {
	Log  *changelog.Log // nil if the node has no log
	held atomic.Int64   // total bytes of held output
}

// connOutput is the output side of a connection.
type connOutput struct {
	// W collects output. Output that a session appends during a call is sent when the call returns. At any other time,
	// call Flush to send it.
	W reply.Writer

	gate           *OutputGate
	unsent         atomic.Int64
	released       int                    // bytes at the start of W that have passed the gate but are still unsent
	held           *changelog.OutputQueue // output waiting for a commit, or nil
	registered     bool                   // the connection will be revisited when the commit position advances
	loopFlushesLog bool                   // the loop flushes the log at the end of each iteration; see releaseHeld
	// Framed means that the output consists of independent frames, each of which waits only for its own log position.
	// EndFrame must be called after each frame.
	Framed bool
}

// dependsOnLog reports whether any output is held, or may need to wait for a commit.
func (o *connOutput) dependsOnLog() bool { return o.held != nil || o.W.WaitForPosition != 0 }

// mustHold reports whether output that is written now would have to wait for a commit.
func (o *connOutput) mustHold() bool {
	return o.held != nil || o.W.WaitForPosition != 0 && o.W.WaitForPosition > o.gate.Log.Committed()
}

// applyGate moves output that must wait out of W, and moves held output that is now committed back in. It flushes the
// log first, because a local reader may commit immediately. It returns the commit position.
func (o *connOutput) applyGate() (committed uint64) {
	if o.loopFlushesLog {
		o.gate.Log.FlushUnlessRemoteReader()
	} else {
		o.gate.Log.Flush()
	}
	committed = o.gate.Log.Committed()
	if !o.Framed && (o.held != nil || o.W.WaitForPosition > committed) {
		o.holdFrom(o.released)
	}
	o.W.WaitForPosition = 0
	if o.held == nil {
		return committed
	}
	out := o.held.Release(committed)
	o.W.Buf = bulk.Append(o.W.Buf, out)
	o.gate.held.Add(-int64(len(out)))
	if o.held.Empty() {
		o.recycleHeld()
	}
	return committed
}

// heldPool recycles empty queues, because connections hold and release output very often.
var heldPool = sync.Pool{New: func() any { return &changelog.OutputQueue{} }}

// recycleHeld returns the queue to heldPool. Its output must have been sent or must no longer be needed.
func (o *connOutput) recycleHeld() {
	if o.held.Reset() {
		heldPool.Put(o.held)
	}
	o.held = nil
}

// holdFrom holds the output in W from the given offset onward until the log is committed up to W.WaitForPosition.
func (o *connOutput) holdFrom(from int) {
	if o.held == nil {
		o.held = heldPool.Get().(*changelog.OutputQueue)
	}
	out := o.W.Buf[from:]
	o.held.Add(out, o.W.WaitForPosition)
	o.gate.Log.Expedite(o.W.WaitForPosition)
	o.gate.held.Add(int64(len(out)))
	o.W.Buf = o.W.Buf[:from]
}

// EndFrame ends the frame that starts at the given offset in W; see Framed. Held frames stay in order, but frames that
// need not wait overtake them.
func (o *connOutput) EndFrame(from int) {
	if o.W.WaitForPosition != 0 && o.W.WaitForPosition > o.gate.Log.Committed() {
		o.holdFrom(from)
	}
	o.W.WaitForPosition = 0
}

// Log returns the node's log, or nil if it has none.
func (o *connOutput) Log() *changelog.Log { return o.gate.Log }

// AwaitCommit makes subsequent output wait until everything that the node has logged so far is committed.
func (o *connOutput) AwaitCommit() {
	if l := o.gate.Log; l != nil {
		o.W.WaitForPosition = max(o.W.WaitForPosition, l.Last())
	}
}

// SkipCommitWait undoes AwaitCommit for a reply that reveals nothing about the keyspace. It has no effect if W already
// holds other output, because that output may depend on the log.
func (o *connOutput) SkipCommitWait() {
	if len(o.W.Buf) == 0 {
		o.W.WaitForPosition = 0
	}
}

// overLimit reports whether so much data is waiting for a commit that the node must stop reading from the connection.
func (o *connOutput) overLimit() bool {
	return o.held != nil && backpressureLimits.Exceeded(o.held, o.gate.held.Load(), o.gate.Log)
}

// dropHeld discards the held output of a closed connection.
func (o *connOutput) dropHeld() {
	if o.held != nil {
		o.gate.held.Add(-int64(o.held.Len()))
		o.recycleHeld()
	}
}
