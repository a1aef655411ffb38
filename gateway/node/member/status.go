package member

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/join"
	"github.com/troupedb/troupe/gateway/node/control"
)

// Status implements control.Cluster. The details that members report in their heartbeats come from the catalog leader,
// and are missing if the leader does not respond.
func (m *Member) Status(ctx context.Context) (*control.ClusterStatus, error) {
	epoch := m.Topology().Epoch
	r, complete := m.Report(ctx)
	topo := m.Topology()
	st := control.StatusOf(topo)
	addReport(st, &r, m.opts.Clock.UnixMilli())
	if complete && topo.Epoch == epoch { // The plan may predate a later change.
		st.MarkUnplaced(topo)
	}
	if self := st.Node(st.Self); self != nil {
		self.Stall = m.opts.Watchdog.Stall().Description
	}
	st.ApplyLocalView(!m.opts.Lease.Fenced(), m.opts.Peers.Suspected)
	if !st.Quorum {
		addMissing(st, m.Missing(ctx))
	}
	st.Links, st.JoinCommand, st.Splits = m.Links(), m.JoinCommand(), m.splits.Recent()
	return st, nil
}

// addMissing records the missing nodes and their shards in st.
func addMissing(st *control.ClusterStatus, missing cluster.Missing) {
	st.Missing = &control.MissingStatus{
		Nodes: missing.Nodes, Shards: missing.Shards, Keys: missing.Keys, Rejection: missing.Rejection,
		Refusal: missing.Refusal, WithoutCatalog: missing.WithoutCatalog,
		Electing: missing.Electing,
	}
	if n := missing.Newest; n != nil {
		st.Missing.Newest = &control.Survivor{Name: n.Name, Host: n.Addr, ClientPort: n.ClientPort}
	}
	for i := range st.Nodes { // a new incarnation of a missing node may be running without its data
		if n := &st.Nodes[i]; slices.Contains(missing.Nodes, n.Name) && n.State != topology.Down.String() {
			n.State, n.Since = control.Unreachable, 0
		}
	}
}

// addWaits records in st the joins that are waiting for other nodes. See join.Explain for flags.
func addWaits(st *control.ClusterStatus, waits []catalog.JoinWait, flags string, now int64) {
	for _, w := range waits {
		status := control.WaitStatus{
			Node: w.Node, Shards: w.Shards, Reason: w.Reason.String(), For: w.For, Since: now - w.Elapsed,
			Advice: join.Explain(&w, flags), Resumable: w.Reason.AwaitsReplica(),
		}
		if w.Limit != 0 {
			status.Until = status.Since + w.Limit
		}
		st.Waiting = append(st.Waiting, status)
	}
}

// addReport merges the catalog leader's report into st.
func addReport(st *control.ClusterStatus, r *cluster.Report, now int64) {
	addWaits(st, r.Waits, "", now)
	for i := range st.Shards {
		if i < len(r.Keys) && r.Keys[i] != cluster.Unknown {
			st.Shards[i].Keys = r.Keys[i]
		}
	}
	for _, h := range r.Heartbeats {
		if n := st.Node(h.Member); n != nil {
			n.LastHeartbeat, n.Stall = now-h.Age, h.Stall
		}
	}
	for i := range st.Nodes {
		st.Nodes[i].Keys = nodeKeyCount(st, st.Nodes[i].Number)
	}
	for _, u := range r.Usage.Members {
		if n := st.Node(u.Member); n != nil {
			n.Bytes, n.Incoming, n.Capacity = u.Bytes, u.Incoming, u.Capacity
		}
	}
	for _, m := range r.Slow {
		if n := st.Node(m.Member); n != nil {
			n.Slow = &control.SlowStatus{
				Disk: m.Disk, Millis: m.Millis, UsualMillis: m.UsualMillis, Obstacle: m.Obstacle.String(),
			}
		}
	}
	st.Placement.SetDensity(r.Density)
	if r.Usage.FirstFull != 0 {
		st.Headroom = &control.Headroom{Bytes: r.Usage.Headroom, FirstFull: r.Usage.FirstFull}
	}
	for _, m := range r.Plan {
		if m.Shard >= len(st.Shards) { // The leader has seen a split that this node has not.
			continue
		}
		st.Planned = append(st.Planned, control.PlannedMove{
			Shard: m.Shard, From: m.From, To: m.To, Reason: m.Reason.String(), SplitAt: m.SplitAt,
			Replicas: m.Replicas.Members(),
		})
	}
	var syncs []control.SyncReport
	for _, move := range r.Moves {
		if move.ID == 0 { // a full sync rather than a shard move
			syncs = append(syncs,
				control.SyncReport{Shard: move.Shard, Millis: move.Age, KeysSent: move.Keys, KeysLeft: move.KeysLeft})
		}
		for i := range st.Moves {
			if dst := &st.Moves[i]; dst.ID == move.ID {
				dst.Phase, dst.Started = move.Phase, now-move.Age
				dst.Bytes, dst.KeysSent, dst.KeysLeft = move.Bytes, move.Keys, move.KeysLeft
			}
		}
	}
	st.EstimateSyncs(syncs, now)
}

