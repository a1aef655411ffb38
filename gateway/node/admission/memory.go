package admission

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
)

// EvictAndCheckOOM evicts keys if the node is over maxmemory, and reports whether it is still over the limit with
// nothing left to evict. A caller that holds a shard's mailbox lock passes that shard, and other callers pass nil.
func (c *Controller) EvictAndCheckOOM(locked *shard.Handle) bool {
	m := c.shards.Memory
	return m.OverLimit() && m.Reclaim(locked, &c.shards.Config().Eviction) == shard.OutOfMemory
}

// fullNodes tracks the peers that are out of memory. Each entry is the Unix time in milliseconds at which the peer's
// report expires unless it is repeated.
type fullNodes struct {
	latestExpiry atomic.Int64                          // of any peer's report
	expiries     [topology.MaxMembers + 1]atomic.Int64 // indexed by member number
}

// fullReportTTLMillis is how long a report of a full node or shard remains valid.
const fullReportTTLMillis = 5000

// ReportFull records whether a peer has reported that it is out of memory, and that it has used up its overdraft.
func (c *Controller) ReportFull(node topology.MemberNumber, full, overdrawn bool) {
	now := c.clock.UnixMilli()
	c.full.report(node, full, now)
	c.overdrawn.report(node, overdrawn, now)
}

func (f *fullNodes) report(node topology.MemberNumber, full bool, now int64) {
	var until int64
	if full {
		until = now + fullReportTTLMillis
		f.latestExpiry.Store(until)
	}
	f.expiries[node].Store(until)
}

// AnyOverdrawn reports whether this node or a peer has used up its overdraft; see ledger.Overdraft.
func (c *Controller) AnyOverdrawn() bool {
	now := c.clock.UnixMilli()
	return c.shards.Memory.Overdrawn() && !c.shards.Memory.Freeing() ||
		slices.ContainsFunc(c.shards.Topology.Load().Members, func(m topology.Member) bool {
			return c.overdrawn.expiries[m.Number].Load() >= now
		})
}

// PeerFull reports whether a peer has recently run out of memory, according to its own reports.
func (c *Controller) PeerFull(node topology.MemberNumber) bool {
	return c.PeerFullAt(node, c.clock.UnixMilli())
}

// PeerFullAt is like PeerFull, for a caller that has already read the clock. The time is in Unix milliseconds.
func (c *Controller) PeerFullAt(node topology.MemberNumber, now int64) bool {
	return c.full.expiries[node].Load() >= now
}

// AnyPeerFullAt reports whether PeerFullAt may be true for some peer.
func (c *Controller) AnyPeerFullAt(now int64) bool { return c.full.latestExpiry.Load() >= now }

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
	shards   []int
	diskFull bool
	expires  int64 // expiry time in Unix milliseconds
}

// ReportFullShards records which of a node's shards are full and whether its disk is, and updates Limits.FullShards
// and Limits.FullDisks. It may be called from any goroutine. A report expires unless it is repeated, because its node
// may have failed.
func (c *Controller) ReportFullShards(node topology.MemberNumber, shards []int, diskFull bool) {
	f, now := &c.fullShards, c.clock.UnixMilli()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reports == nil {
		f.reports = map[topology.MemberNumber]fullShardsReport{}
	}
	f.reports[node] = fullShardsReport{shards, diskFull, now + fullReportTTLMillis}
	var full []int
	var disks []topology.MemberNumber
	for reporter, report := range f.reports {
		if report.expires >= now {
			full = append(full, report.shards...)
			if report.diskFull {
				disks = append(disks, reporter)
			}
		}
	}
	slices.Sort(full)
	slices.Sort(disks)
	for {
		old := c.Limits()
		if slices.Equal(old.FullShards, full) && slices.Equal(old.FullDisks, disks) {
			return
		}
		next := *old
		next.FullShards, next.FullDisks = full, disks
		if c.limits.CompareAndSwap(old, &next) {
			return
		}
	}
}
