package server_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// A node that once ran under another name finds its own name taken by a member that has stopped since. It must not call
// that member running, and must join once the member has been removed.
func TestNameOfStoppedMember(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	configs := mixedConfigs(t, 5, 3)
	for _, cfg := range configs {
		cfg.Cluster.ReplicationFactor, cfg.Cluster.Dir = 1, t.TempDir()
	}
	configs[3].Cluster.Name, configs[4].Cluster.Name = "renamed", "n4"
	nodes, clients := joinAll(t, configs[:3])
	defer stopTogether(nodes, true)
	others, _ := joinAll(t, configs[3:])
	eventually(t, "shards on all nodes", func() bool {
		st := status(t, clients[0])
		return len(st.Voters) == 5 && len(st.Moves) == 0 && st.FindNode("n4").Shards > 0
	})
	stopTogether(others, true)

	var output messageLog
	configs[3].Cluster.Name, configs[3].Progress = "n4", output.add
	joined := make(chan error, 1)
	go func() {
		node, err := server.Join(t.Context(), configs[3])
		if err == nil {
			node.Stop()
		}
		joined <- err
	}()
	eventually(t, "the advice", func() bool {
		return len(joined) > 0 || strings.Contains(output.text(), "`troupe cluster remove n4 --host")
	})
	eventually(t, "the removal", func() bool {
		return len(joined) > 0 || clients[0].Do(t.Context(), "TROUPE", "REMOVE", "n4", "YES").Err() == nil
	})
	if err := <-joined; err != nil {
		t.Error(err)
	}
}
