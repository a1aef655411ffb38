package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// Controller timings, in milliseconds on the leader's monotonic clock.
const (
	// settleTime is how long the members and their capacities must be stable before shards are moved to even out the
	// slots. Several nodes that start in quick succession then cause a single round of moves. A quick restart causes
	// none, and neither does a new maxmemory, which the members report at different times.
	settleTime = 3000
	// slowSyncTime is the value of Raft.SyncTime from which shards are neither balanced nor split, unless an operator
	// has asked for that within loadMoveInterval. A shard's clients wait for the entry that ends its move.
	slowSyncTime = 500
	// loadMoveInterval is how long moves that balance traffic wait after any move for load, so that the reported
	// command rates reflect it.
	loadMoveInterval = 60_000
	// sizeImbalanceTime is how long data sizes must be continuously unbalanced before shards are moved. Members report
	// at different times, seconds apart, so sizes can appear unbalanced while data is being deleted and rewritten.
	sizeImbalanceTime = 10_000
	// opsImbalanceTime is how long command rates must be continuously unbalanced before shards are moved. It exceeds
	// sizeImbalanceTime because a short burst would end before the shards had moved.
	opsImbalanceTime = 30_000
	// replanInterval is how long a plan is used even if the loads have changed. It limits the work that fluctuating
	// loads cause, and keeps them from invalidating every plan before it arrives.
	replanInterval = 1000
	// voterReplaceTimeout is how long a voter may be down before another member replaces it.
	voterReplaceTimeout = 5000
	// learnerRemovalDelay is how long a node stays in the Raft group after leaving the cluster, so that it can receive
	// the entry that removed it.
	learnerRemovalDelay = 2000
)

const (
	// MaxVoters limits the number of Raft voters, to keep the quorum small. Five voters tolerate two failures.
	MaxVoters = 5
	// maxLearnerLag is how many entries a learner may be behind and still be promoted to voter.
	maxLearnerLag = 64
)

// View holds the controller's inputs other than the catalog state.
type View struct {
	Now int64 // monotonic milliseconds
	// Alive reports whether gossip considers a member alive. If Alive is nil, all members are assumed to be alive.
	Alive func(id string) bool
	// IncarnationAlive reports whether gossip sees m's current incarnation. A nil function counts as false.
	IncarnationAlive func(m *Member) bool
	Raft             Raft
	// Loads holds the shards' reported loads. It may be nil.
	Loads *Loads
	// LacksOwnReport is set until Loads has the leader's own resources. After a restart of the cluster, the leader
	// cannot tell before then whether the members have limits.
	LacksOwnReport bool
	At             int64 // timestamp for entries, in Unix milliseconds
	// LastHeartbeat returns the latest heartbeat from m's current incarnation, or false if there is none. If
	// LastHeartbeat is nil, every member is assumed to have just sent a heartbeat.
	LastHeartbeat func(m *Member) (HeartbeatInfo, bool)
}

// HeartbeatInfo describes the latest heartbeat that the leader received from an incarnation.
type HeartbeatInfo struct {
	Age               int64  // milliseconds
	MaxClusterVersion uint32 // the newest cluster version that the process supports
	DurableOffset     uint64 // the offset up to which the process has synced its journal
}

// Raft describes the catalog's Raft group as its leader sees it.
type Raft struct {
	Self     uint64 // the leader's Raft ID
	Commit   uint64
	Pending  bool // a configuration change is in progress, or the configuration is joint
	Peers    []Peer
	SyncTime int64 // how long the leader's log takes to sync, in milliseconds
}

// Peer is a node of the Raft group, which may be the leader itself.
type Peer struct {
	ID     uint64
	Voter  bool // false for a learner
	Active bool // the peer has responded recently
	Match  uint64
}

// Action is a step that the caller must perform: a Propose, ChangeMode, ConfChange or Transfer.
type Action interface{ String() string }

// Propose asks the caller to propose an entry.
type Propose struct {
	Entry       *Entry
	description string
}

// ConfKind is the type of a Raft configuration change.
type ConfKind uint8

// Configuration changes. AddLearner also demotes an existing voter.
const (
	AddLearner ConfKind = iota
	AddVoter
	RemoveNode
)

