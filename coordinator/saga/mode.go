package saga

// ChunkLimits bounds how long a command on large values keeps other clients waiting. Such a command leaves the event
// loop, runs in coordinated mode with locks on its own keys only, and splits its work into short steps. Each step
// reads, looks up or stores one chunk of the elements.
type ChunkLimits struct {
	// MaxInline is the maximum number of elements that a program may handle on an event loop or while it holds mailbox
	// locks. Handling that many takes a few milliseconds.
	MaxInline int
	// PerStep is how many elements each step handles when there are more than MaxInline. That takes about a
	// millisecond.
	PerStep int
}

// DefaultChunkLimits holds the production limits. Tests lower them so that small values are chunked too.
var DefaultChunkLimits = ChunkLimits{MaxInline: 1 << 14, PerStep: 1 << 12}

// Mode tells a program how it is being run. The result is the same in every mode, but the best choice of steps is not.
type Mode struct{ t *Tx }

// Mode returns how the program is being run.
func (t *Tx) Mode() Mode { return Mode{t} }

// Coordinated reports whether the saga runs under a coordinator instead of inline.
func (m Mode) Coordinated() bool {
	_, ok := m.t.exec.(*run)
	return ok
}

// Scripted reports whether the command was called by a script.
func (m Mode) Scripted() bool { return m.t.scripted }

// LeaveLoop returns only if the program is not running on an event loop. Otherwise the program is rolled back and runs
// again as an actor.
func (m Mode) LeaveLoop() {
	if m.t.exec.mustNotBlock() {
		panic(escalate{})
	}
}

// LeaveBatch returns only if the program is not part of a batch. Otherwise it is stopped and runs again by itself.
func (m Mode) LeaveBatch() {
	if r, ok := m.t.exec.(*run); ok && r.interleaved {
		panic(escalate{})
	}
}

// NeedsChunking reports whether the program should handle n elements in chunks. If n exceeds MaxInline, it first leaves
// the event loop and the batch.
func (m Mode) NeedsChunking(n int) bool {
	if n <= m.t.env.Chunks.MaxInline {
		return false
	}
	m.LeaveLoop()
	m.LeaveBatch()
	return true
}
