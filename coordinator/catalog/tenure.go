package catalog

// Reign tells a process that has not joined yet how long it has led the catalog.
type LeaderTenure struct {
	term  uint64
	since int64
}

// OutlastsLeases is called while the process leads, in a term. It tells whether the process has led for so long that each lease has ended
// which another leader has renewed.
func (r *LeaderTenure) OutlastsLeases(term uint64, now int64) bool {
	if r.term != term {
		r.term, r.since = term, now
	}
	return now-r.since >= DownAfter
}
