package main

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
)

// exitCode ends the program with a code of its own, without a message.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// unserved is the exit code of `status` where some keys are not served.
const exitUnavailable exitCode = 2

// allServed tells whether all keys are served.
func allServed(st *session.ClusterStatus) bool {
	return st.Quorum && servedShards(st) == len(st.Shards)
}

// lately is for how many seconds figures are asked for.
const statsWindowSeconds = 4

// figuresOf returns what the nodes have done lately. more are further words of TROUPE STATS.
func fetchStats(node *nodeClient, now time.Time, extraArgs ...string) (nodes []stats.Node, err error) {
	text, err := node.call(append([]string{"TROUPE", "STATS", "1", fmt.Sprint(now.Unix() - statsWindowSeconds)}, extraArgs...)...)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), &nodes); err != nil {
		return nil, fmt.Errorf("the node speaks of its figures in a way that this program does not know: %w", err)
	}
	return nodes, nil
}

// verdict writes how the cluster is, in the words of its page and its alerts.
func (p *statusView) printHealth(w io.Writer, st *session.ClusterStatus, nodes []stats.Node, now time.Time) {
	for _, f := range health.Evaluate(&health.Cluster{Status: st, Nodes: nodes, Now: now.UnixMilli(), Target: p.target}) {
		switch f.Level {
		case health.Critical:
			f.Summary = p.style.Bad(f.Summary)
		case health.Warn:
			f.Summary = p.style.Warn(f.Summary)
		case health.Silenced:
			f.Summary = "Silenced: " + f.Summary
		default:
			f.Summary = p.style.Good(f.Summary)
		}
		if f.Action != "" {
			f.Detail += fmt.Sprintf("\n%s: `%s`.", f.ActionLabel, f.Command)
		}
		fmt.Fprintf(w, "%s\n%s\n", f.Summary, wrapForTerminal(f.Detail, p.out))
	}
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
