package catalog

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// clusterWorld simulates a whole cluster around one catalog. Processes start, crash, restart with or without their Raft
// logs, and leave. The Raft group is modeled only by its configuration. Moves take time, and the leader's entries may
// be applied late or lost. There is no data and no replication, which bench/sim tests with the real code.
type clusterWorld struct {
	t          *testing.T
	rng        *rand.Rand
	now        int64
	s          *State
	nodes      []*process
	peers      []Peer
	leader     *process
	term       uint64
	controller *Controller
	planning   *PlanInput // the plan that is being computed, or nil
	leases     LeaseManager
	loads      Loads
	due        map[int64][]*Entry
	moves      map[uint64]int64 // completion time, by move ID
	weights    []int64          // load, by shard
	actions    int
	splits     bool // auto-split is on
}

type process struct {
	m                        Member
	up                       bool
	removed                  bool // the member was removed or has left
	since                    int64
	pausedUntil, heartbeatAt int64
}

func newClusterWorld(t *testing.T, seed uint64) *clusterWorld {
	w := &clusterWorld{
		t: t, rng: rand.New(rand.NewPCG(seed, 3)), s: New(), due: map[int64][]*Entry{}, moves: map[uint64]int64{},
	}
	w.start()
	shards := 1 + w.rng.IntN(40)
	for range shards {
		w.weights = append(w.weights, 64<<20*w.rng.Int64N(100)*int64(seed%2)) // Even seeds have no data.
	}
	first := w.nodes[0]
	w.apply(NewBootstrap(id("c"), "", topology.EvenSlots(shards),
		first.m, 0, "replication-factor", fmt.Sprint(1+w.rng.IntN(3))))
	if w.splits = seed%4 >= 2; !w.splits {
		w.apply(NewSettings("auto-split", "no"))
	}
	w.peers = []Peer{{ID: first.m.RaftID, Voter: true}}
	return w
}

// start adds a new process.
func (w *clusterWorld) start() {
	n := uint64(len(w.nodes) + 1)
	m := testMember("a", 1, n*100)
	m.ID, m.Name, m.Zone = fmt.Sprintf("%040x", n), fmt.Sprint("node-", n), string("xxyz"[w.rng.IntN(4)])
	m.Witness = n > 1 && w.rng.IntN(4) == 0
	w.nodes = append(w.nodes, &process{m: m, up: true, since: w.now})
}

func (w *clusterWorld) apply(e *Entry) {
	parent := w.s.splitting()
	w.s.Apply(w.s.Applied()+1, sealed(w.s, e).Encode())
	if w.s.Shards() > len(w.weights) {
		w.weights[parent] /= 2
		w.weights = append(w.weights, w.weights[parent])
	}
	if err := w.s.check(); err != nil {
		w.t.Fatal(err)
	}
}

// node returns the process with the given Raft ID, or nil if that ID's log is lost.
func (w *clusterWorld) node(raft uint64) *process {
	for _, p := range w.nodes {
		if p.m.RaftID == raft && !p.removed {
			return p
		}
	}
	return nil
}

// canLoseLog reports whether a majority of voters would still have their Raft logs if excluded lost its log. The group
// can then eventually recover.
func (w *clusterWorld) canLoseLog(excluded *process) bool {
	voters, withLog := 0, 0
	for _, p := range w.peers {
		if n := w.node(p.ID); p.Voter {
			voters++
			if n != nil && n != excluded {
				withLog++
			}
		}
	}
	return withLog > voters/2
}

// hasQuorumWithout reports whether a quorum of voters is up without p.
func (w *clusterWorld) hasQuorumWithout(p *process) bool {
	voters, live := 0, 0
	for _, peer := range w.peers {
		if n := w.node(peer.ID); peer.Voter {
			voters++
			if n != nil && n.up && n != p {
				live++
			}
		}
	}
	return live > voters/2
}

// ensureLeader maintains a leader while a majority of voters is up.
func (w *clusterWorld) ensureLeader() {
	var live []*process
	voters := 0
	for _, p := range w.peers {
		if !p.Voter {
			continue
		}
		voters++
		if n := w.node(p.ID); n != nil && n.up {
			live = append(live, n)
		}
	}
	if len(live) <= voters/2 {
		w.leader = nil
		return
	}
	if w.leader == nil || !slices.Contains(live, w.leader) {
		w.elect(live[w.rng.IntN(len(live))])
	}
}

