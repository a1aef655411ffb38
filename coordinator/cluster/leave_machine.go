package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

const (
	// leaveTimeout is how long a leaving node waits for a catalog leader, or for down members to return and accept its
	// shards. The timeout is generous because an election takes a second and a slow machine can appear to be down.
	leaveTimeout = 10 * time.Second
	// leaveTimeoutWithDisk replaces leaveTimeout for a node that persists its data, which loses nothing by giving up.
	leaveTimeoutWithDisk = 5 * time.Second
	// stuckLeaveTimeout is how long a leave may make no progress, although the catalog works and moves may be running.
	// It does not apply to a node that has shards but no disk, because that node would lose data by giving up.
	stuckLeaveTimeout = 30 * time.Second
	// replacementTimeout is how long a node without shards or a disk waits for the replicas that it holds to be
	// replaced. It is long enough for a failover, in case their primary has just failed.
	replacementTimeout = 5 * time.Second
	// successorGrace is how long a node continues once no member is worth waiting for. When all members leave at once,
	// that lets the proposals in flight finish.
	successorGrace = 100 * time.Millisecond
	// moveSampleInterval is the longest time between two observations. Moves do not announce the bytes that they send.
	moveSampleInterval = time.Second
)

var errLeaveStuck = errors.New("the handoff has stopped making progress")

// leaveState is the state of a leaveMachine. A leave normally passes through leaveMarking, leaveDraining,
// leaveDisconnecting and leaveRemoving. It can give up in any state.
type leaveState int

const (
	leaveMarking       leaveState = iota // proposing to mark the node as leaving
	leaveRefused                         // no member accepts shards; waiting for the catalog to change
	leaveDraining                        // waiting for the leader to move the node's shards and its vote
	leaveStaying                         // proposing to cancel the drain, so that others can move their shards here
	leaveDisconnecting                   // waiting for the node's clients to finish
	leaveRemoving                        // proposing to remove the node
	leaveEnded                           // the node has been removed, or has given up
)

// leaveView is what a leaving node knows at one moment.
type leaveView struct {
	now         time.Time
	topo        *topology.Topology
	isVoter     bool
	leasedUntil time.Time // in the past if the node has no valid lease
	moves       []Move
	// failoverPending is set if the node may have the last copy of a failed primary's shard.
	failoverPending bool
	// alive and left report what gossip knows about a node ID.
	alive, left func(id string) bool
}

func (v *leaveView) hasShards() bool { return v.topo.Self != 0 && shardCount(v.topo, v.topo.Self) > 0 }

// hasData reports whether the cluster would lose a shard if the node were removed now.
func (v *leaveView) hasData() bool { return v.hasShards() || v.failoverPending }

// isBeingReplaced reports whether the node holds a replica of a primary that stays, and another member is about to
// take its place.
func (v *leaveView) isBeingReplaced() bool {
	return slices.ContainsFunc(v.topo.Assignments, func(a topology.Assignment) bool {
		isPending := func(n topology.MemberNumber) bool { return n == v.topo.Self || !a.InSync.Contains(n) }
		return a.InSync.Contains(v.topo.Self) && v.topo.Member(a.Primary).State == topology.Up &&
			a.Wanted.Filter(isPending).Len() > 0
	})
}

// leaveMachine decides the steps of one leave. It is deterministic. Its driver starts the operation of each state that
// the machine enters, if the state has one, and passes the result to finish. At most one operation runs at a time,
// because a state with an operation ends only through finish or by giving up.
type leaveMachine struct {
	hasDisk   bool
	savesData bool // the node has no disk, but saves the data if it is the last to stop

	state     leaveState
	err       error  // in leaveEnded, why the node has given up, or nil if it has been removed
	markEpoch uint64 // the catalog epoch at which leaveMarking began

	began       time.Time
	leasedUntil time.Time
	idleSince   time.Time // since when the node has had shards while none was moving; zero otherwise
	emptySince  time.Time // since when the node has been draining without shards; zero otherwise
	aloneSince  time.Time // since when no member has been worth waiting for; zero otherwise
	progress    leaveProgress
}

func newLeaveMachine(hasDisk, savesData bool, v *leaveView) *leaveMachine {
	return &leaveMachine{
		hasDisk: hasDisk, savesData: savesData && !hasDisk, state: leaveMarking, markEpoch: v.topo.Epoch,
		began: v.now, leasedUntil: v.now, progress: leaveProgress{at: v.now},
	}
}

// finish receives the result of the current state's operation. It must not be called in leaveEnded. The driver must
// call observe next.
func (m *leaveMachine) finish(err error, v *leaveView) {
	switch {
	case m.state == leaveMarking && errors.Is(err, catalog.NoEligibleMember):
		m.state = leaveRefused
	case m.state == leaveRemoving && errors.Is(err, catalog.UnknownMember): // An earlier attempt has succeeded.
		m.state = leaveEnded
	case err != nil || m.state == leaveRemoving:
		m.state, m.err = leaveEnded, err
	case m.state == leaveMarking:
		m.state = leaveDraining
	case m.state == leaveStaying:
		m.state, m.markEpoch = leaveMarking, v.topo.Epoch
	case m.state == leaveDisconnecting && v.hasData(): // A primary has failed in the meantime.
		m.state = leaveDraining
	case m.state == leaveDisconnecting:
		m.state = leaveRemoving
	}
}

