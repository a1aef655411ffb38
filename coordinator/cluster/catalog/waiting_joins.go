package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A rollback needs all data nodes to be down, so admitting one rules it out. While a recovery point is valid and no
// data node sends heartbeats, the leader therefore holds the joins of all new and restarted data nodes, until it knows
// whether the cluster has lost power. bench/models/join.pml checks these rules.
//
// The leader learns the state of the nodes' stores from their requests, which they repeat several times a second. It
// keeps them only in memory, because the next leader receives them too.

// Timings, in milliseconds on the leader's monotonic clock.
const (
	// maxHold limits how long a join is held. The nodes that could end the hold may never return.
	maxHold = 60_000
	// maxRequestAge is how long a node counts as waiting after a request. It exceeds the time that a request can take.
	maxRequestAge = 3000
)

// WaitReason says why a node's join must wait. The values are sent between nodes.
type WaitReason uint8

// The reasons for a JoinWait.
const (
	// HeldForPeers means that only other nodes can tell whether the whole cluster has lost power.
	HeldForPeers WaitReason = iota
	// HeldForRollback means that a node has lost power, and that a rollback follows once all nodes are marked down.
	HeldForRollback
	// HeldForLoad means that nodes that are still loading decide whether the cluster rolls back.
	HeldForLoad
	// Loading means that the node is reading its store, and has not asked to join yet.
	Loading
	// NameInUse means that a new node has the name of a member that is down, and whose disk may still be needed.
	NameInUse
	// LostTailAwaitsReplica, DamagedAwaitsReplica and EmptyAwaitsReplica mean that a replica that is down may have
	// more data than the node, whose store has lost its tail or is damaged, or which has no journal.
	LostTailAwaitsReplica
	DamagedAwaitsReplica
	EmptyAwaitsReplica
	// AwaitsStaleCopy means that the best remaining copy of one of the node's shards is on a member that is down.
	AwaitsStaleCopy

	NumWaitReasons
)

// String returns the name of the reason in JSON.
func (r WaitReason) String() string {
	return [NumWaitReasons]string{
		"awaiting_peers", "awaiting_rollback", "awaiting_load", "loading", "name_in_use",
		"lost_tail", "damaged", "empty", "stale_copy",
	}[r]
}

// AwaitsReplica reports whether the node waits for a replica of its shards, which an operator can override.
func (r WaitReason) AwaitsReplica() bool { return r >= LostTailAwaitsReplica }

// JoinWait describes what a joining node is waiting for.
type JoinWait struct {
	Node   string // the node's name
	Shards int    // the number of its shards
	Reason WaitReason
	For    []string // the names of the members that it waits for
	// Elapsed is how long the node has waited, and Limit is when the wait ends in any case, or 0 if it does not. Both
	// are in milliseconds.
	Elapsed, Limit int64
	Loaded         LoadProgress // set if Reason is Loading
}

// waitingNode is a data node that has recently asked to join, and has not been admitted.
type waitingNode struct {
	join                        *troupev1.CatalogJoin // its latest request
	requestedAt                 int64
	wait                        *JoinWait // the response to that request, or nil if it was passed on to the catalog
	hold, replicaWait, copyWait stopwatch
	// resumed and resumedWithoutCopies say that an operator has ended the wait for replicas or for stale copies.
	resumed, resumedWithoutCopies bool
}

// stopwatch measures how long a condition has been true. The zero value is stopped.
type stopwatch struct {
	running bool
	since   int64
}

// elapsed starts the stopwatch unless it is running, and returns its reading.
func (w *stopwatch) elapsed(now int64) int64 {
	if !w.running {
		w.running, w.since = true, now
	}
	return now - w.since
}

// WaitingJoins decides on the leader which joins must wait. The zero value is ready for a new term. It is not safe for
// concurrent use.
type WaitingJoins struct {
	nodes map[string]*waitingNode // by node ID; at most MaxMembers
}

