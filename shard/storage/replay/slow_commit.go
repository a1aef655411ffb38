package replay

import "slices"

const (
	// slowCommitBytes is the amount of staged changes whose commit takes a worker about ten milliseconds.
	slowCommitBytes = 8 << 20
	// minChunkBytes is the size from which a change is examined for staged changes, so that small ones pay nothing.
	minChunkBytes = 4 << 10
)

// MayCommitSlowly reports whether a transaction has staged so many changes that the short record of its commit can
// occupy a worker for seconds. That stays true until a call of AwaitCommit finds them gone.
func (r *Replay) MayCommitSlowly() bool {
	return slices.ContainsFunc(r.workers.list, func(w *worker) bool { return w.hasStaged.Load() })
}

// AwaitCommit is like Wait, and also updates MayCommitSlowly.
func (r *Replay) AwaitCommit() {
	r.Wait()
	if !r.hasLargePrepared() {
		for _, w := range r.workers.list {
			w.hasStaged.Store(false)
		}
	}
}