// ConfChange asks the caller to change one node's role in the Raft group.
type ConfChange struct {
	Kind   ConfKind
	RaftID uint64
}

// Transfer asks the caller to transfer leadership to another voter.
type Transfer struct{ RaftID uint64 }

func (p Propose) String() string { return p.description }

func (c ConfChange) String() string {
	return [...]string{"add learner ", "add voter ", "remove "}[c.Kind] + fmt.Sprint(c.RaftID)
}

func (t Transfer) String() string { return fmt.Sprint("transfer leadership to ", t.RaftID) }

// Controller decides what the cluster should do next. It depends only on the current state and on how long it has
// observed that state. A leader creates a new Controller for each term.
type Controller struct {
	members          []memberState
	membersChangedAt int64
	capacities       []int64 // of the members, in bytes
	settledAt        int64   // when the members and their capacities will have been stable for settleTime
	requestedUntil   int64   // loadMoveInterval after the last call to Rebalance
	snapshots        snapshotHold
	points           pointHold
	lastLoadMoveAt   int64
	movedForLoad     bool
	imbalancedSince  int64 // when the plan first contained load-balancing moves; valid if imbalanced is set
	imbalanced       bool
	downSince        map[uint64]int64 // by Raft ID
	upSince          map[uint64]int64 // by Member.Incarnation
	nonMemberSince   map[uint64]int64 // when each Raft ID was first found not to belong to any member
	issuedAt         map[string]int64 // when each recent action was returned
	proposedMoves    []proposedMove
	moves            moveHistory
	splits           splitTimers
	patternChange    patternChange
	relief           relief
	memory           budgeting
	policy           placement.Policy
	density          placement.Density
	plan             *Plan      // nil if there is none, or if it was out of date
	plannedAt        int64      // when plan arrived
	planRequest      *PlanInput // see PlanRequest
}

// memberState holds the member fields that must stay unchanged for settleTime before shards are rebalanced.
type memberState struct {
	number      topology.MemberNumber
	incarnation uint64
	state       topology.State
	zone        string
}

// NewController returns a Controller for a leader whose term starts at now.
func NewController(now int64) *Controller {
	return &Controller{
		membersChangedAt: now, settledAt: now + settleTime, memory: budgeting{measuredAt: now},
		downSince: map[uint64]int64{}, upSince: map[uint64]int64{},
		nonMemberSince: map[uint64]int64{}, issuedAt: map[string]int64{},
		moves:  moveHistory{running: map[int]route{}, failedAt: map[route]int64{}},
		splits: splitTimers{stableSince: now, attempts: map[int]splitAttempt{}},
	}
}

// Decide returns the actions that are due, in the order in which to perform them. It should be called several times per
// second. An action is returned again if it has had no effect after reproposeInterval. Moves and splits begin only
// while the controller has a current plan; see PlanRequest.
func (c *Controller) Decide(s *State, v View) (actions []Action) {
	c.planRequest = nil
	if s.clusterID == "" {
		return nil
	}
	v.Loads.expireLoading(v.Now)
	c.observe(s, v)
	c.moves.observe(s, v)
	c.splits.observe(s, v.Now)
	if s.stopInProgress() {
		return nil
	}
	if a := c.nextConfChange(s, v); a != nil {
		actions = append(actions, a)
	}
	actions = append(actions, c.removeDrainedMembers(s, v)...)
	actions = append(actions, c.failoverActions(s, v)...)
	actions = append(actions, c.restartActions(s, v)...)
	actions = append(actions, raiseVersionActions(s, v)...)
	actions = append(actions, c.abortPatternChange(s, v)...)
	actions = append(actions, c.abortMoves(s)...)
	in := s.planInput(v.Loads, c.proposedMoves, &c.moves)
	c.updateBudgets(s, v, in)
	actions = append(actions, c.reliefActions(s, v, in)...)
	actions = append(actions, c.chooseMode(s, v, in.cluster.Room())...)
	actions = append(actions, c.followPlan(s, v, in)...)
	return slices.DeleteFunc(actions, func(a Action) bool { return c.suppressRepeat(a, v.Now) })
}