// Screen decides what the leader does with the entry e before it proposes it. prerequisite, if not nil, must be applied
// first; see State.Prerequisite. If wait is not nil, e is a join that must then be refused instead of proposed. Screen
// may add to a join entry what the catalog needs in order to accept it.
func (w *WaitingJoins) Screen(s *State, e *Entry, v View) (prerequisite *Entry, wait *JoinWait) {
	node := w.record(s, e.GetJoin(), v.Now)
	if node == nil {
		return s.Prerequisite(e, v), nil
	}
	w.addCommitted(s, node.join)
	rollback, wait := w.hold(s, node, v)
	if wait == nil {
		wait = w.awaitBetterStore(s, node, v)
	}
	if wait == nil {
		wait = w.awaitLastCopies(s, node, v)
	}
	node.wait = wait
	if wait != nil {
		return rollback, wait
	}
	return s.Prerequisite(e, v), nil
}

// addCommitted adds to a join entry how far the other waiting nodes show the member's log to be committed.
func (w *WaitingJoins) addCommitted(s *State, join *troupev1.CatalogJoin) {
	m := s.ByID(string(join.GetMember().GetId()))
	if m == nil {
		return
	}
	for _, ref := range m.InSync {
		replica := s.ByNumber(ref.Member)
		join.Committed = max(join.Committed, replica.replicaCommit(w.joinOf(replica), m.IncarnationID))
	}
}

// AwaitName notes that a new node cannot join because a member has its name. That counts as a wait if the member is
// down with shards on its disk.
func (w *WaitingJoins) AwaitName(s *State, join *troupev1.CatalogJoin, now int64) {
	m := s.ByName(string(join.GetMember().GetName()))
	if m == nil || !isDown(m) || m.DiskID == 0 || s.ShardCount(m.Number) == 0 {
		return
	}
	if node := w.record(s, join, now); node != nil {
		node.wait = s.newJoinWait(node, NameInUse, []*Member{m}, node.copyWait.elapsed(now), 0)
		node.wait.Shards = s.ShardCount(m.Number)
	}
}

// Waits returns the waits of the nodes that are loading or are being refused, ordered by name. loads may be nil.
func (w *WaitingJoins) Waits(s *State, loads *Loads, now int64) (waits []JoinWait) {
	w.expire(s, now)
	waits = w.loadingWaits(s, loads, now)
	for _, node := range w.nodes {
		if node.wait != nil {
			waits = append(waits, *node.wait)
		}
	}
	slices.SortFunc(waits, func(a, b JoinWait) int { return cmp.Compare(a.Node, b.Node) })
	return waits
}

// record notes a request to join. It returns nil if join is nil, or is not from a new incarnation of a data node.
func (w *WaitingJoins) record(s *State, join *troupev1.CatalogJoin, now int64) *waitingNode {
	if join == nil || join.GetMember().GetWitness() || s.knowsIncarnation(join) {
		return nil
	}
	w.expire(s, now)
	id := string(join.GetMember().GetId())
	node := w.nodes[id]
	if node == nil || node.join.GetMember().GetIncarnation() != join.GetMember().GetIncarnation() {
		node = &waitingNode{}
	}
	node.join, node.requestedAt = join, now
	if w.nodes == nil {
		w.nodes = map[string]*waitingNode{}
	}
	if w.nodes[id] != nil || len(w.nodes) < MaxMembers {
		w.nodes[id] = node
	}
	return node
}

// expire forgets the nodes that have been admitted or have stopped asking.
func (w *WaitingJoins) expire(s *State, now int64) {
	maps.DeleteFunc(w.nodes, func(_ string, node *waitingNode) bool {
		return now-node.requestedAt > maxRequestAge || s.knowsIncarnation(node.join)
	})
}

// knowsIncarnation reports whether the incarnation that asks to join has already been admitted. It may have ended.
func (s *State) knowsIncarnation(join *troupev1.CatalogJoin) bool {
	m, incarnation := s.ByID(string(join.GetMember().GetId())), join.GetMember().GetIncarnation()
	return m != nil && (m.Incarnation == incarnation || slices.Contains(m.pastIncarnations, incarnation))
}

// joinOf returns the request with which m is waiting, or nil if it is not waiting.
func (w *WaitingJoins) joinOf(m *Member) *troupev1.CatalogJoin {
	if node := w.nodes[m.ID]; node != nil {
		return node.join
	}
	return nil
}

// isIntact reports whether m is waiting with an intact store.
func (w *WaitingJoins) isIntact(m *Member) bool {
	return m.StoreCondition(w.joinOf(m)) == topology.StoreIntact
}

