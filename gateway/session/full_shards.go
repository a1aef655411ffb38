package session

import (
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A shard that has reached data.Capacity rejects single-key writes on its own. It cannot reject a step in the middle of
// a transaction, so the gateway must reject the whole transaction before it starts. Every node therefore tracks which
// shards in the cluster are full. This information can be one tick old. The headroom above data.Capacity absorbs the
// writes that are admitted in that time.

// fullShards holds the latest report of full shards from each node, including this one.
type fullShards struct {
	mu      sync.Mutex
	reports map[topology.MemberNumber]fullShardsReport
}

type fullShardsReport struct {
	shards  []int
	expires int64 // expiry time in Unix milliseconds
}

// ReportFullShards records which of a node's shards are full, and updates Limits.FullShards. A report expires unless it
// is repeated, because its node may have failed. It may be called from any goroutine.
func (srv *Server) ReportFullShards(node topology.MemberNumber, shards []int) {
	f, now := &srv.admission.fullShards, time.Now().UnixMilli()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reports == nil {
		f.reports = map[topology.MemberNumber]fullShardsReport{}
	}
	f.reports[node] = fullShardsReport{shards, now + fullReportTTLMillis}
	var full []int
	for _, report := range f.reports {
		if report.expires >= now {
			full = append(full, report.shards...)
		}
	}
	slices.Sort(full)
	for {
		old := srv.Limits.Load()
		if slices.Equal(old.FullShards, full) {
			return
		}
		next := *old
		if next.FullShards = full; srv.Limits.CompareAndSwap(old, &next) {
			return
		}
	}
}
