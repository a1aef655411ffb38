package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Unknown is the value of a count in a Report if no member has reported it.
const Unknown = -1

// reportTimeout is how long Report waits for the leader. It is short because reports are used to diagnose unhealthy
// clusters.
const reportTimeout = time.Second

// Report summarizes the heartbeats that the catalog's leader has received.
type Report struct {
	Heartbeats []HeartbeatAge // one per member that has sent this leader a heartbeat
	Keys       []int64        // indexed by shard; Unknown if not reported
	Moves      []Move
	Plan       []placement.Move   // the additional moves that a rebalance would make
	Waits      []catalog.JoinWait // the joins that are waiting for other nodes
	Usage      catalog.Usage
	Density    placement.Density
	Slow       []catalog.SlowMember
}

// HeartbeatAge is the age of a member's last heartbeat, in milliseconds.
type HeartbeatAge struct {
	Member topology.MemberNumber
	Age    int64
	Stall  string // the Stall.Description in that heartbeat
}

// Move is the progress of a shard move, as reported by the shard's primary.
type Move struct {
	Shard int
	ID    uint64 // the move ID; 0 for a replica's full sync, in which case the counts cover all shards being synced
	Phase string
	Age   int64 // milliseconds since the move started
	Keys  int64 // keys sent
	Bytes int64 // bytes sent
	// KeysLeft is the approximate number of keys that remain to be sent.
	KeysLeft int64
}

// reports holds the contents of the heartbeats that this node has received as the leader or a voter. The lock order is
// store.mu before reports.mu.
type reports struct {
	opts    *Options
	self    *localNode
	store   *store
	net     *nodeNetwork
	raft    *raftGroup
	planner *planner

	mu         sync.Mutex
	loads      catalog.Loads
	heartbeats map[string]lastHeartbeat // by node ID
	// partitioned maps each partitioned node's ID to its incarnation. The leader ignores heartbeats from these
	// incarnations, so that they fail over to their replicas.
	partitioned map[string]uint64
	waiting     catalog.WaitingJoins
	density     placement.Density    // from the controller
	slow        []catalog.SlowMember // likewise
}

// lastHeartbeat is a member's most recent heartbeat.
type lastHeartbeat struct {
	incarnation       uint64
	at                int64
	moves             []Move
	maxClusterVersion uint32
	stall             Stall
	durableOffset     uint64
}

// record stores the contents of a heartbeat. The caller must hold the lock on the store.
func (rs *reports) record(s *catalog.State, from transport.From, h *heartbeat) {
	m := s.ByID(from.ID)
	if m == nil || m.Incarnation != from.Incarnation {
		return
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.loads.Report(s, from.ID, from.Incarnation, h.loads)
	rs.loads.ReportResources(m.Number, h.resources)
	rs.loads.ReportSpeeds(m.Number, h.resources.Vitals.DiskMillis, h.observations)
	rs.loads.ReportUnusable(m.Number, h.unusableReplicas)
	if len(rs.heartbeats) > len(s.Members())+topology.MaxMembers {
		maps.DeleteFunc(rs.heartbeats, func(id string, _ lastHeartbeat) bool { return s.ByID(id) == nil })
	}
	rs.heartbeats[from.ID] = lastHeartbeat{
		from.Incarnation, rs.opts.leaseNow(), h.moves, h.maxClusterVersion, h.stall, h.durableOffset,
	}
}

// fetch implements Cluster.Report.
func (rs *reports) fetch(ctx context.Context) (r Report, complete bool) {
	if rs.raft.status().IsLeader {
		return rs.reportWithPlan(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if addr := rs.raft.leaderAddr(); addr != "" {
		if b, err := rs.net.transport.Request(ctx, addr, kindReport, nil); err == nil {
			if r, err = parseReport(b); err == nil {
				return r, true
			}
		}
	}
	return rs.localReport(), false
}

// handleRequest responds to a request for the leader's report.
func (rs *reports) handleRequest(ctx context.Context, _ transport.From, _ []byte) ([]byte, error) {
	if !rs.raft.status().IsLeader {
		return nil, catalog.ErrNoLeader
	}
	r, complete := rs.reportWithPlan(ctx)
	if !complete {
		return nil, errNoPlan
	}
	return r.encode(), nil
}

// reportWithPlan builds the leader's report. The report lacks its plan and is incomplete if planning fails or takes
// longer than reportTimeout.
func (rs *reports) reportWithPlan(ctx context.Context) (r Report, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	var in *catalog.PlanInput
	rs.store.read(func(s *catalog.State) {
		rs.withLoads(func(loads *catalog.Loads) { in = s.PlanInput(loads) })
	})
	plan := rs.planner.query(ctx, in)
	r = rs.leaderReport()
	if plan == nil {
		return r, false
	}
	r.Plan, r.Usage = plan.Moves(), in.Usage()
	return r, true
}

// leaderReport builds a report without a plan from the heartbeats that this node has received.
func (rs *reports) leaderReport() (r Report) {
	rs.store.read(func(s *catalog.State) {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		r.Keys = slices.Repeat([]int64{Unknown}, s.Shards())
		r.Waits, r.Density, r.Slow = rs.waiting.Waits(s, &rs.loads, rs.opts.leaseNow()), rs.density, rs.slow
		for _, m := range s.Members() {
			for _, k := range rs.loads.Keys(s, m.Number) {
				r.Keys[k.Shard] = k.Keys
			}
			last, ok := rs.heartbeats[m.ID]
			if !ok || last.incarnation != m.Incarnation {
				continue
			}
			age := rs.opts.leaseNow() - last.at
			r.Heartbeats = append(r.Heartbeats, HeartbeatAge{m.Number, age, last.stall.Description})
			for _, move := range last.moves {
				if move.Shard < s.Shards() && s.Assignment(move.Shard).MoveID == move.ID {
					move.Age += age
					r.Moves = append(r.Moves, move)
				}
			}
		}
	})
	return r
}

// localReport builds a report without the leader. It contains this node's own state and, on a voter, the key counts
// from other members' heartbeats.
func (rs *reports) localReport() (r Report) {
	r.Keys = rs.leaderReport().Keys
	node := rs.self.serving.Load()
	if node == nil {
		return r
	}
	for _, l := range node.ShardLoads() {
		if l.Shard < len(r.Keys) {
			r.Keys[l.Shard] = l.Keys
		}
	}
	r.Moves = node.MoveProgress()
	return r
}

// beginTerm discards the heartbeats, lease refusals and waiting joins of earlier terms.
func (rs *reports) beginTerm() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	clear(rs.heartbeats)
	clear(rs.partitioned)
	rs.waiting = catalog.WaitingJoins{}
}

// withLoads calls f with the reported shard loads, which f must not retain.
func (rs *reports) withLoads(f func(*catalog.Loads)) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	f(&rs.loads)
}

// withView calls f with the controller's inputs, which f must not retain.
func (rs *reports) withView(st *consensus.Status, f func(catalog.View)) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	f(rs.view(st))
}

