package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/resptest"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/slot"
)

// The run on real nodes is TestMeasuresJoinAndFailure.

func validConfig() Config {
	c := DefaultConfig()
	c.Binaries = []string{os.Args[0]}
	return c
}

func TestErrorsNameTheFlag(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"--sizes: at least one":               func(c *Config) { c.Sizes = nil },
		"--sizes 0: must be between 1 and 64": func(c *Config) { c.Sizes = []int{3, 0} },
		"--sizes 1000: must be between":       func(c *Config) { c.Sizes = []int{1000} },
		"--sizes 3: listed more than once":    func(c *Config) { c.Sizes = []int{3, 3} },
		"--shards 24: must be between 25":     func(c *Config) { c.Shards = 24 },
		"--clients 10: must be at least 24":   func(c *Config) { c.Clients = 10 },
		`--binary "/no/such/file"`:            func(c *Config) { c.Binaries = []string{"/no/such/file"} },
		"--binary: got 5":                     func(c *Config) { c.Binaries = slices.Repeat(c.Binaries, 5) },
		"--workloads: at least one":           func(c *Config) { c.Workloads = nil },
		`--workloads "frob": expected any of`: func(c *Config) { c.Workloads = []string{"frob"} },
		`--workloads "GET:0": the pipeline`:   func(c *Config) { c.Workloads = []string{"GET:0"} },
		`--workloads "join:2": expected`:      func(c *Config) { c.Workloads = []string{"join:2"} },
		`--gateways "2": expected one, all`:   func(c *Config) { c.Gateways = []string{"2"} },
		"--keys 0":                            func(c *Config) { c.Keys = 0 },
		"--fill-keys -1":                      func(c *Config) { c.FillKeys = -1 },
		"--rounds 0":                          func(c *Config) { c.Rounds = 0 },
		"--duration 0s":                       func(c *Config) { c.Duration = 0 },
		"--idle-duration 0s":                  func(c *Config) { c.IdleDuration = 0 },
		"must end in .svg or .html":           func(c *Config) { c.Chart = "scale.png" },
		"cannot be written":                   func(c *Config) { c.Out = "/no/such/directory/scale.json" },
	} {
		c := validConfig()
		change(&c)
		var progress strings.Builder
		err := Run(t.Context(), c, io.Discard, &progress)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") ||
			progress.Len() > 0 {
			t.Errorf("got error %v and progress %q, want only the error %s", err, progress.String(), want)
		}
	}
}

func TestPlanFollowsWorkloadsAndGateways(t *testing.T) {
	c := validConfig()
	c.Workloads = []string{"get:16", "Info", "GET:16", "idle", "failure"}
	p, err := c.plan()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, l := range p.loads {
		got = append(got, l.Load.String()+": "+l.workload.Request[0][0])
	}
	want := []string{
		"GET P=16, one gateway: GET", "GET P=16, all gateways: GET", "INFO, one gateway: INFO",
		"INFO, all gateways: INFO",
	}
	if !slices.Equal(got, want) || !p.join || !p.failure {
		t.Errorf("planned %q, join %v and failure %v; want %q and both", got, p.join, p.failure, want)
	}
}

func TestIdleCostIsSubtracted(t *testing.T) {
	idle := usage{seconds: 4, cpuSeconds: 2, packets: 400, bytes: report.Unknown()}
	got := usage{seconds: 1, cpuSeconds: 2, packets: 90, bytes: report.Unknown()}.above(idle)
	if got.seconds != 1 || got.cpuSeconds != 1.5 || got.packets != 0 || got.bytes.Known() {
		t.Errorf("got %+v, want 1.5 CPU seconds, no packets and unknown bytes", got)
	}
	if starved := (usage{seconds: 1, cpuSeconds: 0.4}).above(idle); starved.cpuSeconds.Known() {
		t.Errorf("got %v CPU seconds for less than the idle usage, want an unknown value", starved.cpuSeconds)
	}
}

