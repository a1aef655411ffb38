package clustercmd

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// The exit codes of `status`, other than 0 for success and 1 for an error.
const (
	exitUnavailable cli.ExitCode = 2 // some keys are unavailable
	exitTimedOut    cli.ExitCode = 3 // with --wait: the cluster could not spare a node in time
	exitNeverSafe   cli.ExitCode = 4 // with --wait: the cluster can never spare a node
)

// allShardsAvailable reports whether the node has quorum and every shard is up.
func allShardsAvailable(st *control.ClusterStatus) bool {
	return st.Quorum && availableShards(st) == len(st.Shards)
}

// statsWindowSeconds is the number of seconds of history that fetchStats requests.
const statsWindowSeconds = 4

// fetchStats returns the recent stats of all nodes. extraArgs are appended to TROUPE STATS.
func fetchStats(node *cli.NodeClient, now time.Time, extraArgs ...string) (nodes []stats.NodeReport, err error) {
	requested := time.Now()
	text, err := node.Call(
		append([]string{"TROUPE", "STATS", "1", fmt.Sprint(now.Unix() - statsWindowSeconds)}, extraArgs...)...)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), &nodes); err != nil {
		return nil, fmt.Errorf("cannot parse the node's stats: %w", err)
	}
	for i := range nodes {
		nodes[i].Received(requested, time.Now())
	}
	return nodes, nil
}

// printHealth writes the health findings. The console and the alerts use the same findings.
func (v *statusView) printHealth(w io.Writer, st *control.ClusterStatus, nodes []stats.NodeReport, now time.Time) {
	for _, f := range health.Evaluate(&health.Cluster{
		Status: st, Nodes: nodes, Now: now.UnixMilli(), Target: v.target,
	}) {
		switch f.Level {
		case health.Critical:
			f.Summary = v.style.Bad(f.Summary)
		case health.Warn:
			f.Summary = v.style.Warn(f.Summary)
		case health.Silenced:
			f.Summary = "Silenced: " + f.Summary
		default:
			f.Summary = v.style.Good(f.Summary)
		}
		fmt.Fprintf(w, "%s\n%s\n", f.Summary, cli.WrapForTerminal(f.Advice(), v.out))
	}
}
