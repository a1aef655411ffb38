package saga

// Killing is what KillSlow has found and done.
type KillResult struct {
	Running, Slow, Killed int
	// Oldest is since when the one that runs for the longest does, Unix milliseconds,
	// 0: none runs.
	Oldest int64
}

// KillSlow ends the scripts of a kind that are slow, but for those that have written: where
// there are several nodes, which script is to end depends on all of them.
func (r *ScriptTracker) KillSlow(kind ScriptKind) (k KillResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.ofKind(kind) {
		k.Running++
		if k.Oldest == 0 || s.since < k.Oldest {
			k.Oldest = s.since
		}
		if !s.slow {
			continue
		}
		if k.Slow++; !s.wrote {
			s.kill.Store(true)
			k.Killed++
		}
	}
	return k
}
