package session

import (
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A shard that has reached data.Capacity refuses single-key writes by itself. The steps of a transaction cannot fail in
// that way, so a gateway must refuse the whole transaction before it begins. Every node therefore knows which shards of
// the cluster are full. That knowledge is a tick old, which the reserve above data.Capacity allows for.

// fullShards is what the nodes of the cluster, including this one, have reported about their shards.
type fullShards struct {
	mu      sync.Mutex
	reports map[topology.MemberNumber]fullShardsReport
}

type fullShardsReport struct {
	shards  []int
	expires int64 // the Unix time in milliseconds at which the report expires
}

// NoteFullShards records which of a node's shards are full, and updates Limits.FullShards. A report expires unless it is
// repeated, because its node may have failed. It may be called from any goroutine.
func (srv *Server) ReportFullShards(node topology.MemberNumber, shards []int) {
	f, now := &srv.admission.fullShards, time.Now().UnixMilli()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reports == nil {
		f.reports = map[topology.MemberNumber]fullShardsReport{}
	}
	f.reports[node] = fullShardsReport{shards, now + fullReportTTLMillis}
	var all []int
	for _, report := range f.reports {
		if report.expires >= now {
			all = append(all, report.shards...)
		}
	}
	slices.Sort(all)
	for {
		old := srv.Limits.Load()
		if slices.Equal(old.FullShards, all) {
			return
		}
		next := *old
		if next.FullShards = all; srv.Limits.CompareAndSwap(old, &next) {
			return
		}
	}
}
