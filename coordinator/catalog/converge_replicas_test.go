package catalog

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
)

// replication holds a process's links to its replicas, and its own replicas of other primaries. Both are lost when the
// process ends.
type replication struct {
	links       map[topology.Replica]*replicaLink
	standby     map[topology.IncarnationID]*standby
	pausedUntil int64 // the process is paused until this time, without noticing
	heartbeatAt int64 // time of its last heartbeat
}

func newReplication() replication {
	return replication{links: map[topology.Replica]*replicaLink{}, standby: map[topology.IncarnationID]*standby{}}
}

// standby is a process's replica of another process's log.
type standby struct {
	data     map[int]int    // by shard
	arriving map[uint64]int // shards that are moving to the primary, by move ID
}

// get returns the shard's data for the given assignment, or -1.
func (s *standby) get(shard int, at *topology.Assignment) int {
	if s == nil {
		return -1
	}
	if data, ok := s.arriving[at.SourceMoveID]; ok {
		return data
	}
	if data, ok := s.data[shard]; ok {
		return data
	}
	return -1
}

// replicaLink is a primary's link to one replica.
type replicaLink struct {
	to          *process
	incarnation uint64
	shards      map[int]uint64 // the epoch of each shard that the replica holds
	gating      bool           // writes wait for this replica, because the catalog may list it as in sync
	closing     bool           // the link is broken or no longer needed
}

func (t *replicaLink) connected(now int64) bool {
	return t.to.up && !t.to.removed && t.to.m.Incarnation == t.incarnation && now >= t.to.pausedUntil
}

func (t *replicaLink) standby(of topology.IncarnationID) *standby {
	s := t.to.replication.standby[of]
	if s == nil {
		s = &standby{data: map[int]int{}, arriving: map[uint64]int{}}
		t.to.replication.standby[of] = s
	}
	return s
}

// stalled reports whether p cannot acknowledge writes because it is waiting for a replica that is not receiving them.
func (w *clusterWorld) stalled(p *process) bool {
	for _, t := range p.links {
		if t.gating && (t.closing || !t.connected(w.now)) {
			return true
		}
	}
	return false
}

// replicateWrite sends a shard's data to the replicas that hold the shard.
func (w *clusterWorld) replicateWrite(
	p *process, of topology.IncarnationID, shard int, at *topology.Assignment, data int,
) {
	for _, t := range p.links {
		if !t.connected(w.now) {
			continue
		}
		s := t.standby(of)
		if _, arrived := s.arriving[at.SourceMoveID]; arrived && p.open[shard] == at.Epoch {
			t.shards[shard] = at.Epoch
			delete(s.arriving, at.SourceMoveID)
		}
		if t.shards[shard] == at.Epoch {
			s.data[shard] = data
		}
	}
}

// replicateMove sends an incoming move's data to the replicas that are currently connected.
func (w *clusterWorld) replicateMove(p *process, of topology.IncarnationID, move uint64, data int) {
	for _, t := range p.links {
		if t.connected(w.now) {
			t.standby(of).arriving[move] = data
		}
	}
}

// adoptSurvivors moves the surviving replicas' data for newly promoted shards into their replicas of the new primary.
func (w *clusterWorld) adoptSurvivors(before []topology.Assignment) {
	for i, was := range before {
		now := w.s.Assignment(i)
		promoted := w.s.ByNumber(now.Primary)
		for _, c := range promoted.InSync {
			if to := w.processOf(c.Member); to != nil && now.Epoch != was.Epoch && now.ReplicatedOn(c.IncarnationID) {
				(&replicaLink{to: to}).standby(
					promoted.IncarnationID).data[i] = to.replication.standby[now.PromotedFrom].get(i, &was)
				if p := w.processOf(promoted.Number); p != nil && p.links[c] != nil {
					p.links[c].shards[i] = now.Epoch
				}
			}
		}
	}
}

// manageReplicas adds, syncs and drops p's replicas, as the real replication layer does.
func (w *clusterWorld) manageReplicas(p *process, m *Member) {
	var all []topology.Member
	for _, m := range w.s.Members() {
		all = append(all, m.Member)
	}
	wanted, ready := map[topology.Replica]bool{}, true
	for _, n := range placement.Replicas(all, m.Number, w.s.ReplicationFactor()-1) {
		other, to := w.s.ByNumber(n), w.processOf(n)
		at := topology.Replica{Member: n, IncarnationID: other.IncarnationID}
		if wanted[at] = true; p.links[at] == nil && to != nil {
			delete(to.replication.standby, m.IncarnationID) // left over from an earlier link
			p.links[at] = &replicaLink{to: to, incarnation: to.m.Incarnation, shards: map[int]uint64{}}
		}
		ready = ready && m.HasInSyncReplica(&other.Member)
	}
	for _, at := range slices.SortedFunc(maps.Keys(p.links), func(a, b topology.Replica) int {
		return int(a.IncarnationID) - int(b.IncarnationID)
	}) {
		t := p.links[at]
		now := w.s.ByNumber(at.Member)
		if now == nil || now.IncarnationID != at.IncarnationID {
			delete(p.links, at) // That incarnation has ended.
			continue
		}
		switch t.closing = t.closing || !t.connected(w.now) || ready && !wanted[at]; {
		case t.closing && !t.gating:
			delete(p.links, at)
		case t.closing:
			w.submit(NewReplicaDrop(m, now.incarnationRef(), false), func(r Result) {
				if r.Refused == Accepted && p.links[at] == t {
					delete(p.links, at)
				}
			})
		default:
			w.fullSync(p, m, now, t)
		}
	}
}

