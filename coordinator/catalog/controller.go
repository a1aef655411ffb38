package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// The times of the controller, in milliseconds of the leader's monotonic clock.
const (
	// settleTime is how long the members must not have changed before shards are moved to make their numbers even. So
	// several nodes that start one after the other cause one round of moves, and a restart of one causes none.
	settleTime = 3000
	// loadTime is the time between moves for load, so that the measured loads follow the last moves.
	loadMoveInterval = 60_000
	// slopeTime is how long the load must have been uneven without a break before shards are moved for it.
	// Members report their loads at different times, seconds apart. So while data is deleted and written anew,
	// loads seem uneven that are not.
	sizeImbalanceTime = 10_000
	// busyTime is slopeTime for uneven numbers of commands. A short burst would be over before its shards have moved.
	opsImbalanceTime = 30_000
	// voterPatience is how long a voter may be down before another member replaces it.
	voterReplaceTimeout = 5000
	// farewell is how long a learner that has left the cluster stays in the raft group, so that it learns of that.
	learnerRemovalDelay = 2000
)

const (
	// CopiesPatience is how many milliseconds a move waits for its target's copies: see LessSafe.
	ReplicaWaitTimeout = 5000
	// MaxVoters keeps the quorum small. With five, two may fail.
	MaxVoters = 5
	// MaxMoves is how many shards move at once. More would take more time from clients, and not end sooner.
	MaxMoves = 4
	// leastSlope is by how much the loads of two members may differ, in LoadUnits, before shards are moved for
	// it: 64 MiB. A smaller difference is not worth a move, for which clients wait.
	minSizeImbalance = 64 << 20 / LoadUnit
	// caughtUp is by how many entries a learner may lag behind and still become a voter.
	maxLearnerLag = 64
)

// View is what the controller sees besides the state.
type View struct {
	Now int64 // monotonic milliseconds
	// Alive tells whether gossip sees a member as alive; nil: all are.
	Alive func(id string) bool
	Raft  Raft
	// Loads may be nil.
	Loads *Loads
	At    int64 // Unix milliseconds, for entries
	// Sign returns what m's present process has said of itself last; false: nothing. nil: all have just been heard.
	LastHeartbeat func(m *Member) (HeartbeatInfo, bool)
}

// Sign is what the leader knows of a process from its last heartbeat.
type HeartbeatInfo struct {
	Age               int64  // milliseconds
	MaxClusterVersion uint32 // the newest cluster version that the process supports
}

// Raft describes the catalog's group, as its leader sees it.
type Raft struct {
	Self    uint64 // the leader's raft id
	Commit  uint64
	Pending bool // a change of the configuration is under way, or it is joint
	Peers   []Peer
}

// Peer is a replica of the group, also the leader.
type Peer struct {
	ID     uint64
	Voter  bool // else a learner
	Active bool // it has answered recently
	Match  uint64
}

// Action is something that the caller must do: a Propose, ConfChange or Transfer.
type Action interface{ String() string }

// Propose proposes an entry for the log.
type Propose struct {
	Entry       *Entry
	description string
}

// ConfKind is a kind of change of the group's configuration.
type ConfKind uint8

// The changes of a configuration. To make a voter a learner, it is added as one.
const (
	AddLearner ConfKind = iota
	AddVoter
	RemoveNode
)

// ConfChange changes the group's configuration by one node.
type ConfChange struct {
	Kind   ConfKind
	RaftID uint64
}

// Transfer hands the leadership to another voter.
type Transfer struct{ RaftID uint64 }

func (p Propose) String() string { return p.description }

func (c ConfChange) String() string {
	return [...]string{"add learner ", "add voter ", "remove "}[c.Kind] + fmt.Sprint(c.RaftID)
}

func (t Transfer) String() string { return fmt.Sprint("transfer to ", t.RaftID) }

// Controller decides what the cluster does next. It knows only the present state, and since when it has seen
// it. Each term of a leader has a new one.
type Controller struct {
	members          []memberState
	membersChangedAt int64
	lastLoadMoveAt   int64
	movedForLoad     bool
	imbalancedSince  int64 // since when the plan has had moves for load, if sloped
	imbalanced       bool
	downSince        map[uint64]int64 // by raft id
	nonMemberSince   map[uint64]int64 // raft ids of no member, since when
	issuedAt         map[string]int64 // times of actions
	proposedMoves    []proposedMove
}