func (w *clusterWorld) elect(p *process) {
	for len(w.due) > 0 { // A new leader has applied everything that was committed.
		at := slices.Min(slices.Collect(maps.Keys(w.due)))
		for _, e := range w.due[at] {
			w.apply(e)
		}
		delete(w.due, at)
	}
	w.leader = p
	w.term++
	w.leases.BecomeLeader(w.s, w.term, w.now)
	w.controller = NewController(w.now)
}

func (w *clusterWorld) propose(e *Entry) {
	switch w.rng.IntN(20) {
	case 0: // The entry is lost.
	case 1, 2:
		at := w.now + 100*(1+w.rng.Int64N(8))
		w.due[at] = append(w.due[at], e)
	default:
		w.apply(e)
	}
}

// tick advances the simulation by 100 ms.
func (w *clusterWorld) tick() {
	w.now += 100
	w.ensureLeader()
	if w.leader == nil {
		return
	}
	for _, e := range w.due[w.now] {
		w.apply(e)
	}
	delete(w.due, w.now)
	w.runProcesses()
	for _, e := range w.leases.Tick(w.s, &w.loads, w.now, w.now) {
		w.propose(e)
	}
	w.finishMoves()
	if w.planning != nil && w.rng.IntN(2) == 0 { // Plans arrive late, and may belong to an earlier term.
		w.controller.SetPlan(ComputePlan(w.planning), w.now)
		w.planning = nil
	}
	for _, a := range w.controller.Decide(w.s, w.view()) {
		w.actions++
		w.performAction(a)
	}
	if w.planning == nil {
		w.planning = w.controller.PlanRequest()
	}
	w.checkMoves()
}

// runProcesses lets each process join and send heartbeats, and stops those that have left.
func (w *clusterWorld) runProcesses() {
	for _, p := range w.nodes {
		if !p.up || p.removed || w.now < p.pausedUntil {
			continue
		}
		m := w.s.ByID(p.m.ID)
		switch {
		case w.s.Superseded(p.m.ID, p.m.Incarnation):
			w.restart(p)
		case m != nil && m.Incarnation == p.m.Incarnation:
			if w.now%300 == 0 {
				p.heartbeatAt = w.now
				w.leases.Heartbeat(w.s, p.m.ID, p.m.Incarnation, w.now)
			}
			if m.Leaving && w.now%1000 == 0 && w.s.ShardCount(m.Number) == 0 && !w.isVoter(p.m.RaftID) {
				w.propose(NewLeft(p.m.ID)) // as a real node does when it shuts down
			}
			if w.now%500 == 0 {
				w.syncReplicas(m)
			}
			for i := range w.s.Shards() {
				load := ShardLoad{Shard: i, Load: w.weights[i], Epoch: w.s.Assignment(i).Epoch}
				w.loads.Report(w.s, p.m.ID, p.m.Incarnation, []ShardLoad{load})
			}
		case m == nil && w.node(p.m.RaftID) != nil && p.m.Leaving:
			p.removed, p.up = true, false
		case w.now%1000 == 0:
			join := NewJoin(p.m, nil, w.now)
			if m != nil && w.rng.IntN(2) == 0 {
				join.GetJoin().Ended = m.Incarnation
			}
			if prerequisite := w.s.Prerequisite(join, w.view()); prerequisite != nil {
				w.propose(prerequisite)
			}
			w.propose(join)
		}
	}
}

// syncReplicas proposes to add the replicas that m's shards, and those that are moving to m, should have.
func (w *clusterWorld) syncReplicas(m *Member) {
	for _, replica := range w.s.Members() {
		var shards []topology.StoredShard
		needed := false
		for i := range w.s.Shards() {
			a := w.s.Assignment(i)
			if a.Primary == m.Number && a.Wanted.Contains(replica.Number) {
				shards = append(shards, topology.StoredShard{Shard: i, Epoch: a.Epoch})
				needed = needed || !a.IsConfirmedOn(replica.Number)
			}
			needed = needed || a.MoveTarget == m.Number && a.MoveReplicas.Contains(replica.Number) &&
				!m.HasInSyncReplica(&replica.Member)
		}
		if needed {
			w.propose(NewReplicaAdd(m, replica.incarnationRef(), shards))
		}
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
					return HeartbeatInfo{Age: w.now - p.heartbeatAt, MaxClusterVersion: clusterversion.Current}, true
				}
			}
			return HeartbeatInfo{}, false
		},
	}
}

func (w *clusterWorld) isVoter(id uint64) bool {
	return slices.ContainsFunc(w.peers, func(p Peer) bool { return p.ID == id && p.Voter })
}

