package catalog

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
)

// replication holds a process's links to its replicas, and the replicas that it keeps for other primaries. Both are
// lost when the process ends.
type replication struct {
	links       map[topology.Replica]*replicaLink
	standby     map[topology.IncarnationID]*standby
	pausedUntil int64 // the process is paused until this time, and does not notice the pause
	heartbeatAt int64 // time of its last heartbeat
}

func newReplication() replication {
	return replication{links: map[topology.Replica]*replicaLink{}, standby: map[topology.IncarnationID]*standby{}}
}

// standby is the data that a process replicates from one primary.
type standby struct {
	data     map[int]int    // by shard
	arriving map[uint64]int // shards that are moving to the primary, by move ID
}

// get returns the shard's data for the given assignment, or -1 if the replica lacks it.
func (s *standby) get(shard int, a *topology.Assignment) int {
	if s == nil {
		return -1
	}
	if data, ok := s.arriving[a.SourceMoveID]; ok {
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

func (l *replicaLink) connected(now int64) bool {
	return l.to.up && !l.to.removed && l.to.m.Incarnation == l.incarnation && now >= l.to.pausedUntil
}

func (l *replicaLink) standby(primary topology.IncarnationID) *standby {
	s := l.to.replication.standby[primary]
	if s == nil {
		s = &standby{data: map[int]int{}, arriving: map[uint64]int{}}
		l.to.replication.standby[primary] = s
	}
	return s
}

// stalled reports whether p cannot acknowledge writes because it is waiting for a replica that is not receiving them.
func (w *clusterWorld) stalled(p *process) bool {
	for _, link := range p.links {
		if link.gating && (link.closing || !link.connected(w.now)) {
			return true
		}
	}
	return false
}

// replicateWrite sends a shard's data to the replicas that hold the shard.
func (w *clusterWorld) replicateWrite(
	p *process, primary topology.IncarnationID, shard int, a *topology.Assignment, data int,
) {
	for _, link := range p.links {
		if !link.connected(w.now) {
			continue
		}
		s := link.standby(primary)
		if _, arrived := s.arriving[a.SourceMoveID]; arrived && p.open[shard] == a.Epoch {
			link.shards[shard] = a.Epoch
			delete(s.arriving, a.SourceMoveID)
		}
		if link.shards[shard] == a.Epoch {
			s.data[shard] = data
		}
	}
}

// replicateMove sends an incoming move's data to the replicas that are currently connected.
func (w *clusterWorld) replicateMove(p *process, primary topology.IncarnationID, move uint64, data int) {
	for _, link := range p.links {
		if link.connected(w.now) {
			link.standby(primary).arriving[move] = data
		}
	}
}

// adoptSurvivors runs after a failover. On each surviving replica, it moves the promoted shards' data from the failed
// primary's standby to the new primary's.
func (w *clusterWorld) adoptSurvivors(before []topology.Assignment) {
	for i, prev := range before {
		current := w.s.Assignment(i)
		promoted := w.s.ByNumber(current.Primary)
		for _, replica := range promoted.InSync {
			if to := w.processOf(replica.Member); to != nil && current.Epoch != prev.Epoch &&
				current.ReplicatedOn(replica.IncarnationID) {
				(&replicaLink{to: to}).standby(
					promoted.IncarnationID).data[i] = to.replication.standby[current.PromotedFrom].get(i, &prev)
				if p := w.processOf(promoted.Number); p != nil && p.links[replica] != nil {
					p.links[replica].shards[i] = current.Epoch
				}
			}
		}
	}
}

// manageReplicas adds, syncs and drops p's replicas, as the real replication layer does.
func (w *clusterWorld) manageReplicas(p *process, m *Member) {
	var members []topology.Member
	for _, m := range w.s.Members() {
		members = append(members, m.Member)
	}
	wanted, ready := map[topology.Replica]bool{}, true
	for _, n := range placement.Replicas(members, m.Number, w.s.ReplicationFactor()-1) {
		other, to := w.s.ByNumber(n), w.processOf(n)
		replica := topology.Replica{Member: n, IncarnationID: other.IncarnationID}
		if wanted[replica] = true; p.links[replica] == nil && to != nil {
			delete(to.replication.standby, m.IncarnationID) // left over from an earlier link
			p.links[replica] = &replicaLink{to: to, incarnation: to.m.Incarnation, shards: map[int]uint64{}}
		}
		ready = ready && m.HasInSyncReplica(&other.Member)
	}
	for _, replica := range slices.SortedFunc(maps.Keys(p.links), func(a, b topology.Replica) int {
		return int(a.IncarnationID) - int(b.IncarnationID)
	}) {
		link := p.links[replica]
		current := w.s.ByNumber(replica.Member)
		if current == nil || current.IncarnationID != replica.IncarnationID {
			delete(p.links, replica) // That incarnation has ended.
			continue
		}
		switch link.closing = link.closing || !link.connected(w.now) || ready && !wanted[replica]; {
		case link.closing && !link.gating:
			delete(p.links, replica)
		case link.closing:
			w.submit(NewReplicaDrop(m, current.incarnationRef(), false), func(r Result) {
				if r.Refused == Accepted && p.links[replica] == link {
					delete(p.links, replica)
				}
			})
		default:
			w.fullSync(p, m, current, link)
		}
	}
}

// fullSync sends a replica the shards that it lacks, and proposes the result to the catalog.
func (w *clusterWorld) fullSync(p *process, m, to *Member, link *replicaLink) {
	var present, underReplicated []topology.StoredShard
	for i := range w.s.Shards() {
		a := w.s.Assignment(i)
		if _, received := p.moved[a.MoveID]; received && a.MoveTarget == m.Number && !m.HasInSyncReplica(&to.Member) {
			if _, complete := link.standby(m.IncarnationID).arriving[a.MoveID]; !complete {
				return // Wait for the move to finish.
			}
		}
		if a.Primary != m.Number || p.open[i] != a.Epoch {
			continue
		}
		link.shards[i] = a.Epoch
		link.standby(m.IncarnationID).data[i] = w.written[i]
		stored := topology.StoredShard{Shard: i, Epoch: a.Epoch}
		present = append(present, stored)
		onAllReplicas := true // only in-sync replicas count; others may be about to be added
		for _, replica := range m.InSync {
			onAllReplicas = onAllReplicas &&
				(replica.Member == 0 || p.links[replica] != nil && p.links[replica].shards[i] == a.Epoch)
		}
		if a.UnderReplicated && onAllReplicas {
			underReplicated = append(underReplicated, stored)
		}
	}
	if !m.HasInSyncReplica(&to.Member) {
		link.gating = true
		w.submit(NewReplicaAdd(m, to.incarnationRef(), present), nil)
	} else if len(underReplicated) > 0 {
		w.submit(NewMarkReplicated(m, underReplicated), nil)
	}
}

// submit proposes an entry, sometimes twice. callback, if not nil, receives each result.
func (w *clusterWorld) submit(e *Entry, callback func(Result)) {
	if callback != nil {
		w.callbacks[e] = callback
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

// checkReplicas verifies that every in-sync replica holds all acknowledged writes. An under-replicated shard is checked
// only on its surviving replicas.
func (w *clusterWorld) checkReplicas() {
	for i := range w.s.Shards() {
		a := w.s.Assignment(i)
		primary := w.s.ByNumber(a.Primary)
		for _, replica := range primary.InSync {
			if to := w.processOf(replica.Member); to != nil &&
				w.s.ByNumber(replica.Member).IncarnationID == replica.IncarnationID &&
				a.ReplicatedOn(replica.IncarnationID) {
				if data := to.replication.standby[primary.IncarnationID].get(i, &a); data != w.written[i] {
					w.t.Fatalf("seed %d at %d: member %d is an in-sync replica of %d, but its shard %d has data %d, "+
						"want %d: %+v", w.seed, w.now, replica.Member, a.Primary, i, data, w.written[i], a)
				}
			}
		}
	}
}

// replicatedShards reports, for each shard, whether a live replica holds it.
func (w *clusterWorld) replicatedShards() (replicated []bool) {
	survives := map[topology.MemberNumber]bool{}
	for i := range w.s.Members() {
		m := &w.s.Members()[i]
		promoted, _ := w.s.PromotionCandidate(m, func(m *Member) bool {
			p := w.processOf(m.Number)
			return p != nil && w.now >= p.pausedUntil && w.now-p.heartbeatAt <= maxCandidateHeartbeatAgeMillis
		})
		survives[m.Number] = promoted != nil
	}
	for i := range w.s.Shards() {
		a := w.s.Assignment(i)
		replicated = append(replicated, survives[a.Primary] && !a.UnderReplicated)
	}
	return replicated
}
