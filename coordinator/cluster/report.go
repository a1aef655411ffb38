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

// Unknown marks a number in a Report that has not been reported.
const Unknown = -1

// reportTimeout is how long Report waits for the leader. It is short because reports are used to diagnose unhealthy
// clusters.
const reportTimeout = time.Second

// Report summarizes the heartbeats that the catalog's leader has received.
type Report struct {
	Heartbeats []HeartbeatAge // one per member from which this leader has received a heartbeat
	Keys       []int64        // indexed by shard; Unknown if not reported
	Moves      []Move
	Plan       []placement.Move // the additional moves that a rebalance would make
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
	ID    uint64 // the move ID, or 0 for a replica's full sync, whose counts cover all shards that it lacks
	Phase string
	Age   int64 // milliseconds since the move started
	Keys  int64 // keys sent
	Bytes int64 // bytes sent
	// KeysLeft is the approximate number of keys that remain to be sent.
	KeysLeft int64
}

// reports holds the contents of the heartbeats that this node has received as the leader or a voter. Its mutex may be
// taken while the store's is held, but never the other way around.
type reports struct {
	sync.Mutex
	loads      catalog.Loads
	heartbeats map[string]lastHeartbeat // by node ID
	// isolated maps node IDs to the incarnations whose heartbeats are ignored, so that they fail over to their
	// replicas.
	isolated map[string]uint64
}

func newReports() reports {
	return reports{heartbeats: map[string]lastHeartbeat{}, isolated: map[string]uint64{}}
}

// lastHeartbeat is a member's most recent heartbeat.
type lastHeartbeat struct {
	incarnation       uint64
	at                int64
	moves             []Move
	maxClusterVersion uint32
	stall             Stall
}

// recordHeartbeat stores the contents of a heartbeat. The caller must hold the locks on the store and on c.reports.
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

// Report returns the leader's report on all members. If the leader does not respond within reportTimeout, complete is
// false and the report contains only what this node knows.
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

// handleReport responds to a request for the leader's report.
func (c *Cluster) handleReport(context.Context, transport.From, []byte) ([]byte, error) {
	if !c.raft().Status().IsLeader {
		return nil, errNoLeader
	}
	r := c.leaderReport()
	return r.encode(), nil
}

// leaderReport builds a report from the heartbeats that this node has received.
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

// localReport returns what this node knows without the leader: its own state and, if it is a voter, the key counts from
// the heartbeats that other members have sent to it.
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
