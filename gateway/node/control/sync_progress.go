package control

import "slices"

// SyncProgress summarizes the full syncs that give shards new replicas.
type SyncProgress struct {
	// Repairing counts the under-replicated shards that are getting a replica, and Replacing the other shards that are.
	Repairing int `json:"repairing"`
	Replacing int `json:"replacing"`
	// ETA is the estimated time at which the last of them is in sync, or 0 if that is unknown.
	ETA int64 `json:"eta"`
}

// SyncReport is the progress of the full sync from one primary to one replica.
type SyncReport struct {
	Shard              int   // one of the shards
	Millis             int64 // how long it has run
	KeysSent, KeysLeft int64
}

// count adds a shard to the totals.
func (p *SyncProgress) count(s *ShardStatus) {
	switch {
	case len(s.Syncing) == 0:
	case s.UnderReplicated:
		p.Repairing++
	default:
		p.Replacing++
	}
}

// EstimateSyncs sets the ETA of the full syncs by extrapolating their speed so far. The key counts of the shards must
// be set already. A sync reports only once it has sent a shard, so the others are assumed to share the same total
// speed when their turn comes.
func (st *ClusterStatus) EstimateSyncs(reports []SyncReport, now int64) {
	var keysPerMilli float64
	var keysLeft int64
	for _, r := range reports {
		if r.KeysSent == 0 || r.Millis == 0 || r.Shard >= len(st.Shards) {
			continue
		}
		if n := st.Node(st.Shards[r.Shard].Primary); n != nil && len(n.Syncing) > 0 {
			speed := float64(r.KeysSent) / float64(r.Millis)
			n.SyncETA = max(n.SyncETA, now+int64(float64(r.KeysLeft)/speed))
			st.Sync.ETA = max(st.Sync.ETA, n.SyncETA)
			keysPerMilli, keysLeft = keysPerMilli+speed, keysLeft+r.KeysLeft
		}
	}
	if keysPerMilli == 0 {
		return
	}
	for i := range st.Shards {
		if s := &st.Shards[i]; len(s.Syncing) > 0 && st.Node(s.Primary).SyncETA == 0 {
			keysLeft += max(s.Keys, 0) * int64(len(s.Syncing))
		}
	}
	st.Sync.ETA = max(st.Sync.ETA, now+int64(float64(keysLeft)/keysPerMilli))
}

// FullyReplicated returns the number of shards that are not under-replicated.
func (st *ClusterStatus) FullyReplicated() int {
	return len(slices.DeleteFunc(slices.Clone(st.Shards), func(s ShardStatus) bool { return s.UnderReplicated }))
}
