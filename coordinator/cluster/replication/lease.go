package replication

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// Every acknowledgement grants the primary a read lease, and a promoted replica waits out its grants. A failover to an
// in-sync replica is therefore safe at any moment. See docs/internals/failover.md and bench/models/lease.pml.

const (
	// readLease is how long the primary may serve reads after sending a frame that the replica has acknowledged.
	readLease = 200 * time.Millisecond
	// promotionDelay is how long after its last acknowledgement a replica may open the primary's shards. It covers the
	// lease, the time for which a read-only transaction relies on locks that it took under the lease, and a margin for
	// clocks that run at different rates.
	promotionDelay = readLease + catalog.MinRestartTime*time.Millisecond + 50*time.Millisecond
	// minRenewalInterval limits how often a busy link renews its lease, because each renewal takes the log's mutex.
	minRenewalInterval = 10 * time.Millisecond
	// idleInterval is how long a link must have gone without a renewal for the next tick to send a heartbeat.
	idleInterval = 50 * time.Millisecond
)

// leaseRenewal tracks the frame whose acknowledgement will renew a link's lease. It is guarded by the link's mutex.
type leaseRenewal struct {
	clock   *clock.Clock
	pending bool
	offset  uint64        // the number of bytes that were sent before the frame
	sentAt  time.Duration // by clock.Elapsed
}

// beforeSend is called before a frame is sent at the given offset.
func (r *leaseRenewal) beforeSend(offset uint64) {
	if r.pending {
		return
	}
	if now := r.clock.Elapsed(); now-r.sentAt >= minRenewalInterval {
		r.pending, r.offset, r.sentAt = true, offset, now
	}
}

// renewLease extends the log's read lease if the replica has acknowledged the pending renewal. The caller must hold
// l.mu.
func (l *replicaLink) renewLease(received uint64) {
	if r := &l.renewal; r.pending && received > r.offset {
		r.pending = false
		if l.synchronous {
			l.log.GrantLease(r.clock, r.sentAt+readLease)
		}
	}
}

// sendHeartbeatIfIdle keeps the lease of an idle link alive, and shows the replica that its primary is running. It
// also lets the replica apply the last records that it has received.
func (l *replicaLink) sendHeartbeatIfIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := &l.renewal; (l.synchronous || l.commits.hasNews()) && !r.pending &&
		r.clock.Elapsed()-r.sentAt >= idleInterval {
		l.sendCommit()
	}
}

// grantTime is the time of this node's last acknowledgement to one primary, in nanoseconds of Clock.Elapsed. The
// Manager keeps it, because it must outlive the primary's replicas.
type grantTime = atomic.Int64

// lastGrantTo returns the grantTime of a primary.
func (mgr *Manager) lastGrantTo(primary topology.IncarnationID) *grantTime {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.grants[primary] == nil {
		mgr.grants[primary] = &grantTime{}
	}
	return mgr.grants[primary]
}

// waitOutLeases waits until the leases that this node has granted to ended incarnations have expired. Their replicas
// must have ended already, so that they grant no more. It covers all such incarnations, because the failed primary may
// itself have been promoted a moment ago. It also covers the grants of this node's previous incarnation.
func (mgr *Manager) waitOutLeases(topo *topology.Topology) {
	mgr.mu.Lock()
	last := mgr.startedAt
	for primary, grant := range mgr.grants { // iteration order does not matter
		if topo.IncarnationEnded(primary) {
			last = max(last, time.Duration(grant.Load()))
		}
	}
	mgr.mu.Unlock()
	for end := last + promotionDelay; mgr.opts.Clock.Elapsed() < end; {
		time.Sleep(end - mgr.opts.Clock.Elapsed())
	}
}

// assertLeaseExpired panics if a failed primary may still hold a read lease from this node. That would be the case if
// its replica had sent another acknowledgement during waitOutLeases.
func (mgr *Manager) assertLeaseExpired(primary topology.IncarnationID) {
	mgr.mu.Lock()
	grant := mgr.grants[primary]
	mgr.mu.Unlock()
	if grant == nil {
		return
	}
	if age := mgr.opts.Clock.Elapsed() - time.Duration(grant.Load()); age < promotionDelay {
		panic(fmt.Sprintf("replication: log %d is taken over %v after it was granted a lease", primary, age))
	}
}

// closedLinkGrace is how long a link must have been closed before its primary is suspected. It lets a primary that has
// closed the link on purpose drop the replica first, and keeps a replica that is failing together with its primary from
// being promoted. It is shorter than promotionDelay by more than a tick, so it normally adds no delay on a busy link.
// On an idle link it can delay the promotion, because promotionDelay runs from the last acknowledgement, which may have
// been sent a tick before the link closed.
const closedLinkGrace = 200 * time.Millisecond

// Suspects returns the primaries whose links have closed or have been silent for the given time, and that this node
// could help to replace right away. It does not block.
func (mgr *Manager) Suspects(silence time.Duration) (primaries []topology.IncarnationID) {
	topo, now := mgr.opts.Topology.Load(), mgr.opts.Clock.Elapsed()
	for _, r := range mgr.inSyncReplicas(topo) {
		lost := r.disconnectedFor(closedLinkGrace) || now-time.Duration(r.lastGrant.Load()) >= silence
		n := r.primary.Member
		if lost && topo.HoldsShardOf(n, topo.Self) && topo.CanFailOver(n) && r.failure.Load() == nil {
			primaries = append(primaries, r.primary.IncarnationID)
		}
	}
	return primaries
}
