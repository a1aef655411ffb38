package saga

// Slices bound for how long a command on large values keeps others waiting. It leaves the event loop and goes by
// messages, with locks on its own keys only, and each of its steps is short: a step reads, looks up or stores a slice.
type SliceLimits struct {
	// Most is how many elements a program may handle on an event loop, or while it owns its shards. That takes some
	// milliseconds.
	MaxInline int
	// Slice is how many elements a step handles if there are more. That takes about a millisecond.
	PerStep int
}

// UsualSlices is what nodes have. Tests have less, so that small values are handled in slices, too.
var DefaultSliceLimits = SliceLimits{MaxInline: 1 << 14, PerStep: 1 << 12}

// Way tells a program how it is being run. The result of a program is the same either way, but the best choice of steps is not.
type Mode struct{ t *Tx }

// Way returns how the program is being run.
func (t *Tx) Mode() Mode { return Mode{t} }

// ByMessages tells whether the saga runs by messages, not inline.
func (w Mode) Coordinated() bool {
	_, ok := w.t.exec.(*run)
	return ok
}

// Scripted tells whether a script has called the command.
func (w Mode) Scripted() bool { return w.t.scripted }

// LeaveLoop returns only if no event loop waits for the program. Otherwise the program is undone, and runs again as an actor.
func (w Mode) LeaveLoop() {
	if w.t.exec.mustNotBlock() {
		panic(escalate{})
	}
}

// LeaveGroup returns only if the program is in no group. Otherwise it is stopped, and runs again by itself.
func (w Mode) LeaveBatch() {
	if r, ok := w.t.exec.(*run); ok && r.interleaved {
		panic(escalate{})
	}
}

// Long tells whether the program is to handle n elements in slices. With so many it leaves its event loop and its group first.
func (w Mode) NeedsSlicing(n int) bool {
	if n <= w.t.env.Slices.MaxInline {
		return false
	}
	w.LeaveLoop()
	w.LeaveBatch()
	return true
}
