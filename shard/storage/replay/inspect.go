package replay

// LastEpoch returns the last epoch in which the primary served shard n, or 0.
func (r *Replay) LastEpoch(n int) uint64 {
	if s := r.shards[n]; s != nil {
		return s.epoch
	}
	return 0
}

// MarkUnsaved sets Data.Unsaved on all shards. On those that are arriving, it also sets Data.NeverSaved.
func (r *Replay) MarkUnsaved() {
	for _, s := range r.shards { // iteration order does not matter
		if s.data != nil {
			s.data.Unsaved = true
		}
		if s.arriving != nil {
			s.arriving.Unsaved, s.arriving.NeverSaved = true, true
		}
	}
}
