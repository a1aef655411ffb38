package saga

// KillResult reports what KillSlow found and did.
type KillResult struct {
	Running, Slow, Killed int
	// Oldest is the start time of the longest-running script in Unix milliseconds, or 0 if none is running.
	Oldest int64
}

// KillSlow kills the slow scripts of a kind that have not written. Unlike Kill, it does not fall back to the oldest
// script, because in a cluster that choice depends on all nodes.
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