// fullSync sends a replica the shards that it lacks, and proposes the result to the catalog.
func (w *clusterWorld) fullSync(p *process, m, to *Member, t *replicaLink) {
	var present, underReplicated []topology.StoredShard
	for i := range w.s.Shards() {
		now := w.s.Assignment(i)
		if _, came := p.moved[now.MoveID]; came && now.MoveTarget == m.Number && !m.HasInSyncReplica(&to.Member) {
			if _, complete := t.standby(m.IncarnationID).arriving[now.MoveID]; !complete {
				return // Wait for the move to finish.
			}
		}
		if now.Primary != m.Number || p.open[i] != now.Epoch {
			continue
		}
		t.shards[i] = now.Epoch
		t.standby(m.IncarnationID).data[i] = w.written[i]
		k := topology.StoredShard{Shard: i, Epoch: now.Epoch}
		present = append(present, k)
		everywhere := true // on every in-sync replica; others may be about to be added
		for _, at := range m.InSync {
			everywhere = everywhere && (at.Member == 0 || p.links[at] != nil && p.links[at].shards[i] == now.Epoch)
		}
		if now.UnderReplicated && everywhere {
			underReplicated = append(underReplicated, k)
		}
	}
	if !m.HasInSyncReplica(&to.Member) {
		t.gating = true
		w.submit(NewReplicaAdd(m, to.incarnationRef(), present), nil)
	} else if len(underReplicated) > 0 {
		w.submit(NewMarkReplicated(m, underReplicated), nil)
	}
}

// submit proposes an entry, sometimes twice. callback, if not nil, receives each result.
func (w *clusterWorld) submit(e *Entry, then func(Result)) {
	if then != nil {
		w.callbacks[e] = then
	}
	w.propose(e)
	if w.rng.IntN(4) == 0 {
		w.propose(e)
	}
}

// view returns the leader's view of the cluster.
func (w *clusterWorld) view() View {
	return View{
		Now: w.now, At: w.now, Raft: w.raft(), Loads: &w.loads,
		Alive: func(member string) bool {
			return slices.ContainsFunc(w.nodes, func(p *process) bool {
				return p.m.ID == member && p.up && !p.removed && w.now >= p.pausedUntil
			})
		},
		LastHeartbeat: func(m *Member) (HeartbeatInfo, bool) {
			for _, p := range w.nodes {
				if p.m.ID == m.ID && p.m.Incarnation == m.Incarnation && p.heartbeatAt > 0 {
					return HeartbeatInfo{Age: w.now - p.heartbeatAt, MaxClusterVersion: ClusterVersion}, true
				}
			}
			return HeartbeatInfo{}, false
		},
	}
}

// checkReplicas verifies that every in-sync replica holds all acknowledged writes, except for under-replicated shards
// of which it is not a surviving replica.
func (w *clusterWorld) checkReplicas() {
	for i := range w.s.Shards() {
		at := w.s.Assignment(i)
		primary := w.s.ByNumber(at.Primary)
		for _, c := range primary.InSync {
			if to := w.processOf(c.Member); to != nil && w.s.ByNumber(c.Member).IncarnationID == c.IncarnationID &&
				at.ReplicatedOn(c.IncarnationID) {
				if data := to.replication.standby[primary.IncarnationID].get(i, &at); data != w.written[i] {
					w.t.Fatalf("seed %d at %d: member %d is an in-sync replica of %d, but its shard %d has data %d, "+
						"want %d: %+v", w.seed, w.now, c.Member, at.Primary, i, data, w.written[i], at)
				}
			}
		}
	}
}

// survivors reports, for each shard, whether a live replica holds it.
func (w *clusterWorld) survivors() (all []bool) {
	survives := map[topology.MemberNumber]bool{}
	for i := range w.s.Members() {
		m := &w.s.Members()[i]
		promoted, _ := w.s.PromotionCandidate(m, func(m *Member) bool {
			p := w.processOf(m.Number)
			return p != nil && w.now >= p.pausedUntil && w.now-p.heartbeatAt <= maxCandidateHeartbeatAge
		})
		survives[m.Number] = promoted != nil
	}
	for i := range w.s.Shards() {
		at := w.s.Assignment(i)
		all = append(all, survives[at.Primary] && !at.UnderReplicated)
	}
	return all
}