// nodeKeyCount returns the number of keys in the shards of node n, or control.Unknown if any shard's count is unknown.
func nodeKeyCount(st *control.ClusterStatus, n topology.MemberNumber) (keys int64) {
	for i := range st.Shards {
		switch s := &st.Shards[i]; {
		case s.Primary != n:
		case s.Keys == control.Unknown:
			return control.Unknown
		default:
			keys += s.Keys
		}
	}
	return keys
}

// Waiting implements control.Recoverer for a restarted node that is waiting for the other members of its cluster.
type Waiting struct {
	cluster.PendingNode
	Clock *clock.Clock
}

// Status implements control.Recoverer.
func (w Waiting) Status(ctx context.Context) (*control.ClusterStatus, error) {
	topo := w.Topology()
	if topo == nil {
		return nil, errors.New("this node no longer has any cluster state and is joining as a new member")
	}
	st := control.StatusOf(topo)
	st.ApplyLocalView(false, func(topology.MemberNumber) bool { return false })
	waits, flags := w.Waits(ctx)
	addWaits(st, waits, flags, w.Clock.UnixMilli())
	if len(st.Waiting) == 0 { // Only a leader reports waits, and a cluster that has one needs no recovery.
		addMissing(st, w.Missing(ctx))
	}
	return st, nil
}

// Describe returns a one-line description of the node's cluster.
func (m *Member) Describe() string {
	topo := m.Topology()
	gossip, _ := m.Ports()
	nodes := "1 node"
	if n := len(topo.Members); n > 1 {
		nodes = fmt.Sprintf("%d nodes", n)
	}
	text := fmt.Sprintf("%s, %s; this node is %s", topo.ClusterName, nodes, m.Name())
	if gossip != membership.DefaultPort { // --join assumes the default port
		text += fmt.Sprintf(", gossip port %d", gossip)
	}
	return text
}

// QuorumWarning returns a warning, with a suggested action, if the cluster has exactly two nodes and no witness.
// Otherwise it returns "".
func (m *Member) QuorumWarning() string {
	topo := m.Topology()
	if len(topo.Members) != 2 || cluster.HasWitness(topo) {
		return ""
	}
	criticalNode := "either node"
	if len(topo.Voters) == 1 && topo.Member(topo.Voters[0]) != nil {
		criticalNode = topo.Member(topo.Voters[0]).Name
	}
	until := "the failed node returns"
	disklessVoter := func(n topology.Member) bool { return n.DiskID == 0 && slices.Contains(topo.Voters, n.Number) }
	if slices.ContainsFunc(topo.Members, disklessVoter) {
		survivor := &topo.Members[0]
		if survivor.Name == criticalNode {
			survivor = &topo.Members[1]
		}
		// A voter without a disk loses its vote on exit.
		until = fmt.Sprintf("you run `troupe cluster recover --host %s --port %d`", survivor.Host, survivor.ClientPort)
		if len(topo.Voters) > 1 {
			until = "you run `troupe cluster recover --host HOST --port PORT` against the other node"
		}
	}
	witness := m.JoinCommand() + " --witness"
	return m.opts.Target().Complete(fmt.Sprintf(
		"A two-node cluster can lose quorum: if %s fails, all keys are unavailable until %s. "+
			"Add a third node, or start a witness with `%s`.", criticalNode, until, witness))
}

// PersistenceWarning returns a warning if only some data nodes keep their data on disk. Otherwise it returns "".
func (m *Member) PersistenceWarning() string {
	st := control.StatusOf(m.Topology())
	if !slices.ContainsFunc(st.Nodes, func(n control.NodeStatus) bool { return st.Ephemeral(&n) }) {
		return ""
	}
	return m.opts.Target().Complete("Only some data nodes have a --dir, so keys can be lost when the whole cluster " +
		"stops. `troupe cluster status` names the nodes without one.")
}