func TestCheckSettled(t *testing.T) {
	running := []target.Endpoint{{Addr: "127.0.0.1:1"}, {Addr: "127.0.0.1:2"}}
	// Nodes 1 and 2 have recovered from the failure of node 3.
	recovered := func() *control.ClusterStatus {
		st := &control.ClusterStatus{Quorum: true, Shards: []control.ShardStatus{{Primary: 1, Up: true}}}
		st.ReplicationFactor = 3
		for i, state := range []string{"up", "up", "down"} {
			st.Nodes = append(st.Nodes,
				control.NodeStatus{Number: topology.MemberNumber(i + 1), ClientPort: i + 1, State: state})
		}
		st.Shards[0].InSync = []topology.MemberNumber{2}
		return st
	}
	if err := checkSettled(recovered(), running); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*control.ClusterStatus){
		"no quorum":              func(st *control.ClusterStatus) { st.Quorum = false },
		"has not been detected":  func(st *control.ClusterStatus) { st.Nodes[2].State = "up" },
		"only 1 of 2 nodes":      func(st *control.ClusterStatus) { st.Nodes = st.Nodes[:1] },
		"shard 0 is unavailable": func(st *control.ClusterStatus) { st.Shards[0].Primary = 3 },
		"under-replicated":       func(st *control.ClusterStatus) { st.Shards[0].UnderReplicated = true },
		"1 shards are moving":    func(st *control.ClusterStatus) { st.Moves = make([]control.MoveStatus, 1) },
		"1 more will move":       func(st *control.ClusterStatus) { st.Planned = make([]control.PlannedMove, 1) },
		"are not in sync":        func(st *control.ClusterStatus) { st.Shards[0].Syncing = st.Shards[0].InSync },
	} {
		st := recovered()
		change(st)
		if err := checkSettled(st, running); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestKeyInEachShard(t *testing.T) {
	shards := []control.ShardStatus{{FirstSlot: 2, LastSlot: slot.Count - 1}, {FirstSlot: 0, LastSlot: 1}}
	for i, key := range keyInEachShard(shards) {
		if s := int(slot.Of([]byte(key))); key == "" || s < shards[i].FirstSlot || s > shards[i].LastSlot {
			t.Errorf("key %q of shard %d is in slot %d", key, i, s)
		}
	}
}

func TestMissingAndWrongValuesCountAsLost(t *testing.T) {
	d := dataset{keys: keysPerBatch + 5}
	values := map[string]string{}
	for n := range d.keys {
		key, value := d.entry(n)
		if values[key] = value; len(key)+len(value) != entrySize {
			t.Fatalf("entry %d has %d bytes", n, len(key)+len(value))
		}
	}
	first, valueOfFirst := d.entry(0)
	last, _ := d.entry(d.keys - 1)
	delete(values, first)
	values[last] = valueOfFirst
	server := resptest.Start(t, 0, func(args []string) string {
		var reply strings.Builder
		fmt.Fprintf(&reply, "*%d\r\n", len(args)-1)
		for _, key := range args[1:] {
			if value, ok := values[key]; ok {
				fmt.Fprintf(&reply, "$%d\r\n%s\r\n", len(value), value)
			} else {
				reply.WriteString("$-1\r\n")
			}
		}
		return reply.String()
	})
	lost, err := d.countLost(t.Context(), target.Endpoint{Addr: server.Addr})
	if lost != 2 || err != nil || d.lossError(lost) == nil {
		t.Errorf("counted %d lost keys with error %v, want 2", lost, err)
	}
}

func TestNodeThatExitsShowsItsOutput(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	c := validConfig()
	c.Sizes, c.Binaries[0], c.Chart = []int{2}, filepath.Join(t.TempDir(), "broken"), filepath.Join(dir, "scale.svg")
	if err := os.WriteFile(c.Binaries[0], []byte("#!/bin/sh\necho unknown flag\nexit 3\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	err := Run(t.Context(), c, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "exit status 3): unknown flag") {
		t.Errorf("got error %v, want one with the node's exit status and output", err)
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("the run left the files %v (error %v)", left, err)
	}
}
