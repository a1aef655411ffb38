package catalog

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/coordinator/cluster/slownode"
)

// The durations of the relief of a slow member, in milliseconds. See docs/internals/slow-nodes.md.
const (
	// slowTime is how long a member must have been slow before it is reported and quarantined.
	slowTime = 10_000
	// slowGapTime is how long a slow member may seem fast without starting over, because its delays are sampled.
	slowGapTime = 4000
	// handoffTime is how long a quarantined member has for an orderly handoff.
	handoffTime = 15_000
)

// crowdedPercent is the use of any member's capacity at which a quarantine ends, because the cluster needs the memory.
// It is above what placement.DrainMargin allows, so that the quarantine does not begin again.
const crowdedPercent = 93

// Obstacle is why a slow member is not quarantined.
type Obstacle uint8

// The obstacles.
const (
	NoObstacle         Obstacle = iota
	ObstacleOverloaded          // its own load explains its delay
	ObstacleOtherNode           // another member is quarantined, or a data node is failing over or stopping
	ObstacleFewNodes            // the other members could not keep two copies
	ObstacleNoRoom              // the other members lack the memory or disk space
	ObstaclePaused              // an operator has paused rebalancing
	NumObstacles
)

// String returns the obstacle's machine-readable name.
func (o Obstacle) String() string {
	return [...]string{"", "overloaded", "other_node", "too_few_nodes", "no_room", "paused"}[o]
}

// SlowMember is a member that has been slow for slowTime.
type SlowMember struct {
	slownode.Finding
	Obstacle Obstacle
}

// slowStreak is a period in which a member has been slow. It is suspended while the member is down, because a starved
// node is often marked down for a moment.
type slowStreak struct {
	slownode.Finding       // the latest
	slowFor, fastFor int64 // in total, and since the latest finding
	// excusedUntil is slowTime after the member's load has last explained its delay.
	excusedUntil int64
}

// relief is the controller's state for slow members.
type relief struct {
	observedAt int64
	streaks    []slowStreak
	slow       []SlowMember
	// checked and lacksRoom are PlanInput.slow and its result in the latest plan.
	checked   topology.MemberNumber
	lacksRoom bool
	// quarantined is the member whose quarantine the controller has seen since quarantinedAt. It has been up and fast
	// since fastSince.
	quarantined              topology.MemberNumber
	quarantinedAt, fastSince int64
}

// SlowMembers returns the slow members as of the last call to Decide. The slice is never changed.
func (c *Controller) SlowMembers() []SlowMember { return c.relief.slow }

// observe extends and ends the streaks.
func (r *relief) observe(s *State, v View) {
	elapsed := v.Now - r.observedAt
	r.observedAt = v.Now
	r.streaks = slices.DeleteFunc(r.streaks, func(k slowStreak) bool {
		return k.fastFor >= slowGapTime || s.ByNumber(k.Member) == nil
	})
	for i := range r.streaks {
		if k := &r.streaks[i]; s.isNotDown(k.Member) {
			k.fastFor += elapsed
		}
	}
	for _, f := range slownode.Find(s.measuredNodes(v)) {
		i := slices.IndexFunc(r.streaks, func(k slowStreak) bool { return k.Member == f.Member })
		if i < 0 {
			i, r.streaks = len(r.streaks), append(r.streaks, slowStreak{})
		}
		k := &r.streaks[i]
		k.Finding, k.slowFor, k.fastFor = f, k.slowFor+k.fastFor, 0
		if f.Overloaded {
			k.excusedUntil = v.Now + slowTime
		}
	}
	n := s.quarantine.Member
	if n != r.quarantined {
		r.quarantined, r.quarantinedAt, r.fastSince = n, v.Now, v.Now
	}
	isSlow := slices.ContainsFunc(r.streaks, func(k slowStreak) bool { return k.Member == n })
	if n != 0 && (isSlow || !s.isNotDown(n)) {
		r.fastSince = v.Now
	}
}

// delaysCalls reports whether a member that holds shards is slow, and its load does not explain that. The waits that it
// causes then say nothing about the application.
func (r *relief) delaysCalls(s *State) bool {
	return slices.ContainsFunc(r.streaks, func(k slowStreak) bool { return !k.Overloaded && s.hasCopyOn(k.Member) })
}

// hasCopyOn reports whether member n is in the set of any shard.
func (s *State) hasCopyOn(n topology.MemberNumber) bool {
	return slices.ContainsFunc(s.shards, func(sh shard) bool { return sh.InSync.Contains(n) })
}

// measuredNodes returns the input of slownode.Find.
func (s *State) measuredNodes(v View) (nodes []slownode.Node) {
	if v.Loads == nil {
		return nil
	}
	byNumber := map[topology.MemberNumber]*slownode.Node{}
	nodes = make([]slownode.Node, 0, len(s.members))
	for i := range s.members {
		if m := &s.members[i]; m.State != topology.Down {
			nodes = append(nodes, slownode.Node{Number: m.Number, Witness: m.Witness, Vitals: v.Loads.vitals(m.Number)})
			byNumber[m.Number] = &nodes[len(nodes)-1]
		}
	}
	for i := range nodes {
		for _, o := range v.Loads.speeds[nodes[i].Number].observations {
			if n := byNumber[o.Member]; n != nil {
				n.Observed = append(n.Observed, o.Millis)
			}
		}
	}
	for i := range s.shards {
		holders := s.shards[i].InSync.With(s.shards[i].Wanted.Members()...).Filter(s.isNotDown).Members()
		_, slots := s.slots.Range(i)
		for _, number := range holders {
			n := byNumber[number]
			n.Slots += int64(slots)
			for _, other := range holders {
				isNew := other != number && !slices.Contains(n.ReplicationPeers, other)
				if isNew && s.ByNumber(other).DiskID != 0 {
					n.ReplicationPeers = append(n.ReplicationPeers, other)
				}
			}
		}
	}
	return nodes
}

