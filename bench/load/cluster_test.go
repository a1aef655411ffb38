package load

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

// liveCluster starts a Redis Cluster to act as the target.
func liveCluster(t *testing.T) *target.Started {
	t.Helper()
	redistest.Program(t, "redis-server")
	c, err := target.StartCluster(context.Background(), "target", "redis-server", 0, 100, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func tinyClusterConfig(c *target.Started) Config {
	cfg := tinyConfig("")
	cfg.Addrs = strings.Split(c.Addr(), ",")
	return cfg
}

// Every workload runs with slot-aware clients and hash tags against a Redis Cluster target and both kinds of peer.
func TestEveryWorkloadOnClusterWithBothPeers(t *testing.T) {
	slowtest.Nightly(t)
	c := liveCluster(t)
	cfg := tinyClusterConfig(c)
	cfg.Addrs = cfg.Addrs[:1] // the other nodes are discovered
	cfg.SlotAware, cfg.HashTags, cfg.Flush = true, true, true
	cfg.Workloads = []string{"all", "fill", "idle"}
	cfg.Peers = []string{PeerRedis, PeerCluster + "=redis-server"}
	cfg.PeerReplicas = 1
	cfg.Rounds = 1
	cfg.Out = filepath.Join(t.TempDir(), "r.json")
	stdout, _ := mustRun(t, cfg)
	r := readReport(t, cfg.Out)
	if len(r.Rows) != len(workload.Names())*len(cfg.Pipelines) {
		t.Fatalf("%d rows", len(r.Rows))
	}
	for _, row := range r.Rows {
		checkSide(t, row.Workload+" target", &row.Target, 1)
		if len(row.Peers) != 2 || row.Peers[0].Name != c.Version() || row.Peers[1].Name != c.Version()+" cluster" {
			t.Fatalf("%s: %+v", row.Workload, row.Peers)
		}
		for _, p := range row.Peers {
			checkSide(t, row.Workload+" "+p.Name, &p.Side, 1)
		}
	}
	if !slices.Equal(slices.Sorted(slices.Values(r.Target.PIDs)), slices.Sorted(slices.Values(c.PIDs()))) ||
		!r.Target.SlotAware || len(r.Peers[0].PIDs) != 1 || len(r.Peers[1].PIDs) != 6 {
		t.Errorf("the report describes the wrong servers: target %+v, peers %+v", r.Target, r.Peers)
	}
	if len(r.Memory) != 2 || len(r.Memory[1].Peers) != 2 {
		t.Errorf("memory results are %+v, want two, the second with two peers", r.Memory)
	}
	if strings.Contains(stdout, "hash tag") {
		t.Errorf("unexpected note about hash tags, although all sides use them:\n%s", stdout)
	}
	for _, p := range r.Peers {
		for addr := range strings.SplitSeq(p.Addr, ",") {
			if conn, err := net.Dial("tcp", addr); err == nil {
				conn.Close()
				t.Errorf("%s was left running", addr)
			}
		}
	}
}

func TestReplicatedPeer(t *testing.T) {
	slowtest.Skip(t)
	server := liveTarget(t)
	cfg := tinyConfig(server.Addr)
	cfg.Workloads, cfg.Peers, cfg.PeerReplicas, cfg.Flush = []string{"SET"}, []string{PeerReplicated}, 1, true
	cfg.Out = filepath.Join(t.TempDir(), "r.json")
	mustRun(t, cfg)
	peer := readReport(t, cfg.Out).Peers[0]
	if len(peer.PIDs) != 2 || strings.Contains(peer.Addr, ",") || !strings.HasSuffix(peer.Name, " replicated") {
		t.Errorf("the peer is %+v, want two processes of which one receives load", peer)
	}
}

// With a standalone target and a Redis Cluster peer, only the peer gets hash tags.
func TestClusterPeerWithStandaloneTarget(t *testing.T) {
	slowtest.BeforeMerge(t)
	server := liveTarget(t)
	cfg := tinyConfig(server.Addr)
	cfg.Workloads, cfg.Pipelines, cfg.Rounds = []string{"SET", "MGET", "EXEC"}, []int{2}, 1
	cfg.Flush = true
	cfg.Peers = []string{PeerCluster}
	cfg.Out = filepath.Join(t.TempDir(), "r.json")
	stdout, _ := mustRun(t, cfg)
	stdout = strings.ReplaceAll(stdout, "\n  ", " ") // undo the line wrapping of notes
	r := readReport(t, cfg.Out)
	for _, row := range r.Rows {
		if len(row.Peers) != 1 || row.Peers[0].Name != server.Version+" cluster" {
			t.Errorf("row is %+v, want one cluster peer", row)
		}
	}
	want := "note: MGET: the keys of each request share a hash tag on the " + server.Version +
		" cluster, because Redis Cluster"
	if !strings.Contains(stdout, want) {
		t.Errorf("no %q in\n%s", want, stdout)
	}
}

// When Redis Cluster rejects the load, the error names the flag that fixes it.
func TestRedisClusterErrorsSuggestFlags(t *testing.T) {
	slowtest.BeforeMerge(t)
	c := liveCluster(t)
	for want, change := range map[string]func(*Config){
		"this server requires --slot-aware": func(c *Config) { c.Workloads = []string{"SET"} },
		"this server requires --hash-tags":  func(c *Config) { c.Workloads, c.SlotAware = []string{"MSET"}, true },
	} {
		cfg := tinyClusterConfig(c)
		cfg.Flush = true
		change(&cfg)
		err := Run(context.Background(), cfg, &bytes.Buffer{}, &bytes.Buffer{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want one that contains %q", err, want)
		}
	}
	cfg := tinyConfig(fakeServer(t, func([]string) string { return "+OK\r\n" }).Addr)
	cfg.SlotAware = true
	err := Run(context.Background(), cfg, &bytes.Buffer{}, &bytes.Buffer{})
	if err == nil || !strings.Contains(err.Error(), "CLUSTER SLOTS at") {
		t.Errorf("got error %v, want one that contains \"CLUSTER SLOTS at\"", err)
	}
}

func TestWatchCluster(t *testing.T) {
	slowtest.BeforeMerge(t)
	c := liveCluster(t)
	cfg := tinyClusterConfig(c)
	cfg.SlotAware, cfg.HashTags = true, true
	cfg.Workloads = []string{"GET", "SET", "MGET", "EXEC"}
	cfg.WatchLatency, cfg.Requests, cfg.Rate, cfg.Duration = true, 0, 400, 1100*time.Millisecond
	cfg.Clients = 8
	cfg.Out = filepath.Join(t.TempDir(), "r.json")
	stdout, _ := mustRun(t, cfg)
	w := readReport(t, cfg.Out).Watch
	if w == nil || len(w.Seconds) < 1 || w.Total.Requests+w.Total.Unsent != 440 || w.Total.Requests == 0 {
		t.Fatalf("watch result is %+v, want at least one second and 440 scheduled requests, some of them sent", w)
	}
	if w.Total.Errors != 0 || w.Total.Misses != 0 || w.Total.MaxMicros <= 0 ||
		!slices.Equal(w.Workloads, cfg.Workloads) {
		t.Errorf("watch result is %+v, want the configured workloads, a latency, and no errors or misses", w)
	}
	if !strings.HasPrefix(strings.TrimSpace(stdout), "second ") || !strings.Contains(stdout, "  total\n") {
		t.Errorf("output lacks the header or the total line:\n%s", stdout)
	}
}

// A --watch-latency run continues through error replies and reports them.
func TestWatchContinuesThroughErrors(t *testing.T) {
	server := fakeServer(t, func(args []string) string {
		if args[0] == "GET" {
			return "$-1\r\n"
		}
		return "-LOADING wait\r\n"
	})
	cfg := tinyConfig(server.Addr)
	cfg.Workloads = []string{"INCR"}
	cfg.WatchLatency, cfg.Requests, cfg.Duration, cfg.Rate = true, 0, 100*time.Millisecond, 100
	cfg.Out = filepath.Join(t.TempDir(), "r.json")
	stdout, _ := mustRun(t, cfg)
	w := readReport(t, cfg.Out).Watch
	if w.Total.Errors == 0 || w.Total.Errors != w.Total.Requests || !strings.Contains(stdout, "LOADING wait") {
		t.Fatalf("%+v\n%s", w, stdout)
	}
}

func TestWatchDefaultsToGetAndSet(t *testing.T) {
	c := DefaultConfig()
	timed, err := c.watchWorkloads()
	if err != nil || len(timed) != 2 || timed[0].Name != "GET" || timed[1].Name != "SET" || c.Workloads[0] != "all" {
		t.Fatalf("timed workloads are %+v, %v; want GET and SET, with the configuration unchanged", timed, err)
	}
}

func TestCheckKeyCount(t *testing.T) {
	for _, c := range []struct {
		before, after []int64
		ok            bool
	}{
		{[]int64{0}, []int64{10}, true},
		{[]int64{1, 2}, []int64{7, 6}, true},   // each server counts its own keys
		{[]int64{3, 3}, []int64{13, 13}, true}, // each server counts all keys
		{[]int64{0, 0}, []int64{10, 9}, false},
		{[]int64{0, 0}, []int64{4, 5}, false},
	} {
		if err := checkKeyCount(c.before, c.after, 10); (err == nil) != c.ok {
			t.Errorf("%v: %v", c, err)
		}
	}
}

func TestValidateErrorsNameClusterFlag(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"0 addresses":           func(c *Config) { c.Addrs = nil },
		"listed more than once": func(c *Config) { c.Addrs = []string{"a:1", "a:1"} },
		"--target-pid applies only to a single server": func(c *Config) {
			c.Addrs, c.TargetPID = []string{"a:1", "b:1"}, 5
		},
		"--target-cluster 33":                   func(c *Config) { c.TargetNodes = maxTargetNodes + 1 },
		`--peer "frob"`:                         func(c *Config) { c.Peers = []string{"frob"} },
		`--peer "redis": listed more than once`: func(c *Config) { c.Peers = []string{"redis", "redis"} },
		`--peer "troupe"`:                       func(c *Config) { c.Peers = []string{"troupe"} },
		`--peer "redis="`:                       func(c *Config) { c.Peers = []string{"redis="} },
		"--peer-replicas -1":                    func(c *Config) { c.PeerReplicas = -1 },
		"--rate -1":                             func(c *Config) { c.WatchLatency, c.Rate = true, -1 },
		"--rate requires":                       func(c *Config) { c.Rate = 1 },
		"cannot be combined with --peer": func(c *Config) {
			c.WatchLatency, c.Peers = true, []string{"redis"}
		},
		"--gateways requires --target-cluster":  func(c *Config) { c.Gateways = 1 },
		"--gateways 4: must be between 1 and 3": func(c *Config) { c.TargetNodes, c.Gateways = 3, 4 },
		"cannot be combined with --slot-aware": func(c *Config) {
			c.TargetNodes, c.Gateways, c.SlotAware = 3, 1, true
		},
		"requires a positive --duration": func(c *Config) { c.WatchLatency, c.Requests = true, 5 },
		"measures only memory": func(c *Config) {
			c.WatchLatency, c.Workloads = true, []string{"fill"}
		},
	} {
		c := DefaultConfig()
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	c := DefaultConfig()
	c.Addrs, c.TargetNodes = nil, 3
	if err := c.Validate(); err != nil {
		t.Errorf("a target started by the benchmark should need no address: %v", err)
	}
}