func (w *clusterWorld) raft() Raft {
	r := Raft{Self: w.leader.m.RaftID, Commit: 1000, Peers: slices.Clone(w.peers)}
	for i := range r.Peers {
		if n := w.node(r.Peers[i].ID); n != nil && n.up {
			r.Peers[i].Active = true
			if w.now-n.since > 500 {
				r.Peers[i].Match = 1000
			}
		}
	}
	return r
}

func (w *clusterWorld) performAction(a Action) {
	switch a := a.(type) {
	case Propose:
		if b := a.Entry.GetMoveBegin(); b != nil && w.s.Assignment(int(b.GetShard())).MoveTarget != 0 {
			w.t.Fatalf("%v, but the shard is already moving", a)
		}
		w.propose(a.Entry)
	case Transfer:
		n := w.node(a.RaftID)
		if n == nil || !n.up {
			w.t.Fatalf("%v, but that node is not running", a)
		}
		if w.rng.IntN(3) > 0 {
			w.elect(n)
		}
	case ConfChange:
		if w.rng.IntN(5) == 0 {
			return // The change is lost.
		}
		voter := slices.ContainsFunc(w.peers, func(p Peer) bool { return p.ID == a.RaftID && p.Voter })
		w.peers = slices.DeleteFunc(w.peers, func(p Peer) bool { return p.ID == a.RaftID })
		if a.Kind != RemoveNode {
			w.peers = append(w.peers, Peer{ID: a.RaftID, Voter: a.Kind == AddVoter})
		}
		if voter != (a.Kind == AddVoter) {
			w.checkQuorum(a)
		}
	}
}

// checkQuorum verifies that a configuration change keeps a quorum of voters that the catalog considers up.
func (w *clusterWorld) checkQuorum(a ConfChange) {
	voters, live := 0, 0
	for _, p := range w.peers {
		if !p.Voter {
			continue
		}
		voters++
		if m := w.s.ByRaftID(p.ID); m != nil && m.State != topology.Down {
			live++
		}
	}
	if live <= voters/2 || voters > MaxVoters+1 {
		w.t.Fatalf("after %v, %d of %d voters are up: %+v", a, live, voters, w.peers)
	}
}

// finishMoves commits the moves that are due.
func (w *clusterWorld) finishMoves() {
	for i := range w.s.Shards() {
		assignment := w.s.Assignment(i)
		if assignment.MoveTarget == 0 {
			continue
		}
		at, ok := w.moves[assignment.MoveID]
		if !ok {
			w.moves[assignment.MoveID] = w.now + 200 + w.rng.Int64N(1500)
		} else if w.now >= at {
			w.propose(NewMoveCommit(i, assignment.MoveID))
		}
	}
}

func (w *clusterWorld) checkMoves() {
	sent, received := map[topology.MemberNumber]int{}, map[topology.MemberNumber]int{}
	for i := range w.s.Shards() {
		if a := w.s.Assignment(i); a.MoveTarget != 0 {
			sent[a.Primary]++
			received[a.MoveTarget]++
			if max(sent[a.Primary], received[a.MoveTarget]) > placement.MaxTransfers {
				w.t.Fatalf("too many moves from %d or to %d", a.Primary, a.MoveTarget)
			}
		}
	}
}

// randomEvent applies a random event to a random process.
func (w *clusterWorld) randomEvent() {
	p := w.nodes[w.rng.IntN(len(w.nodes))]
	m := w.s.ByID(p.m.ID)
	switch w.rng.IntN(10) {
	case 9:
		p.pausedUntil = w.now + w.rng.Int64N(6000)
	case 0, 1:
		if len(w.nodes) < 9 {
			w.start()
		}
	case 2, 3:
		if w.hasQuorumWithout(p) || w.rng.IntN(8) == 0 {
			p.up = false
		}
	case 4, 5, 6:
		if !p.up && !p.removed {
			w.restart(p)
		}
	case 7:
		if p.up && m != nil && w.leader != nil && w.rng.IntN(3) == 0 {
			w.apply(NewGracefulRestart(m, false, w.now))
			p.up = false
		} else if p.up && m != nil && w.leader != nil {
			w.apply(NewLeaving(p.m.ID, w.now))
			p.m.Leaving = m.Leaving
		}
	case 8:
		if !p.up && !p.removed && m != nil && w.leader != nil && w.canLoseLog(p) {
			if e, err := w.s.NewRemove(p.m.ID, nil, w.now); err == nil {
				if prerequisite := w.s.Prerequisite(e, w.view()); prerequisite != nil {
					w.apply(prerequisite)
				}
				w.apply(e)
				if p.removed = w.rng.IntN(2) == 0; !p.removed { // The removed node will restart with stale data.
					p.m.RaftID++
				}
			}
		}
	}
}

