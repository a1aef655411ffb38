package catalog

// LeaderTenure tracks how long a node that has not rejoined yet has been the catalog's leader.
type LeaderTenure struct {
	term  uint64
	since int64
}

// OutlastsLeases reports whether this node has been the leader in term for so long that all leases from earlier leaders
// have expired. The first call in a term starts the timer. It must be called only while the node is the leader. now is
// in monotonic milliseconds.
func (t *LeaderTenure) OutlastsLeases(term uint64, now int64) bool {
	if t.term != term {
		t.term, t.since = term, now
	}
	return now-t.since >= DownAfter
}