// reliefActions begins, advances and ends a quarantine. It has the next plan check whether the others have room for a
// slow member's data.
func (c *Controller) reliefActions(s *State, v View, in *PlanInput) (actions []Action) {
	r := &c.relief
	r.observe(s, v)
	r.slow = nil
	for _, streak := range r.streaks {
		m := s.ByNumber(streak.Member)
		if m.State == topology.Down {
			continue
		}
		if streak.slowFor < slowTime {
			c.settledAt = max(c.settledAt, v.Now+1) // Balancing could give the member more data.
			continue
		}
		slow := SlowMember{Finding: streak.Finding}
		switch {
		case s.isQuarantined(m):
		case v.Now < streak.excusedUntil:
			slow.Obstacle = ObstacleOverloaded
		case !s.canDoWithout(m):
			slow.Obstacle = ObstacleFewNodes
		case s.quarantine.Member != 0 || in.slow != 0 || !s.hasSteadyPrimaries():
			slow.Obstacle = ObstacleOtherNode
		case s.paused:
			slow.Obstacle = ObstaclePaused
		default:
			in.slow = m.Number
			if r.checked == m.Number && r.lacksRoom {
				slow.Obstacle = ObstacleNoRoom
			} else if r.checked == m.Number {
				actions = append(actions, s.proposeQuarantine(topology.Quarantine{Member: m.Number}, v))
			}
		}
		r.slow = append(r.slow, slow)
	}
	if m := s.ByNumber(s.quarantine.Member); m != nil {
		return c.advanceQuarantine(s, v, m, in.cluster)
	}
	return actions
}

func (s *State) proposeQuarantine(to topology.Quarantine, v View) Action {
	return Propose{s.newQuarantine(to, v.At), fmt.Sprintf("set quarantine to %+v", to)}
}

// hasSteadyPrimaries reports whether all primaries are up, and are neither leaving nor restarting.
func (s *State) hasSteadyPrimaries() bool {
	return !slices.ContainsFunc(s.shards, func(sh shard) bool { return s.ByNumber(sh.Primary).State != topology.Up })
}

// canDoWithout reports whether the members other than m can keep two copies of each shard, or one if replication is
// off. If m has a disk, only members with a disk count.
func (s *State) canDoWithout(m *Member) bool {
	others := 0
	for i := range s.members {
		other := &s.members[i]
		stays := other.State == topology.Up || other.Restarting && !other.BadDisk
		if other != m && !other.Witness && stays && placement.MayHandOff(&m.Member, &other.Member) {
			others++
		}
	}
	return others >= min(2, s.ReplicationFactor())
}

// advanceQuarantine returns the next steps for the quarantined member m.
func (c *Controller) advanceQuarantine(s *State, v View, m *Member, cluster placement.Cluster) (actions []Action) {
	r := &c.relief
	hasRecovered := v.Now-r.fastSince >= s.quarantine.probationTime()
	if hasRecovered || !s.canDoWithout(m) || isCrowded(cluster) {
		return []Action{s.proposeQuarantine(topology.Quarantine{}, v)}
	}
	if to := c.nextLeader(s, v, c.desiredVoters(s, v)); m.RaftID == v.Raft.Self && to != 0 {
		actions = append(actions, Transfer{to})
	}
	if r.fastSince != v.Now || v.Now-r.quarantinedAt < handoffTime {
		return actions
	}
	if !s.quarantine.Forced {
		// Slow writes are better than the refused writes that one replica less would cause.
		needsAll := func(o *Member) bool { return v.Loads.resourcesOf(o.Number).MinReplicas >= s.ReplicationFactor()-1 }
		if s.hasCopyOn(m.Number) && s.find(needsAll) == nil {
			actions = append(actions, s.proposeQuarantine(topology.Quarantine{Member: m.Number, Forced: true}, v))
		}
		return actions
	}
	candidates := s.candidates(m, func(replica *Member) bool { return canBePromotedEarly(m, replica) })
	if s.canSpare(m) && s.canFailOverEarly(m, candidates) {
		e := s.EarlyFailover(m, candidates[0], v)
		actions = append(actions, Propose{e, fmt.Sprint("fail over slow member ", m.Number)})
	}
	return actions
}

// isCrowded reports whether a member that accepts shards is running out of memory or disk space.
func isCrowded(c placement.Cluster) bool {
	usage := c.Usage()
	return slices.ContainsFunc(c.Members, func(m placement.Member) bool {
		return m.State == topology.Up &&
			(m.DiskFull || m.Capacity > 0 && usage[m.Number].Bytes() >= m.Capacity/100*crowdedPercent)
	})
}
