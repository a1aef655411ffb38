package admission

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
)

// OutOfMemory evicts keys if the node is over maxmemory, and reports whether it is still over the limit with nothing
// left to evict. locked is the shard whose mailbox lock the caller holds, or nil.
func (c *Controller) OutOfMemory(locked *shard.Handle) bool {
	m := c.env.Memory
	return m.OverLimit() && m.Reclaim(locked, &c.env.Config.Load().Eviction) == shard.OutOfMemory
}

// fullNodes tracks the peers that are out of memory. Each entry is the Unix time in milliseconds at which the peer's
// report expires unless it is repeated.
type fullNodes struct {
	until atomic.Int64 // the latest expiry among nodes
	nodes [topology.MaxMembers + 1]atomic.Int64
}

// fullReportTTLMillis is how long a report of a full node or shard remains valid.
const fullReportTTLMillis = 5000

// ReportFull records whether a peer has reported that it is out of memory.
func (c *Controller) ReportFull(node topology.MemberNumber, full bool) {
	f, until := &c.full, int64(0)
	if full {
		until = time.Now().UnixMilli() + fullReportTTLMillis
		f.until.Store(until)
	}
	f.nodes[node].Store(until)
}

// HasMemory reports whether a peer has memory headroom, meaning that it has not recently reported being out of memory.
func (c *Controller) HasMemory(node topology.MemberNumber) bool {
	return !c.PeerFull(node, time.Now().UnixMilli())
}

// PeerFull is the opposite of HasMemory, for a caller that has already read the clock. now is in Unix milliseconds.
func (c *Controller) PeerFull(node topology.MemberNumber, now int64) bool {
	return c.full.nodes[node].Load() >= now
}

// AnyPeerFull reports whether PeerFull may be true for some peer.
func (c *Controller) AnyPeerFull(now int64) bool { return c.full.until.Load() >= now }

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
func (c *Controller) ReportFullShards(node topology.MemberNumber, shards []int) {
	f, now := &c.fullShards, time.Now().UnixMilli()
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
		old := c.Limits()
		if slices.Equal(old.FullShards, full) {
			return
		}
		next := *old
		if next.FullShards = full; c.limits.CompareAndSwap(old, &next) {
			return
		}
	}
}