// restart restarts a process, possibly without its Raft log.
func (w *clusterWorld) restart(p *process) {
	if w.rng.IntN(3) == 0 && w.canLoseLog(p) {
		p.m.RaftID++
	}
	p.m.Incarnation++
	p.up, p.since, p.m.Leaving = true, w.now, false
}

var seeds = flag.Uint64("seeds", 30, "number of seeds that TestClusterConverges runs")

// faultsEndAt is the time at which faults end and all stopped processes restart.
const faultsEndAt = 60_000

// TestClusterConverges verifies that after any sequence of faults the shards end up balanced, the number of voters is
// correct and the controller goes idle.
func TestClusterConverges(t *testing.T) {
	slowtest.BeforeMerge(t)
	actions := 0
	for seed := range *seeds {
		w := newClusterWorld(t, seed)
		for w.now < faultsEndAt {
			w.tick()
			if w.rng.IntN(20) == 0 {
				w.randomEvent()
			}
		}
		for _, p := range w.nodes {
			if !p.up && !p.removed {
				w.restart(p)
			}
		}
		for w.now < 150_000 {
			if w.now%3000 == 0 && w.leader != nil {
				w.controller.Rebalance(w.now) // Load balancing would otherwise take minutes.
			}
			w.tick()
		}
		actions += w.actions
		w.actions = 0
		for w.now < 230_000 {
			w.tick()
		}
		w.checkConverged(seed)
		if t.Failed() {
			return
		}
	}
	if actions == 0 {
		t.Error("the controller never acted")
	}
}

func (w *clusterWorld) checkConverged(seed uint64) {
	t, minShards, maxShards := w.t, MaxShards, 0
	if w.actions > 0 {
		t.Errorf("seed %d: %d actions after the cluster should have converged", seed, w.actions)
	}
	if w.leader == nil {
		t.Fatalf("seed %d: no leader", seed)
	}
	members := w.s.Members()
	for i := range members {
		m := &members[i]
		if m.State != topology.Up || w.node(m.RaftID) == nil {
			t.Errorf("seed %d: member %d is %v", seed, m.Number, m.State)
		}
		if m.Witness { // State.check verifies that a witness has no shards or replicas.
			continue
		}
		owned := w.s.ShardCount(m.Number)
		minShards, maxShards = min(minShards, owned), max(maxShards, owned)
	}
	if plan := ComputePlan(w.s.PlanInput(&w.loads)).Moves(); len(plan) > 0 {
		t.Errorf("seed %d: moves remain: %v", seed, plan)
	}
	// If the zones differ in size, some members hold more replicas than others, and make up for that by serving less.
	zoneSizes, even := map[string]int{}, maxShards-minShards <= 1
	for _, m := range w.s.placementCluster(nil).Members {
		zoneSizes[m.Zone]++
	}
	if sizes := slices.Sorted(maps.Values(zoneSizes)); w.s.ReplicationFactor() > 1 && sizes[0] != slices.Max(sizes) {
		even = maxShards <= 1+w.s.Shards()*5/4/int(w.s.dataNodes())
	}
	if !even && slices.Max(w.weights) == 0 && !w.splits {
		t.Errorf("seed %d: members have between %d and %d shards", seed, minShards, maxShards)
	}
	for i := range w.s.Shards() {
		if w.s.Assignment(i).MoveTarget != 0 {
			t.Errorf("seed %d: shard %d is still moving", seed, i)
		}
	}
	voters, zones, allZones := 0, map[string]int{}, map[string]int{}
	for i := range members {
		allZones[members[i].Zone]++
	}
	for _, p := range w.peers {
		m := w.s.ByRaftID(p.ID)
		if m == nil {
			t.Fatalf("seed %d: raft peer %d is not a member", seed, p.ID)
		}
		if p.Voter {
			voters++
			zones[m.Zone]++
		}
	}
	want := min(5, (len(members)+1)/2*2-1)
	if len(allZones) == 3 {
		for zone, count := range allZones {
			if count == len(members)-2 {
				want = 3
			}
			if 2*zones[zone] > voters {
				t.Errorf("seed %d: zone %s has %d of %d voters", seed, zone, zones[zone], voters)
			}
		}
	}
	if voters != want || len(w.peers) != len(members) {
		t.Errorf("seed %d: %d voters, %d peers, %d members", seed, voters, len(w.peers), len(members))
	}
	if len(zones) != min(voters, len(allZones)) {
		t.Errorf("seed %d: voters are in %d of %d zones", seed, len(zones), len(allZones))
	}
}