// hold returns a wait if the node's join is held. It also returns the entry for a rollback, if one is due.
func (w *WaitingJoins) hold(s *State, node *waitingNode, v View) (rollback *Entry, wait *JoinWait) {
	point := s.LastRecoveryPoint()
	// undecided are the members whose last incarnations may still be running.
	undecided := s.dataNodesWhere(func(m *Member) bool { return m.State != topology.Down && w.joinOf(m) == nil })
	if len(point.Positions) == 0 || slices.ContainsFunc(undecided, v.responsive) {
		node.hold = stopwatch{}
		return nil, nil
	}
	elapsed, reason, awaited, rollsBack := node.hold.elapsed(v.Now), HeldForPeers, undecided, false
	switch {
	case s.find(func(m *Member) bool { return w.joinOf(m) != nil && s.mayNeedRollback(m, w.joinOf(m)) }) != nil:
		reason = HeldForRollback
		// A member that gossip still sees may be marked down only because the catalog had no leader. It may have
		// acknowledged writes after the recovery point.
		awaited = s.dataNodesWhere(func(m *Member) bool { return m.State != topology.Down || v.incarnationAlive(m) })
		rollsBack = len(awaited) == 0 && !w.intactStoresHaveAllShards(s)
	case len(undecided) == 0:
		awaited = w.membersThatMayHaveLostPower(s, &point)
	}
	switch loading := w.loadingMembers(s, v.Loads); {
	case len(awaited) == 0 && !rollsBack:
		return nil, nil
	case len(loading) > 0: // Their stores may make a rollback unnecessary, or show that one is needed.
		return nil, s.newJoinWait(node, HeldForLoad, loading, elapsed, 0)
	case rollsBack:
		return s.newRollback(), s.newJoinWait(node, reason, nil, elapsed, maxHold)
	case elapsed >= maxHold:
		return nil, nil
	}
	return nil, s.newJoinWait(node, reason, awaited, elapsed, maxHold)
}

// intactStoresHaveAllShards reports whether every shard has an intact store waiting: that of its primary, or that of an
// in-sync replica. Nothing has been lost then, so a rollback would only discard writes.
func (w *WaitingJoins) intactStoresHaveAllShards(s *State) bool {
	return !slices.ContainsFunc(s.shards, func(sh shard) bool {
		primary := s.ByNumber(sh.Primary)
		intactReplicas := sh.Replicas().Filter(func(n topology.MemberNumber) bool {
			replica := s.ByNumber(n)
			return w.isIntact(replica) && replica.hasReplicaOnDisk(primary, w.joinOf(replica))
		})
		return !w.isIntact(primary) && intactReplicas.Len() == 0
	})
}

// membersThatMayHaveLostPower returns the absent members that have a position in the recovery point, unless a waiting
// node shows that the cluster has not lost power. Only an intact node with both a position and shards can show that.
// Any other may have stopped before the power failed, or have lost the evidence.
func (w *WaitingJoins) membersThatMayHaveLostPower(s *State, point *RecoveryPoint) []*Member {
	tookPart := s.dataNodesWhere(func(m *Member) bool { return point.PositionOf(m.IncarnationID).IncarnationID != 0 })
	if slices.ContainsFunc(tookPart, func(m *Member) bool { return w.isIntact(m) && s.ShardCount(m.Number) > 0 }) {
		return nil
	}
	return slices.DeleteFunc(tookPart, func(m *Member) bool { return w.joinOf(m) != nil })
}

// dataNodesWhere returns the members other than witnesses that satisfy match.
func (s *State) dataNodesWhere(match func(*Member) bool) (members []*Member) {
	for i := range s.members {
		if m := &s.members[i]; !m.Witness && match(m) {
			members = append(members, m)
		}
	}
	return members
}

func (s *State) newJoinWait(node *waitingNode, reason WaitReason, awaited []*Member, elapsed, limit int64) *JoinWait {
	wait := &JoinWait{Node: string(node.join.GetMember().GetName()), Reason: reason, Elapsed: elapsed, Limit: limit}
	if m := s.ByID(string(node.join.GetMember().GetId())); m != nil {
		wait.Shards = s.ShardCount(m.Number)
	}
	for _, m := range awaited {
		wait.For = append(wait.For, m.Name)
	}
	return wait
}
