package leave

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
	// SampleInterval is the longest time between two observations. Moves do not announce the bytes that they send.
	SampleInterval = time.Second
)

var errStuck = errors.New("the handoff has stopped making progress")

// State is the state of a Machine. A leave normally passes through Marking, Draining, Disconnecting and Removing. It
// can give up in any state.
type State int

// The states of a Machine.
const (
	Marking       State = iota // proposing to mark the node as leaving
	Refused                    // no member accepts shards; waiting for the catalog to change
	Draining                   // waiting for the leader to move the node's shards and its vote
	Staying                    // proposing to cancel the drain, so that others can move their shards here
	Disconnecting              // waiting for the node's clients to finish
	Removing                   // proposing to remove the node
	Ended                      // the node has been removed, or has given up
)

// View is what a leaving node knows at one moment.
type View struct {
	Now         time.Time
	Topology    *topology.Topology
	IsVoter     bool
	LeasedUntil time.Time // in the past if the node has no valid lease
	Moves       []Move
	// FailoverPending is set if the node may have the last copy of a failed primary's shard.
	FailoverPending bool
	// Alive and Left report what gossip knows about a node ID.
	Alive, Left func(id string) bool
}

// Move is the progress of one of the node's outgoing moves or full syncs.
type Move struct {
	Shard int
	Bytes int64 // sent so far
}

func (v *View) hasShards() bool {
	return v.Topology.Self != 0 && v.Topology.ShardCount(v.Topology.Self) > 0
}

// hasData reports whether the cluster would lose a shard if the node were removed now.
func (v *View) hasData() bool { return v.hasShards() || v.FailoverPending }

// isBeingReplaced reports whether the node holds a replica of a primary that stays, and another member is about to
// take its place.
func (v *View) isBeingReplaced() bool {
	return slices.ContainsFunc(v.Topology.Assignments, func(a topology.Assignment) bool {
		isPending := func(n topology.MemberNumber) bool { return n == v.Topology.Self || !a.InSync.Contains(n) }
		return a.InSync.Contains(v.Topology.Self) && v.Topology.Member(a.Primary).State == topology.Up &&
			a.Wanted.Filter(isPending).Len() > 0
	})
}

// Machine decides the steps of one leave. It is deterministic. Its driver starts the operation of each state that
// the machine enters, if the state has one, and passes the result to Finish. At most one operation runs at a time,
// because a state with an operation ends only through Finish or by giving up.
type Machine struct {
	hasDisk   bool
	savesData bool // the node has no disk, but saves the data if it is the last to stop

	state     State
	err       error  // in Ended, why the node has given up, or nil if it has been removed
	markEpoch uint64 // the catalog epoch at which Marking began

	began       time.Time
	leasedUntil time.Time
	idleSince   time.Time // since when the node has had shards while none was moving; zero otherwise
	emptySince  time.Time // since when the node has been draining without shards; zero otherwise
	aloneSince  time.Time // since when no member has been worth waiting for; zero otherwise
	progress    progress
}

// NewMachine returns a Machine in the state Marking. savesData means that a node without a disk saves the data if it is
// the last to stop.
func NewMachine(hasDisk, savesData bool, v *View) *Machine {
	return &Machine{
		hasDisk: hasDisk, savesData: savesData && !hasDisk, state: Marking, markEpoch: v.Topology.Epoch,
		began: v.Now, leasedUntil: v.Now, progress: progress{at: v.Now},
	}
}

// State returns the current state.
func (m *Machine) State() State { return m.state }

// Err returns why the node has given up. It is nil before Ended, and if the node has been removed.
func (m *Machine) Err() error { return m.err }

// Finish receives the result of the current state's operation. It must not be called in Ended. The driver must
// call Observe next.
func (m *Machine) Finish(err error, v *View) {
	switch {
	case m.state == Marking && errors.Is(err, catalog.NoEligibleMember):
		m.state = Refused
	case m.state == Removing && errors.Is(err, catalog.UnknownMember): // An earlier attempt has succeeded.
		m.state = Ended
	case err != nil || m.state == Removing:
		m.state, m.err = Ended, err
	case m.state == Marking:
		m.state = Draining
	case m.state == Staying:
		m.state, m.markEpoch = Marking, v.Topology.Epoch
	case m.state == Disconnecting && v.hasData(): // A primary has failed in the meantime.
		m.state = Draining
	case m.state == Disconnecting:
		m.state = Removing
	}
}