// observe advances the machine. The driver must call it again when the catalog, Raft's status or gossip changes, and at
// the latest at the returned time.
func (m *leaveMachine) observe(v *leaveView) (next time.Time) {
	m.emptySince = heldSince(m.emptySince, m.state == leaveDraining && !v.hasShards(), v.now)
	awaitsReplacement := !m.hasDisk && v.isBeingReplaced() && v.now.Sub(m.emptySince) < replacementTimeout
	switch {
	case m.state == leaveEnded:
		return next
	case m.state == leaveRefused && v.topo.Epoch != m.markEpoch:
		m.state, m.markEpoch = leaveMarking, v.topo.Epoch
	case m.state == leaveDraining && !v.hasData() && !v.isVoter && !awaitsReplacement:
		m.state = leaveDisconnecting
	case m.state == leaveDraining && m.savesData && mustStay(v.topo):
		m.state = leaveStaying
	}
	return m.checkDeadlines(v)
}

// checkDeadlines ends a leave that cannot succeed. Otherwise it returns when that must be checked again.
func (m *leaveMachine) checkDeadlines(v *leaveView) (next time.Time) {
	timeout := leaveTimeout
	if m.hasDisk {
		timeout = leaveTimeoutWithDisk
	}
	next = v.now.Add(moveSampleInterval)
	expired := func(since time.Time, limit time.Duration) bool {
		deadline := since.Add(limit)
		if deadline.After(v.now) && deadline.Before(next) {
			next = deadline
		}
		return !since.IsZero() && !deadline.After(v.now)
	}
	moving := slices.ContainsFunc(v.topo.Assignments, func(a topology.Assignment) bool { return a.MoveTarget != 0 })
	m.idleSince = heldSince(m.idleSince, v.hasShards() && !moving, v.now)
	m.aloneSince = heldSince(m.aloneSince, m.noMemberRemains(v, !expired(m.began, timeout)), v.now)
	if v.leasedUntil.After(m.leasedUntil) {
		m.leasedUntil = v.leasedUntil
	}
	m.progress.observe(v.topo.LayoutVersion(), v.moves, v.now)
	switch {
	case m.hasDisk && expired(m.idleSince, timeout): // The other members probably lack the memory.
		m.state, m.err = leaveEnded, catalog.NoEligibleMember
	case expired(m.aloneSince, successorGrace):
		m.state, m.err = leaveEnded, catalog.NoEligibleMember
	case expired(m.leasedUntil, timeout):
		m.state, m.err = leaveEnded, errNoLeader
	case (m.hasDisk || !v.hasShards()) && expired(m.progress.at, stuckLeaveTimeout):
		m.state, m.err = leaveEnded, errLeaveStuck
	}
	return next
}

// heldSince returns since when a condition has held, or the zero time if it does not hold now. since is the previous
// result.
func heldSince(since time.Time, holds bool, now time.Time) time.Time {
	switch {
	case !holds:
		return time.Time{}
	case since.IsZero():
		return now
	}
	return since
}

// noMemberRemains reports whether no other data node is worth waiting for. If this node has a disk, it waits only for
// members that are up and responsive, and that have a disk too while it has shards. Without a disk it waits for members
// that are up, for down members if includeDown is set, and for leaving members with shards if it saves the data.
func (m *leaveMachine) noMemberRemains(v *leaveView, includeDown bool) bool {
	return !slices.ContainsFunc(v.topo.Members, func(other topology.Member) bool {
		switch {
		case other.Number == v.topo.Self || other.Witness || v.left(other.ID):
			return false
		case m.hasDisk:
			return other.State == topology.Up && v.alive(other.ID) && (other.DiskID != 0 || !v.hasShards())
		}
		return other.State == topology.Up || other.State == topology.Down && includeDown ||
			other.State == topology.Leaving && m.savesData && shardCount(v.topo, other.Number) > 0
	})
}

// mustStay reports whether this node must stay to collect the other members' shards. That is the case if no member
// accepts shards, and this node has the lowest number among the leaving members that still have shards.
func mustStay(topo *topology.Topology) bool {
	return !slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
		return m.AcceptsShards() ||
			m.State == topology.Leaving && m.Number < topo.Self && shardCount(topo, m.Number) > 0
	})
}

// leaveProgress tracks when a leave last advanced. It advances when any shard changes its primary, or when one of this
// node's moves gets further than before. A move that keeps starting over therefore does not count.
type leaveProgress struct {
	at       time.Time
	layout   uint64
	mostSent map[int]int64 // in bytes, by shard
}

func (p *leaveProgress) observe(layout uint64, moves []Move, now time.Time) {
	if layout != p.layout {
		*p = leaveProgress{at: now, layout: layout, mostSent: map[int]int64{}}
	}
	for _, m := range moves {
		if m.Bytes > p.mostSent[m.Shard] {
			p.at, p.mostSent[m.Shard] = now, m.Bytes
		}
	}
}