// PlanRequest returns the input for which the last call to Decide lacked a plan, or nil. The caller must pass it to
// ComputePlan and the result to SetPlan. It may ignore a request, because Decide repeats it.
func (c *Controller) PlanRequest() *PlanInput { return c.planRequest }

// SetPlan delivers a plan, which may stem from any earlier request. Decide discards it if it is out of date.
func (c *Controller) SetPlan(p *Plan, now int64) {
	c.plan, c.plannedAt, c.memory.steps = p, now, p.steps
	c.relief.checked, c.relief.lacksRoom = p.input.slow, p.lacksRoom
}

// Rebalance lets the balancing moves and splits of the next plan start without the usual delays. It also ends the
// quarantine of a member that is fast again.
func (c *Controller) Rebalance(now int64) {
	c.plan = nil
	c.settledAt, c.requestedUntil = now, now+loadMoveInterval
	c.relief.fastSince = now - minQuarantineTime<<maxQuarantineDoublings
	c.movedForLoad = false
	c.imbalanced, c.imbalancedSince = true, now-opsImbalanceTime
	c.splits.expire(now)
	c.snapshots.release(now)
}

// observe updates the controller's timers from the current state.
func (c *Controller) observe(s *State, v View) {
	members, capacities := make([]memberState, len(s.members)), make([]int64, len(s.members))
	down, up := map[uint64]bool{}, map[uint64]bool{}
	for i := range s.members {
		m := &s.members[i]
		members[i] = memberState{m.Number, m.Incarnation, m.State, m.Zone}
		capacities[i] = v.Loads.resourcesOf(m.Number).Capacity()
		down[m.RaftID], up[m.Incarnation] = m.State == topology.Down, m.State != topology.Down
	}
	if !slices.Equal(members, c.members) {
		c.membersChangedAt = v.Now
	}
	c.snapshots.observe(s, v)
	c.points.observe(s, v.Now)
	slowSyncs := v.Raft.SyncTime >= slowSyncTime && v.Now >= c.requestedUntil
	if !slices.Equal(members, c.members) || !slices.Equal(capacities, c.capacities) || slowSyncs {
		c.members, c.capacities, c.settledAt, c.splits.stableSince = members, capacities, v.Now+settleTime, v.Now
	}
	nonMember := map[uint64]bool{}
	for _, p := range v.Raft.Peers {
		nonMember[p.ID] = s.ByRaftID(p.ID) == nil
	}
	trackSince(c.downSince, down, v.Now)
	trackSince(c.upSince, up, v.Now)
	trackSince(c.nonMemberSince, nonMember, v.Now)
	maps.DeleteFunc(c.issuedAt, func(_ string, at int64) bool { return v.Now-at >= reproposeInterval })
	c.proposedMoves = slices.DeleteFunc(c.proposedMoves, func(m proposedMove) bool { return !m.isPending(s, v.Now) })
}

// trackSince updates since so that it holds, for each active key, the time at which the key became active.
func trackSince(since map[uint64]int64, active map[uint64]bool, now int64) {
	maps.DeleteFunc(since, func(id uint64, _ int64) bool { return !active[id] })
	for id, isActive := range active { // Iteration order does not affect the result.
		if _, ok := since[id]; isActive && !ok {
			since[id] = now
		}
	}
}

// suppressRepeat reports whether to leave out an action because it was already returned within reproposeInterval.
// Otherwise it records that the action is being returned now.
func (c *Controller) suppressRepeat(a Action, now int64) bool {
	if _, ok := c.issuedAt[a.String()]; ok {
		return true
	}
	c.issuedAt[a.String()] = now
	return false
}

// alive reports whether both the catalog and gossip consider m to be up.
func (v *View) alive(m *Member) bool {
	return m != nil && m.State != topology.Down && v.aliveInGossip(m)
}

// aliveInGossip reports whether gossip considers m alive.
func (v *View) aliveInGossip(m *Member) bool { return v.Alive == nil || v.Alive(m.ID) }

func (v *View) incarnationAlive(m *Member) bool {
	return v.IncarnationAlive != nil && v.IncarnationAlive(m)
}

// removeDrainedMembers proposes to remove leaving members that are down and have no shards. A member that is still up
// may have clients, so it is left to remove itself when it is ready.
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
