package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/placement"
)

// Unknown stands for a number in a Report that is not known.
const Unknown = -1

// reportPatience is how long Report waits for the leader. It is short, as it is used to look at clusters with problems.
const reportTimeout = time.Second

// Report has what members have reported with their heartbeats to the catalog's leader.
type Report struct {
	Heartbeats []HeartbeatAge // by member, without those that this leader has not heard
	Keys       []int64        // by shard, Unknown: not reported
	Moves      []Move
	Plan       []placement.Move // what a rebalance would move beyond that
}

// Heard is how long ago, in milliseconds, a member's last heartbeat came.
type HeartbeatAge struct {
	Member topology.MemberNumber
	Age    int64
	Stall  string // The Stall.What of that heartbeat.
}

// Move tells how far a shard's move has come, as its owner reports.
type Move struct {
	Shard int
	ID    uint64 // the move's; 0: a partner is being filled, and the figures are of all shards that it lacks
	Phase string
	Age   int64 // milliseconds since it began
	Keys  int64 // sent
	Bytes int64 // sent
	// KeysLeft is about how many are still to be sent.
	KeysLeft int64
}

// reports are what members have said of themselves with heartbeats, if this node leads. Its mutex is taken with the store's
// held, never the other way round.
type reports struct {
	sync.Mutex
	loads      catalog.Loads
	heartbeats map[string]lastHeartbeat // by member's identity
	// sick are the incarnations, by member's identity, whose heartbeats are not answered, so that their copies take over.
	isolated map[string]uint64
}

func newReports() reports {
	return reports{heartbeats: map[string]lastHeartbeat{}, isolated: map[string]uint64{}}
}

// sign is a member's last heartbeat.
type lastHeartbeat struct {
	incarnation       uint64
	at                int64
	moves             []Move
	maxClusterVersion uint32
	stall             Stall
}

// note keeps the contents of a heartbeat. The caller holds the state's and the loads' mutexes.
func (c *Cluster) recordHeartbeat(s *catalog.State, from transport.From, h *heartbeat) {
	m := s.ByID(from.ID)
	if m == nil || m.Incarnation != from.Incarnation {
		return
	}
	c.reports.loads.Report(s, from.ID, from.Incarnation, h.loads)
	if len(c.reports.heartbeats) > len(s.Members())+topology.MaxMembers {
		maps.DeleteFunc(c.reports.heartbeats, func(id string, _ lastHeartbeat) bool { return s.ByID(id) == nil })
	}
	c.reports.heartbeats[from.ID] = lastHeartbeat{from.Incarnation, c.now(), h.moves, h.maxClusterVersion, h.stall}
}

// Report returns what is known of all members. It asks the leader, for reportPatience at most. If that does not
// answer, complete is false and the report has only what this node knows.
func (c *Cluster) Report(ctx context.Context) (r Report, complete bool) {
	if c.raft().Status().IsLeader {
		return c.leaderReport(), true
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if addr := c.leaderAddr(); addr != "" {
		if b, err := c.transport.Request(ctx, addr, kindReport, nil); err == nil {
			if r, err = parseReport(b); err == nil {
				return r, true
			}
		}
	}
	return c.localReport(), false
}

// reported answers a request for the leader's report.
func (c *Cluster) handleReport(context.Context, transport.From, []byte) ([]byte, error) {
	if !c.raft().Status().IsLeader {
		return nil, errNoLeader
	}
	r := c.leaderReport()
	return r.encode(), nil
}

// told returns the report of this node as the leader.
func (c *Cluster) leaderReport() (r Report) {
	c.store.read(func(s *catalog.State) {
		c.reports.Lock()
		defer c.reports.Unlock()
		r.Keys, r.Plan = slices.Repeat([]int64{Unknown}, s.Shards()), s.Plan(&c.reports.loads)
		for _, m := range s.Members() {
			for _, k := range c.reports.loads.Keys(s, m.Number) {
				r.Keys[k.Shard] = k.Keys
			}
			last, ok := c.reports.heartbeats[m.ID]
			if !ok || last.incarnation != m.Incarnation {
				continue
			}
			r.Heartbeats = append(r.Heartbeats, HeartbeatAge{m.Number, c.now() - last.at, last.stall.Description})
			for _, v := range last.moves {
				if v.Shard < s.Shards() && s.Assignment(v.Shard).MoveID == v.ID {
					v.Age += c.now() - last.at
					r.Moves = append(r.Moves, v)
				}
			}
		}
	})
	return r
}

// own returns what this node knows by itself: its own state and, as a voter, how many keys the others had at
// their last heartbeat to it.
func (c *Cluster) localReport() (r Report) {
	r.Keys = c.leaderReport().Keys
	hooks := c.hooks.Load()
	if hooks == nil {
		return r
	}
	for _, l := range hooks.Loads() {
		if l.Shard < len(r.Keys) {
			r.Keys[l.Shard] = l.Keys
		}
	}
	r.Moves = hooks.Moves()
	return r
}
