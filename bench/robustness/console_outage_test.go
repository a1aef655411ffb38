//go:build browser

package robustness

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/stats"
)

// reports returns the reply to TROUPE STATS, in which the node's own report is the first.
func (n *node) reports(options ...string) (reports []stats.NodeReport) {
	n.c.t.Helper()
	text := n.mustDo(append([]string{"TROUPE", "STATS", "1", "0"}, options...)...)
	if err := json.Unmarshal([]byte(text), &reports); err != nil {
		n.c.t.Fatal(err)
	}
	return reports
}

// The console is opened only after two of three nodes have crashed.
func TestConsoleWithoutQuorum(t *testing.T) {
	t.Parallel()
	archive := t.TempDir()
	c := startWithDirs(t, 3, "--shards", "6", "--backup-url", archive)
	a, b := c.nodes[0], c.nodes[1]
	b.mustRun("FLUSHALL")
	keepSending(t, a, func(i int) []any { return []any{"SET", "session:" + strconv.Itoa(i%500), "x"} })
	c.awaitPoint(archive)
	eventually(t, "a copy of the history of n2", func() bool {
		samples := a.reports("PEER", b.name)[0].PeerHistory.Samples
		idle := func(s stats.Sample) bool { return s.Values[stats.ShardCommands] == 0 }
		return len(slices.DeleteFunc(samples, idle)) > 3
	})
	b.kill()
	c.nodes[2].kill()
	a.awaitStatusText("The state of backups is unknown")

	page := openTab(t, a.consoleURL())
	page.awaitText("#partial", "n1 has no quorum")
	for _, screen := range []struct{ name, want, unwanted string }{
		{"overview", "FLUSHALL", "Running"},
		{"keys", "4 of 6 shards are out of reach", "All keys were scanned"},
		{"cluster", "Unavailable: n1 has no quorum", "balanced"},
		{"tasks/rebalance", "The balance is unknown", "balanced"},
		{"backups", "Restorable", "running"},
		{"performance", "no quorum", "idle"},
		{"node/n2", "These are its last metrics", "idle"},
	} {
		page.open(screen.name)
		page.awaitText("main", screen.want)
		page.checkLayout("no-quorum-" + strings.ReplaceAll(screen.name, "/", "-"))
		if text := page.eval(`document.querySelector("main").innerText`); strings.Contains(text, screen.unwanted) {
			t.Errorf("%s says %q:\n%s", screen.name, screen.unwanted, text)
		}
	}
	page.open("overview")
	page.awaitText(".charts", "unavailable")
	page.awaitText(".charts", "no clients served")
}

// Flushes and restores on one node are events on another, and browsing the keys leaves no trace in the statistics.
func TestConsoleSupportsInvestigation(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "--shards", "4")
	a, b, file := c.nodes[0], c.nodes[1], filepath.Join(t.TempDir(), "keys.rdb")
	run := func(args ...string) {
		t.Helper()
		if p := launch(t, nil, append(args, "--port", strconv.Itoa(b.port))...); p.exitCode(t) != 0 {
			t.Fatal(p.stdout.String(), p.stderr.String())
		}
	}
	b.mustRun("MSET a 1 b 2 c 3 d 4")
	run("backup", file)
	b.mustRun("FLUSHDB")
	run("restore", file, "--merge")
	run("restore", file, "--replace", "--yes")
	page := openTab(t, a.consoleURL())
	for _, event := range []string{"FLUSHDB of database 0, by user default", "Merge of 4 keys", "Start of a restore"} {
		a.awaitStatusText(event)
		page.open("log")
		page.awaitText(".log", event)
		page.open("overview")
		page.awaitText(".sidebar", event)
	}
	page.checkLayout("events")

	a.mustRun("CONFIG RESETSTAT")
	page.open("keys")
	page.awaitText("#scan-status", "4 keys. The scan is complete.")
	for _, n := range c.nodes {
		info := n.mustDo("INFO", "stats", "commandstats")
		if strings.Contains(info, "cmdstat_type") || !strings.Contains(info, "keyspace_hits:0") {
			t.Errorf("%s has counted the console's commands:\n%s", n.name, info)
		}
	}
}
