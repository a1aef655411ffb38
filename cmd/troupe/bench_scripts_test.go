//go:build unix

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/load"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// An error reply fails the run, so this test verifies that a node can run every script. It also includes Redis 8.8 and
// Valkey if they are installed.
func TestBenchScripts(t *testing.T) {
	slowtest.BeforeMerge(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	binary, _ := recordingBinary(t, "'"+self+`' "$@"`)
	c := load.DefaultConfig()
	c.Addrs, c.TargetNodes, c.Launch = nil, 1, target.TroupeLaunch(binary)
	c.Workloads, c.Pipelines = []string{"scripts"}, []int{1}
	c.Collections, c.Clients, c.Requests, c.Rounds, c.Warmup = 2, 1, 1, 1, 0
	for _, name := range []string{"TROUPE_REDIS8_SERVER", "TROUPE_VALKEY_SERVER"} {
		if path := os.Getenv(name); path != "" {
			c.Peers = append(c.Peers, load.PeerRedis+"="+path)
		}
	}
	var out strings.Builder
	if err := load.Run(t.Context(), c, &out, &out); err != nil || !strings.Contains(out.String(), "\nSMALL-TABLES") {
		t.Errorf("error %v, output:\n%s", err, &out)
	}
}
