package saga

import (
	"runtime"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// ChunkLimits bounds how long a command on large values keeps other clients waiting. Such a command leaves the event
// loop, runs in coordinated mode with locks on its own keys only, and splits its work into short steps. Each step
// reads, looks up or stores one chunk of the elements.
type ChunkLimits struct {
	// MaxInline is the maximum number of elements that a program may handle on an event loop or while it holds mailbox
	// locks. It corresponds to a few milliseconds of work.
	MaxInline int
	// PerStep is how many elements each step handles when there are more than MaxInline. It corresponds to about a
	// millisecond of work.
	PerStep int
	// MaxInlineBytes and BytesPerStep are the same limits for the bytes of a string. MaxInlineBytes must exceed the
	// length of an embedded string, because a string that is stored in chunks has the raw encoding.
	MaxInlineBytes, BytesPerStep int
}

// DefaultChunkLimits holds the production limits. Tests lower them so that small values are chunked too.
var DefaultChunkLimits = ChunkLimits{
	MaxInline: engine.InlineElements, PerStep: 1 << 12, MaxInlineBytes: 4 << 20, BytesPerStep: 1 << 19,
}

// Mode tells a program how it is being run. The result is the same in every mode, but the best choice of steps is not.
type Mode struct{ t *Tx }

// Mode returns how the program is being run.
func (t *Tx) Mode() Mode { return Mode{t} }

// Coordinated reports whether the saga runs under a coordinator instead of inline.
func (m Mode) Coordinated() bool {
	_, ok := m.t.exec.(*run)
	return ok
}

// Local reports whether the steps on a key run on the program's own node. The result does not change during a run.
func (m Mode) Local(key []byte) bool {
	r, ok := m.t.exec.(*run)
	return !ok || r.topo.IsLocal(m.t.ShardOf(key))
}

// Logged reports whether the node writes its changes to a log, for a disk or for replicas.
func (m Mode) Logged() bool { return !m.t.env.Log.Disabled() }

// ThrottleLog waits briefly for the node's log to catch up with the chunks that the program has stored. It does nothing
// on an event loop.
func (m Mode) ThrottleLog() {
	if m.Logged() && !m.t.exec.mustNotBlock() {
		m.t.env.Log.Throttle()
	}
}

// Yield lets other goroutines run between two expensive rounds. Go's scheduler otherwise prefers the goroutines that
// those rounds wake to one that it has preempted, which may hold a shard. It does nothing on an event loop.
func (m Mode) Yield() {
	if !m.t.exec.mustNotBlock() {
		runtime.Gosched()
	}
}

// Scripted reports whether the command was called by a script.
func (m Mode) Scripted() bool { return m.t.scripted }

// RestartIfOnEventLoop moves the program off the event loop. If the program is running on one, RestartIfOnEventLoop
// does not return: the program is rolled back and runs again as an actor.
func (m Mode) RestartIfOnEventLoop() {
	if m.t.exec.mustNotBlock() {
		panic(escalate{})
	}
}

// RestartIfOverdue is like RestartIfOnEventLoop for a program that has used up its time slice.
func (m Mode) RestartIfOverdue() {
	if m.t.isOverdue() {
		panic(escalate{})
	}
}

// RestartIfInline gives the program a coordinator. If it has none, RestartIfInline does not return.
func (m Mode) RestartIfInline() {
	if !m.Coordinated() {
		panic(escalate{})
	}
}

// Topology returns the topology with which a coordinator routes the steps, or the latest one if the call is inline.
func (m Mode) Topology() *topology.Topology {
	if r, ok := m.t.exec.(*run); ok {
		return r.topo
	}
	return m.t.env.Topology.Load()
}

// DependOnLog makes the reply wait until the node's whole log is committed. A program must call it after it has read
// data without steps. The reply of a coordinator always waits for that.
func (m Mode) DependOnLog() {
	if r, ok := m.t.exec.(*Runner); ok {
		out := m.t.Call.Out
		out.WaitForPosition = max(out.WaitForPosition, r.logEnd())
	}
}

// Interleaved reports whether the program is part of an interleaved batch.
func (m Mode) Interleaved() bool {
	r, ok := m.t.exec.(*run)
	return ok && r.interleaved
}

// RestartIfInterleaved takes the program out of its interleaved batch. If the program is in one, RestartIfInterleaved
// does not return: the program is stopped and runs again individually.
func (m Mode) RestartIfInterleaved() {
	if m.Interleaved() {
		panic(escalate{})
	}
}

// RestartIfLarge reports whether n elements exceed MaxInline and should therefore be handled in chunks. In that case it
// first calls RestartIfOnEventLoop and RestartIfInterleaved, so it returns true only off the event loop and outside any
// interleaved batch. A program that cannot split its work calls it just for the restart.
func (m Mode) RestartIfLarge(n int) bool {
	if n <= m.t.env.Chunks.MaxInline {
		return false
	}
	m.RestartIfOnEventLoop()
	m.RestartIfInterleaved()
	return true
}