// Observe advances the machine. The driver must call it again when the catalog, Raft's status or gossip changes, and at
// the latest at the returned time.
func (m *Machine) Observe(v *View) (next time.Time) {
	m.emptySince = heldSince(m.emptySince, m.state == Draining && !v.hasShards(), v.Now)
	awaitsReplacement := !m.hasDisk && v.isBeingReplaced() && v.Now.Sub(m.emptySince) < replacementTimeout
	switch {
	case m.state == Ended:
		return next
	case m.state == Refused && v.Topology.Epoch != m.markEpoch:
		m.state, m.markEpoch = Marking, v.Topology.Epoch
	case m.state == Draining && !v.hasData() && !v.IsVoter && !awaitsReplacement:
		m.state = Disconnecting
	case m.state == Draining && m.savesData && mustStay(v.Topology):
		m.state = Staying
	}
	return m.checkDeadlines(v)
}

// checkDeadlines ends a leave that cannot succeed. Otherwise it returns when that must be checked again.
func (m *Machine) checkDeadlines(v *View) (next time.Time) {
	timeout := leaveTimeout
	if m.hasDisk {
		timeout = leaveTimeoutWithDisk
	}
	next = v.Now.Add(SampleInterval)
	expired := func(since time.Time, limit time.Duration) bool {
		deadline := since.Add(limit)
		if deadline.After(v.Now) && deadline.Before(next) {
			next = deadline
		}
		return !since.IsZero() && !deadline.After(v.Now)
	}
	moving := slices.ContainsFunc(v.Topology.Assignments, func(a topology.Assignment) bool { return a.MoveTarget != 0 })
	m.idleSince = heldSince(m.idleSince, v.hasShards() && !moving, v.Now)
	m.aloneSince = heldSince(m.aloneSince, m.noMemberRemains(v, !expired(m.began, timeout)), v.Now)
	if v.LeasedUntil.After(m.leasedUntil) {
		m.leasedUntil = v.LeasedUntil
	}
	m.progress.observe(v.Topology.LayoutVersion(), v.Moves, v.Now)
	switch {
	case m.hasDisk && expired(m.idleSince, timeout): // The other members probably lack the memory.
		m.state, m.err = Ended, catalog.NoEligibleMember
	case expired(m.aloneSince, successorGrace):
		m.state, m.err = Ended, catalog.NoEligibleMember
	case expired(m.leasedUntil, timeout):
		m.state, m.err = Ended, catalog.ErrNoLeader
	case (m.hasDisk || !v.hasShards()) && expired(m.progress.at, stuckLeaveTimeout):
		m.state, m.err = Ended, errStuck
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
func (m *Machine) noMemberRemains(v *View, includeDown bool) bool {
	return !slices.ContainsFunc(v.Topology.Members, func(other topology.Member) bool {
		switch {
		case other.Number == v.Topology.Self || other.Witness || v.Left(other.ID):
			return false
		case m.hasDisk:
			return other.State == topology.Up && v.Alive(other.ID) && (other.DiskID != 0 || !v.hasShards())
		}
		return other.State == topology.Up || other.State == topology.Down && includeDown ||
			other.State == topology.Leaving && m.savesData && v.Topology.ShardCount(other.Number) > 0
	})
}

// mustStay reports whether this node must stay to collect the other members' shards. That is the case if no member
// accepts shards, and this node has the lowest number among the leaving members that still have shards.
func mustStay(topo *topology.Topology) bool {
	return !slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
		return m.AcceptsShards() ||
			m.State == topology.Leaving && m.Number < topo.Self && topo.ShardCount(m.Number) > 0
	})
}

// progress tracks when a leave last advanced. It advances when any shard changes its primary, or when one of this
// node's moves gets further than before. A move that keeps starting over therefore does not count.
type progress struct {
	at       time.Time
	layout   uint64
	mostSent map[int]int64 // in bytes, by shard
}

func (p *progress) observe(layout uint64, moves []Move, now time.Time) {
	if layout != p.layout {
		*p = progress{at: now, layout: layout, mostSent: map[int]int64{}}
	}
	for _, m := range moves {
		if m.Bytes > p.mostSent[m.Shard] {
			p.at, p.mostSent[m.Shard] = now, m.Bytes
		}
	}
}
