package saga

// KillResult reports what KillSlow found and did.
type KillResult struct {
	Running, Slow, Killed int
	// Oldest is the start time of the longest-running script in Unix milliseconds, or 0 if none is running.
	Oldest int64
}

// KillSlow kills every slow script of the given kind, unless the script has already written. Unlike Kill, it does not
// fall back to the oldest script, because in a cluster the oldest script may be on another node.
func (st *ScriptTracker) KillSlow(kind ScriptKind) (result KillResult) {
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, s := range st.ofKind(kind) {
		result.Running++
		if result.Oldest == 0 || s.since < result.Oldest {
			result.Oldest = s.since
		}
		if !s.slow {
			continue
		}
		result.Slow++
		if !s.wrote {
			s.kill.Store(true)
			result.Killed++
		}
	}
	return result
}