// view returns the controller's inputs. The caller must hold rs.mu.
func (rs *reports) view(st *consensus.Status) catalog.View {
	return catalog.View{
		Now: rs.opts.leaseNow(), At: rs.opts.Clock.UnixMilli(), Raft: raftView(st), Loads: &rs.loads,
		Alive:            func(id string) bool { return id == rs.self.id.ID || rs.net.nodes.alive(id) },
		IncarnationAlive: rs.net.incarnationAlive,
		LastHeartbeat: func(m *catalog.Member) (catalog.HeartbeatInfo, bool) {
			last, ok := rs.heartbeats[m.ID]
			// A stalled node is about to be failed over and must not be promoted, so its heartbeats do not count here.
			ok = ok && last.incarnation == m.Incarnation && !last.stall.TimedOut
			return catalog.HeartbeatInfo{
				Age: rs.opts.leaseNow() - last.at, MaxClusterVersion: last.maxClusterVersion,
				DurableOffset: last.durableOffset,
			}, ok
		},
	}
}

// addKeyCounts adds the last reported key counts of a returning member's shards to its join entry.
func (rs *reports) addKeyCounts(join *troupev1.CatalogJoin) {
	rs.store.read(func(s *catalog.State) {
		m := s.ByID(string(join.GetMember().GetId()))
		if m == nil {
			return
		}
		rs.mu.Lock()
		defer rs.mu.Unlock()
		for _, k := range rs.loads.Keys(s, m.Number) {
			join.Keys = append(join.Keys, &troupev1.CatalogKeys{Shard: uint32(k.Shard), Keys: k.Keys})
		}
	})
}

// awaitName calls catalog.WaitingJoins.AwaitName.
func (rs *reports) awaitName(join *troupev1.CatalogJoin) {
	rs.store.read(func(s *catalog.State) {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		rs.waiting.AwaitName(s, join, rs.opts.leaseNow())
	})
}

var errLoadsUnknown = errors.New("the catalog's leader has not heard from every node yet")

// checkRoom runs catalog.State.RoomCheck for e on the leader, which may complete e. It returns errLoadsUnknown if the
// check could pass merely because a new leader lacks the sizes of some shards.
func (rs *reports) checkRoom(e *catalog.Entry) (*catalog.Shortage, error) {
	var check func() *catalog.Shortage
	var known bool
	rs.store.read(func(s *catalog.State) {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		v := rs.view(&consensus.Status{})
		check, known = s.RoomCheck(e, v.Loads), s.HasRecentLoads(v)
	})
	switch {
	case check == nil:
		return nil, nil
	case !known:
		return nil, errLoadsUnknown
	}
	return check(), nil
}

// screenProposal checks e on the leader before it is proposed. It returns the entry that must be applied first, if any,
// and a result that says whether e is refused. If e drops a replica, it also starts or stops withholding the primary's
// lease (see reports.partitioned).
func (rs *reports) screenProposal(e *catalog.Entry) (prerequisite *catalog.Entry, r catalog.Result) {
	rs.store.read(func(s *catalog.State) {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		v := rs.view(&consensus.Status{})
		if prerequisite, r.Wait = rs.waiting.Screen(s, e, v); r.Wait != nil {
			r.Refused = catalog.AwaitingPeers
		}
		if prerequisite != nil || r.Refused != catalog.Accepted {
			return
		}
		drop := e.GetReplicaDrop()
		primary := s.ByID(string(drop.GetPrimary().GetId()))
		switch {
		case primary == nil:
		case drop.GetIsolated() && s.ShouldFailOverPartitioned(primary, v):
			rs.opts.Logger.Warn("node has lost all peer connections; withholding its lease to fail it over",
				"node", primary.Name)
			rs.partitioned[primary.ID] = primary.Incarnation
			r.Refused = catalog.ReplicaRequired
		default:
			delete(rs.partitioned, primary.ID)
		}
	})
	return prerequisite, r
}

// withholdsLease reports whether to ignore a heartbeat from a partitioned node, so that its lease expires and its
// replicas are promoted. If one of the node's shards has no replica any more, it clears the node's entry in
// rs.partitioned and returns false.
func (rs *reports) withholdsLease(s *catalog.State, hb pendingHeartbeat) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.partitioned[hb.id] != hb.incarnation {
		return false
	}
	if m := s.ByID(hb.id); m != nil && s.CanFailOver(m) {
		return true
	}
	delete(rs.partitioned, hb.id)
	return false
}
