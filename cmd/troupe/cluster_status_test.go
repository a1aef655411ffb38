package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/stats"
)

// The table explains a surplus replica, a replica that is not being synced, and a node that has not reported.
func TestNodeTableExplainsReplicas(t *testing.T) {
	st := statustest.ThreeNodeStatus()
	st.ReplicationFactor, st.Nodes[2].State = 2, topology.Up.String()
	st.Shards[0].InSync, st.Shards[0].Syncing = []topology.MemberNumber{3}, []topology.MemberNumber{2}
	st.Shards[1].InSync = []topology.MemberNumber{2}
	st.Sync.Replacing, st.Sync.ETA = 1, statustest.Now+5000
	for maxMemory, want := range map[int64]string{
		200: "node-2 (1, replacement, syncing), node-3 (1)",
		100: "node-2 (1, replacement, waiting, may not fit), node-3 (1)",
	} {
		reports := []stats.NodeReport{{Number: 1, Shards: []stats.Shard{{Bytes: 80}}}, {Number: 2}}
		reports[1].Vitals.Memory.MaxMemory = maxMemory
		reports[1].History.Samples = []stats.Sample{{Values: stats.Values{stats.Memory: 40}}}
		var out strings.Builder
		new(statusView).printNodes(&out, st, reports, time.UnixMilli(statustest.Now))
		showSyncs(&out, &health.Cluster{Status: st, Nodes: reports}, time.UnixMilli(statustest.Now))
		if strings.Contains(out.String(), "About 5 s left") == strings.Contains(want, "waiting") {
			t.Errorf("want an estimate only if no replica is waiting:\n%s", out.String())
		}
		if !strings.Contains(out.String(), want) || !strings.Contains(out.String(), "up, no recent report\n") {
			t.Errorf("want %q, and no recent report from node-3:\n%s", want, out.String())
		}
	}
}

func TestStatusIsSilentIfOutputIsClosed(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	reader.Close()
	defer writer.Close()
	var stderr strings.Builder
	status := exec.Command(os.Args[0], "cluster", "status", "--port",
		startTestNode(t, &fakeCluster{st: statustest.ThreeNodeStatus()}))
	status.Env, status.Stdout, status.Stderr = append(os.Environ(), runAsTroupeEnv+"=1"), writer, &stderr
	if err := status.Run(); status.ProcessState.ExitCode() != exitClosedOutput || stderr.Len() > 0 {
		t.Errorf("%v: %s", err, &stderr)
	}
}
