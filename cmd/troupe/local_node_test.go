package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
)

// TestStatusFindsAnotherLocalNode treats a closed port as the default, and runs a node on the port after it.
func TestStatusFindsAnotherLocalNode(t *testing.T) {
	closed := consecutivePorts(t, 2)
	open := startTestNode(t, &fakeCluster{st: statustest.ThreeNodeStatus()},
		func(cfg *server.Config) { cfg.Port = closed + 1 })
	run := func(args ...string) (string, error) {
		var out syncBuffer
		root := rootCommand()
		root.SetArgs(append([]string{"cluster"}, args...))
		root.SetOut(&out)
		root.SetErr(&out)
		cluster, _, _ := root.Find([]string{"cluster"})
		if err := cluster.PersistentFlags().Lookup("port").Value.Set(strconv.Itoa(closed)); err != nil {
			t.Fatal(err)
		}
		err := root.ExecuteContext(t.Context())
		return out.String(), err
	}
	out, err := run("status")
	if !strings.Contains(out, "using 127.0.0.1:"+open) || !strings.Contains(out, "NODE") ||
		!strings.Contains(out, "--port "+open) {
		t.Errorf("status: %v\n%s", err, out)
	}
	for _, args := range [][]string{{"status", "--port", strconv.Itoa(closed)}, {"rebalance"}} {
		if out, err := run(args...); err == nil || !strings.Contains(err.Error(), "no node is listening") {
			t.Errorf("%s: %v\n%s", args, err, out)
		}
	}
}
