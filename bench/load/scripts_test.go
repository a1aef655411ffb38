package load

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

// The load driver ignores the contents of replies, so this test verifies that each script does its work.
func TestScriptWorkloadsReply(t *testing.T) {
	want := map[string]string{
		"LIMITER":       "*2 :1 :99",
		"LOCK":          ":1",
		"QUEUE":         "$1 1",
		"JSON-EDIT":     ":12686",
		"JSON-FILTER":   "*8 :0 :5 :10 :20 :25 :30 :40 :45",
		"HASH-TO-TABLE": ":4950",
		"MSGPACK":       ":20",
		"USER-IDS":      ":20",
		"ARITHMETIC":    ":170210",
		"CALLS":         ":1400400",
		"ARRAYS":        ":167167000",
		"RECORDS":       ":349500",
		"SMALL-TABLES":  ":300000",
	}
	c := redistest.Dial(t, liveTarget(t).Addr)
	for _, name := range workload.ScriptNames() {
		w, err := workload.ByName(name, workload.Shape{Keys: 1, Collections: 1})
		if err != nil {
			t.Fatal(err)
		}
		for _, source := range w.Scripts {
			c.Raw("SCRIPT", "LOAD", source)
		}
		commands := w.Request
		if w.Prefill != nil {
			commands = append(w.Prefill.Request, commands...)
		}
		var last []byte
		for _, args := range commands {
			last = c.Raw(args...)
		}
		if got := strings.Join(strings.Fields(string(last)), " "); got != want[name] {
			t.Errorf("%s: the last reply is %q, want %q", name, got, want[name])
		}
	}
}

// The scripts run in a Redis Cluster, where undeclared keys must be in the slot of the declared ones. The run deletes
// only declared keys, so the queue must leave no others behind, even if many clients share it.
func TestScriptWorkloadsOnClusterLeaveNoKeys(t *testing.T) {
	slowtest.Nightly(t)
	cluster := liveCluster(t)
	c := tinyClusterConfig(cluster)
	c.Workloads, c.SlotAware, c.HashTags = []string{"scripts"}, true, true
	c.Clients, c.Pipelines, c.Rounds, c.Requests = 9, []int{1}, 1, 9
	c.Out = filepath.Join(t.TempDir(), "r.json")
	mustRun(t, c)
	if rows := readReport(t, c.Out).Rows; len(rows) != len(workload.ScriptNames()) {
		t.Errorf("%d rows, want one for each of %v", len(rows), workload.ScriptNames())
	}
	if err := requireEmpty(cluster.Group, false); err != nil {
		t.Error(err)
	}
}