// standing is the part of the state that must not change for settleTime.
type memberState struct {
	number      topology.MemberNumber
	incarnation uint64
	state       topology.State
	zone        string
}

// NewController returns a controller for a leader whose term begins now.
func NewController(now int64) *Controller {
	return &Controller{
		membersChangedAt: now, downSince: map[uint64]int64{}, nonMemberSince: map[uint64]int64{}, issuedAt: map[string]int64{},
	}
}

// Decide returns the actions that are due, in their order. It is to be called several times a second. It
// returns an action again if that has had no effect for some time.
func (c *Controller) Decide(s *State, v View) (actions []Action) {
	if s.clusterID == "" {
		return nil
	}
	c.observe(s, v)
	if a := c.nextConfChange(s, v); a != nil {
		actions = append(actions, a)
	}
	actions = append(actions, c.removeDrainedMembers(s, v)...)
	actions = append(actions, failoverActions(s, v)...)
	actions = append(actions, c.restartActions(s, v)...)
	actions = append(actions, raises(s, v)...)
	actions = append(actions, c.abortMoves(s, v)...)
	actions = append(actions, c.beginMoves(s, v)...)
	return slices.DeleteFunc(actions, func(a Action) bool { return c.recentlyIssued(a, v.Now) })
}

// Rebalance lets the next Decide begin moves for even numbers or loads without waiting.
func (c *Controller) Rebalance(now int64) {
	c.membersChangedAt = now - settleTime
	c.movedForLoad = false
	c.imbalanced, c.imbalancedSince = true, now-opsImbalanceTime
}

// observe updates since when things are as they are.
func (c *Controller) observe(s *State, v View) {
	members := make([]memberState, len(s.members))
	down := map[uint64]bool{}
	for i := range s.members {
		m := &s.members[i]
		members[i] = memberState{m.Number, m.Incarnation, m.State, m.Zone}
		down[m.RaftID] = m.State == topology.Down
	}
	if !slices.Equal(members, c.members) {
		c.members, c.membersChangedAt = members, v.Now
	}
	nonMember := map[uint64]bool{}
	for _, p := range v.Raft.Peers {
		nonMember[p.ID] = s.ByRaftID(p.ID) == nil
	}
	trackSince(c.downSince, down, v.Now)
	trackSince(c.nonMemberSince, nonMember, v.Now)
	maps.DeleteFunc(c.issuedAt, func(_ string, at int64) bool { return v.Now-at >= reproposeInterval })
	c.proposedMoves = slices.DeleteFunc(c.proposedMoves, func(b proposedMove) bool {
		return v.Now-b.at >= reproposeInterval || s.shards[b.shard].Epoch != b.epoch || s.shards[b.shard].MoveTarget != 0
	})
}

// since updates at, which has since when each key has been true.
func trackSince(at map[uint64]int64, active map[uint64]bool, now int64) {
	maps.DeleteFunc(at, func(id uint64, _ int64) bool { return !active[id] })
	for id, yes := range active { // the order has no effect
		if _, ok := at[id]; yes && !ok {
			at[id] = now
		}
	}
}

// repeated tells whether the same action was returned a moment ago.
func (c *Controller) recentlyIssued(a Action, now int64) bool {
	if _, ok := c.issuedAt[a.String()]; ok {
		return true
	}
	c.issuedAt[a.String()] = now
	return false
}

// alive tells whether a member is up in the catalog and for gossip.
func (v *View) alive(m *Member) bool {
	return m != nil && m.State != topology.Down && v.aliveInGossip(m)
}

// seen tells whether gossip sees a member as alive.
func (v *View) aliveInGossip(m *Member) bool { return v.Alive == nil || v.Alive(m.ID) }

// farewells ends the membership of members that were leaving, own nothing, and are gone. One that is still up
// has clients, and ends its membership itself.
func (c *Controller) removeDrainedMembers(s *State, v View) (actions []Action) {
	for i := range s.members {
		m := &s.members[i]
		if !m.Leaving || m.State != topology.Down || s.ShardCount(m.Number) > 0 {
			continue
		}
		if p := v.Raft.peer(m.RaftID); p == nil || !p.Voter {
			actions = append(actions, Propose{NewLeft(m.ID), "left " + m.ID})
		}
	}
	return actions
}
