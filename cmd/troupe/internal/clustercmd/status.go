package clustercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// statusView renders the cluster status for humans.
type statusView struct {
	node       *cli.NodeClient // the source of stats; nil skips them
	out        io.Writer       // where the output is eventually written; determines the line width
	style      terminal.Style
	target     suggest.Target // the node to connect to in any suggested command
	listShards bool           // also show each shard and the catalog
	allNodes   bool           // show every node, even beyond maxListedNodes
}

// show writes the health summary, followed by the nodes, moves, and recent splits and failovers.
func (v *statusView) show(w io.Writer, st *control.ClusterStatus, now time.Time) error {
	var nodes []stats.NodeReport
	var err error
	if v.node != nil {
		nodes, err = fetchStats(v.node, now)
	}
	return v.render(w, st, nodes, err, now)
}

// showJSON writes the status and the search indexes as JSON.
func (v *statusView) showJSON(w io.Writer, st *control.ClusterStatus, now time.Time) error {
	nodes, err := fetchStats(v.node, now)
	status := struct {
		*control.ClusterStatus
		Indexes      []stats.Index `json:"indexes,omitempty"`
		IndexesError string        `json:"indexes_error,omitempty"`
	}{ClusterStatus: st, Indexes: stats.SumIndexes(nodes)}
	if err != nil {
		status.IndexesError = err.Error()
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(status)
}

// render is like show, but takes the nodes' stats, or the reason why there are none.
func (v *statusView) render(
	w io.Writer, st *control.ClusterStatus, nodes []stats.NodeReport, statsErr error, now time.Time,
) error {
	updateKeyCounts(st, nodes)
	v.printHealth(w, st, nodes, now)
	if statsErr != nil && st.Quorum { // Without quorum, the error would only repeat the finding above.
		fmt.Fprintf(w, "Memory, disk and client checks were skipped: %v\n", statsErr)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	v.printNodes(t, st, nodes, now)
	v.showPlacement(t, st, nodes)
	showSyncs(t, &health.Cluster{Status: st, Nodes: nodes}, now)
	showBackup(t, st, nodes)
	v.showOverrides(t, st, nodes)
	showKeyPatterns(t, st)
	showIndexes(t, nodes)
	showMoves(t, st)
	showSplits(t, st, nodes, now)
	showFailovers(t, st, now)
	showDataEvents(t, nodes, now)
	if v.listShards {
		showCatalog(t, st)
		showShards(t, st, nodes, now)
	}
	return t.Flush()
}

// updateKeyCounts replaces the key counts in st, which date from each node's last heartbeat, with the fresher ones in
// the reports. A node's total is replaced only if its report covers all of its shards.
func updateKeyCounts(st *control.ClusterStatus, reports []stats.NodeReport) {
	for i := range reports {
		n := st.Node(topology.MemberNumber(reports[i].Number))
		if n == nil {
			continue
		}
		shards, keys := 0, int64(0)
		for _, s := range reports[i].Shards {
			if s.Shard < len(st.Shards) && st.Shards[s.Shard].Primary == n.Number {
				st.Shards[s.Shard].Keys = s.Keys
				shards, keys = shards+1, keys+s.Keys
			}
		}
		if shards == n.Shards {
			n.Keys = keys
		}
	}
}

func (v *statusView) showPlacement(w io.Writer, st *control.ClusterStatus, reports []stats.NodeReport) {
	if f := health.ExplainPlacement(&health.Cluster{Status: st, Nodes: reports, Target: v.target}); f != nil {
		fmt.Fprintf(w, "\n%s\n", cli.WrapForTerminal(strings.TrimSpace(f.Summary+"\n"+f.Detail), v.out))
	}
}

// showBackup writes the state of continuous backup, if it is on. It agrees with the alerts unless there are no reports.
func showBackup(w io.Writer, st *control.ClusterStatus, reports []stats.NodeReport) {
	cluster := health.Cluster{Status: st, Nodes: reports}
	b := cmp.Or(cluster.Backup(), st.Backup)
	if b == nil {
		return
	}
	if cluster.BackupUnknown(b) {
		fmt.Fprintln(w, "\nThe state of backups is unknown without quorum. `troupe backup list URL` still works.")
		return
	}
	if b.AwaitsPromotion(st.Standby) {
		fmt.Fprintf(w, "\nBackups to %s begin when this standby is promoted.\n", b.URL)
		return
	}
	point := "there is no restore point yet"
	if b.Point != 0 {
		point = "the newest restore point is " +
			cli.FormatDuration(time.Duration(b.AgeMillis)*time.Millisecond) + " old"
	} else if b.State == stats.BackupFenced {
		point = "the archive has the restore points of another cluster"
	}
	if !st.Quorum {
		fmt.Fprintf(w, "\nThe state of backups is unknown without quorum. As far as this node knows, %s.\n", point)
		return
	}
	fmt.Fprintf(w, "\nBackups to %s: %s; %s.\n", b.URL, b.State, point)
	if b.Usage.Bytes > 0 {
		fmt.Fprintf(w, "%s This cluster's owner ID is %s.\n", health.DescribeUsage(b.Usage), b.Owner.ID)
	}
	if b.Reason != "" && b.State != stats.BackupBehind && b.State != stats.BackupFenced { // An alert says it then.
		fmt.Fprintf(w, "Reason: %s\n", b.Reason)
	}
}

func showIndexes(w io.Writer, reports []stats.NodeReport) {
	indexes := stats.SumIndexes(reports)
	if len(indexes) > 0 {
		fmt.Fprintln(w, "\nINDEX\tDOCUMENTS\tMEMORY\tFAILURES\tSTATE")
	}
	for _, x := range indexes {
		state := "ready"
		if x.Progress < 1 {
			state = fmt.Sprintf("backfill at %d%%", int(100*x.Progress))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", x.Name, cli.FormatCount(x.Documents), cli.FormatBytes(float64(x.Bytes)),
			cli.FormatCount(x.Failures), state)
	}
}

func showCatalog(w io.Writer, st *control.ClusterStatus) {
	if st.ID == "" {
		return
	}
	var voters []string
	for _, n := range st.Voters {
		voters = append(voters, nameOf(st, n))
	}
	leader := "none"
	if st.Leader != 0 {
		leader = nameOf(st, st.Leader)
	}
	fmt.Fprintf(w, "\nCluster %s (%s), epoch %d, catalog leader %s; voters: %s\n",
		st.Name, shortID(st.ID), st.Epoch, leader, strings.Join(voters, ", "))
}

// printNodes writes the table of nodes. The state is the last column, because its color codes would distort the column
// widths.
func (v *statusView) printNodes(w io.Writer, st *control.ClusterStatus, reports []stats.NodeReport, now time.Time) {
	hasZones := slices.ContainsFunc(st.Nodes, func(n control.NodeStatus) bool { return n.Zone != "" })
	zoneColumn := func(text string) string {
		if !hasZones {
			return ""
		}
		return "\t" + orDash(text)
	}
	replicasColumn := func(text string) string {
		if st.ReplicationFactor < 2 {
			return ""
		}
		return "\t" + orDash(text)
	}
	fmt.Fprintf(w, "\nNODE\tADDRESS%s\tSHARDS\tKEYS\tMEMORY%s\tSTATE\n",
		zoneColumn("ZONE"), replicasColumn("REPLICAS"))
	listed, omitted := v.selectNodes(st, reports)
	cluster := &health.Cluster{Status: st, Nodes: reports}
	for _, n := range listed {
		state := nodeState(st, n, now)
		if n.State == topology.Down.String() || n.State == control.Unreachable {
			state = v.style.Bad(state)
		}
		if wait := st.WaitOf(n.Name); wait.Loading() {
			state = "loading"
		} else if wait != nil {
			state = v.style.Bad("waiting to join")
		} else if lacksReport(n, reports) {
			state += ", no recent report"
		}
		if n.Stall != "" {
			state += ", " + v.style.Bad("stalled")
		}
		if n.Quarantined {
			state += ", " + v.style.Bad("quarantined")
		} else if n.Slow != nil {
			state += ", " + v.style.Bad("slow")
		}
		if n.BadDisk {
			state += ", " + v.style.Bad("disk full, failing or hung")
		} else if n.Restarting && st.WaitOf(n.Name) == nil {
			state += ", restart expected"
		}
		if n.Number == st.Placement.Hub && len(st.Nodes) > 1 {
			state += ", hub"
		}
		if n.Witness {
			state += ", witness"
		}
		if st.Ephemeral(n) {
			state += ", " + v.style.Bad("not persistent")
		}
		if n.Number == st.Self && len(st.Nodes) > 1 {
			state += ", this node"
		}
		fmt.Fprintf(w, "%s\t%s%s\t%d\t%s\t%s%s\t%s\n", nodeName(n), nodeAddress(n), zoneColumn(n.Zone), n.Shards,
			cli.FormatCount(n.Keys), formatUsage(n), replicasColumn(replicaList(cluster, shardsOf(st, n)...)), state)
	}
	summarizeNodes(w, omitted)
	if headroom := health.DescribeHeadroom(st); headroom != "" {
		fmt.Fprintf(w, "\n%s\n", headroom)
	}
}

// eventDisplayPeriod is how long a failover, a split, a flush or a restore stays in the status output.
const eventDisplayPeriod = 24 * time.Hour

func showDataEvents(w io.Writer, reports []stats.NodeReport, now time.Time) {
	var events []health.Event
	for i := range reports {
		events = health.WithDataEvents(events, &reports[i], health.MaxLatestDataEvents)
	}
	separator := "\n"
	for _, e := range slices.Backward(events) {
		if now.Sub(time.UnixMilli(e.At)) <= eventDisplayPeriod {
			fmt.Fprintf(w, "%s%s: %s\n", separator, formatAgo(e.At, now), e.Message)
			separator = ""
		}
	}
}

func showFailovers(w io.Writer, st *control.ClusterStatus, now time.Time) {
	lines := 0
	for _, failover := range st.Failovers {
		if now.Sub(time.UnixMilli(failover.At)) > eventDisplayPeriod {
			continue
		}
		if lines++; lines == 1 {
			fmt.Fprintln(w)
		}
		suffix := ""
		if failover.UnresponsiveMillis > 0 {
			suffix = ", which had been unresponsive for " +
				cli.FormatDuration(time.Duration(failover.UnresponsiveMillis)*time.Millisecond)
		}
		fmt.Fprintf(w, "%s: %s took over %s from %s%s\n", formatAgo(failover.At, now), failover.ToName,
			cli.Plural(failover.Shards, "shard"), failover.FromName, suffix)
	}
}

// sortedNodes returns the nodes sorted by name.
func sortedNodes(nodes []control.NodeStatus) (sorted []*control.NodeStatus) {
	for i := range nodes {
		sorted = append(sorted, &nodes[i])
	}
	slices.SortFunc(sorted, func(a, b *control.NodeStatus) int { return compareNames(nodeName(a), nodeName(b)) })
	return sorted
}

// compareNames puts shorter names first, so that node-2 precedes node-10.
func compareNames(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// nodeState formats a node's state. For a node that is not up, it adds how long the node has been in that state.
// A node that has finished draining is shown as drained.
func nodeState(st *control.ClusterStatus, n *control.NodeStatus, now time.Time) string {
	if n.State == topology.Leaving.String() && !n.Restarting && st.Drained(n) {
		if len(st.AwaitingReplicas(n)) > 0 {
			return "drained, do not stop yet"
		}
		return "drained"
	}
	if n.State == topology.Up.String() || n.Since == 0 {
		return n.DisplayState()
	}
	state := n.DisplayState() + " for " + cli.FormatDuration(now.Sub(time.UnixMilli(n.Since)))
	if n.State == topology.Down.String() && n.OnDisk && n.Shards > 0 {
		state += ", data on disk"
	}
	return state
}

func showMoves(w io.Writer, st *control.ClusterStatus) {
	if len(st.Moves) == 0 {
		return
	}
	fmt.Fprintln(w, "\nMOVE\tFROM\tTO\tPROGRESS\t\tKEYS LEFT\tREASON")
	for i := range st.Moves {
		m := &st.Moves[i]
		subject := fmt.Sprint("shard ", m.Shard)
		if m.SplitAt != 0 {
			subject = "split of " + subject
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", subject, nameOf(st, m.From), nameOf(st, m.To),
			moveBar(m), movePercent(m), cli.FormatCount(m.KeysLeft), health.MoveReason(m.Reason))
	}
}

// moveFraction returns the completed fraction of a move, from 0 to 1.
func moveFraction(m *control.MoveStatus) (done float64, known bool) {
	switch {
	case m.KeysLeft >= 0 && m.KeysSent+m.KeysLeft > 0:
		return float64(m.KeysSent) / float64(m.KeysSent+m.KeysLeft), true
	case m.BytesLeft >= 0 && m.Bytes+m.BytesLeft > 0:
		return float64(m.Bytes) / float64(m.Bytes+m.BytesLeft), true
	}
	return 0, false
}

func movePercent(m *control.MoveStatus) string {
	if done, known := moveFraction(m); known {
		return fmt.Sprintf("%.0f%%", 100*done)
	}
	return "in progress"
}

func moveBar(m *control.MoveStatus) string {
	const width = 12
	done, _ := moveFraction(m)
	n := int(done * width)
	return "[" + strings.Repeat("#", n) + strings.Repeat("-", width-n) + "]"
}

// maxUngroupedShards is the largest shard count for which each shard gets its own line. Above it, adjacent shards in
// the same state share a line.
const maxUngroupedShards = 32

func showShards(w io.Writer, st *control.ClusterStatus, reports []stats.NodeReport, now time.Time) {
	replicasColumn := func(text string) string {
		if st.ReplicationFactor < 2 {
			return ""
		}
		return "\t" + orDash(text)
	}
	fmt.Fprintf(w, "\nSHARD\tSLOTS\tNODE%s\tEPOCH\tKEYS\tSTATE\n", replicasColumn("REPLICAS"))
	cluster := &health.Cluster{Status: st, Nodes: reports}
	for i := 0; i < len(st.Shards); {
		first, last := &st.Shards[i], &st.Shards[i]
		keys, epoch := first.Keys, first.Epoch
		for i++; len(st.Shards) > maxUngroupedShards && i < len(st.Shards) &&
			st.Shards[i].FirstSlot == last.LastSlot+1 && sameShardState(first, &st.Shards[i]); i++ {
			last = &st.Shards[i]
			epoch = max(epoch, last.Epoch)
			if keys += last.Keys; last.Keys < 0 {
				keys = control.Unknown
			}
		}
		shards := strconv.Itoa(first.Shard)
		if last != first {
			shards += "-" + strconv.Itoa(last.Shard)
		}
		fmt.Fprintf(w, "%s\t%d-%d\t%s%s\t%d\t%s\t%s\n",
			shards, first.FirstSlot, last.LastSlot, nameOf(st, first.Primary),
			replicasColumn(replicaList(cluster, first)), epoch, cli.FormatCount(keys), shardState(st, first, now))
	}
}

func sameShardState(a, b *control.ShardStatus) bool {
	return a.Primary == b.Primary && a.Up == b.Up && a.To == 0 && b.To == 0 && a.LostAt == b.LostAt &&
		(a.Keys < 0) == (b.Keys < 0) && reflect.DeepEqual(a.ShardReplicas, b.ShardReplicas)
}

func shardState(st *control.ClusterStatus, s *control.ShardStatus, now time.Time) string {
	state := "up"
	if !s.Up {
		state = "DOWN"
	}
	if s.UnderReplicated {
		state += ", under-replicated"
	}
	if s.NoRoom {
		state += ", no room for a replica"
	}
	if s.SplitAt != 0 {
		state += fmt.Sprintf(", splitting off slots %d-%d to %s", s.SplitAt, s.LastSlot, nameOf(st, s.To))
	} else if s.To != 0 {
		state += ", moving to " + nameOf(st, s.To)
	}
	switch {
	case s.LostAt != 0 && s.LostKeys == 0:
		state += ", lost data " + formatAgo(s.LostAt, now)
	case s.LostAt != 0:
		state += fmt.Sprintf(", lost about %s keys %s", cli.FormatCount(s.LostKeys), formatAgo(s.LostAt, now))
	}
	return state
}

func nameOf(st *control.ClusterStatus, number topology.MemberNumber) string {
	if number == 0 {
		return "none"
	}
	if n := st.Node(number); n != nil {
		return nodeName(n)
	}
	return topology.RemovedMemberName
}

// nodeName returns a node's name, or its address if it has none.
func nodeName(n *control.NodeStatus) string {
	if n.Name != "" {
		return n.Name
	}
	return nodeAddress(n)
}

func nodeAddress(n *control.NodeStatus) string {
	return net.JoinHostPort(n.Host, strconv.Itoa(n.ClientPort))
}

// shortID abbreviates an ID for display.
func shortID(id string) string { return id[:min(len(id), 8)] }

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// formatAgo says how long ago a time in Unix milliseconds was. A time of 0 becomes a dash.
func formatAgo(at int64, now time.Time) string {
	if at == 0 {
		return "-"
	}
	return cli.FormatDuration(now.Sub(time.UnixMilli(at))) + " ago"
}
