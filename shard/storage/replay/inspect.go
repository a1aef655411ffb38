package replay

// LastEpoch returns the last epoch in which the primary served shard n, or 0.
func (r *Replay) LastEpoch(n int) uint64 {
	if s := r.shards[n]; s != nil {
		return s.epoch
	}
	return 0
}

// FinishedMove returns the number of the move by which all data of shard n has arrived, if the log has yet to open the
// shard with it. Otherwise it returns 0.
func (r *Replay) FinishedMove(n int) uint64 {
	if s := r.shards[n]; s != nil {
		return s.finishedMove
	}
	return 0
}
