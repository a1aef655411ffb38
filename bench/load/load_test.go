package load

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/resptest"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

// liveTarget starts a redis-server to act as the target.
func liveTarget(t *testing.T) *target.Server {
	t.Helper()
	redistest.Program(t, "redis-server")
	p, err := target.StartPeer(context.Background(), "peer", "redis-server", 100, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Stop(); err != nil {
			t.Error(err)
		}
	})
	return p.Servers[0]
}

// tinyConfig returns a configuration for a very short run.
func tinyConfig(addr string) Config {
	c := DefaultConfig()
	c.Addrs = []string{addr}
	c.Keys, c.Collections, c.ValueSize, c.Clients = 300, 5, 8, 3
	c.Rounds, c.Warmup, c.Requests = 2, 0, 100
	c.Pipelines = []int{1, 16}
	c.FillKeys, c.IdleClients = 200, 5
	c.PeerReplicas = 0
	c.IdleDuration, c.Settle = time.Millisecond, time.Millisecond
	return c
}

func mustRun(t *testing.T, c Config) (stdout, stderr string) {
	t.Helper()
	var out, log bytes.Buffer
	if err := Run(context.Background(), c, &out, &log); err != nil {
		t.Fatalf("%v\n%s", err, log.String())
	}
	return out.String(), log.String()
}

func readReport(t *testing.T, path string) report.Report {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var r report.Report
	if err := json.Unmarshal(b, &r); err != nil {
		t.Fatal(err)
	}
	return r
}

func checkSide(t *testing.T, name string, s *report.Side, rounds int) {
	t.Helper()
	if s == nil || len(s.Rounds) != rounds {
		t.Fatalf("%s: %+v", name, s)
	}
	for _, r := range append(s.Rounds, s.Median) {
		if r.Requests < 100 || r.OpsPerSecond <= 0 || r.CPUMicros <= 0 || r.P50Micros <= 0 ||
			r.P999Micros < r.P50Micros || r.RSSBytes < 1<<20 {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestEveryWorkloadAgainstRedisWithPeer(t *testing.T) {
	slowtest.Skip(t)
	server := liveTarget(t)
	dir := t.TempDir()
	c := tinyConfig(server.Addr)
	c.Workloads = []string{"all", "fill", "IDLE"}
	c.Peers, c.Flush, c.Skew, c.Threads = []string{PeerRedis}, true, 0.99, 2
	c.Out, c.Chart = filepath.Join(dir, "r.json"), filepath.Join(dir, "r.svg")
	stdout, stderr := mustRun(t, c)

	r := readReport(t, c.Out)
	if want := len(workload.Names()) * len(c.Pipelines); len(r.Rows) != want {
		t.Fatalf("%d rows, want %d", len(r.Rows), want)
	}
	for _, row := range r.Rows {
		checkSide(t, row.Workload+" target", &row.Target, 2)
		if len(row.Peers) != 1 || row.Peers[0].Name != server.Version {
			t.Fatalf("%s: peers %+v", row.Workload, row.Peers)
		}
		checkSide(t, row.Workload+" peer", &row.Peers[0].Side, 2)
		if ratios := row.Peers[0].Ratios; ratios.CPU <= 0 || ratios.OpsPerSecond <= 0 || ratios.P999 <= 0 {
			t.Errorf("%s: ratios %+v", row.Workload, ratios)
		}
		if !strings.Contains(stdout, "\n"+row.Workload) {
			t.Errorf("%s is missing from the table\n%s", row.Workload, stdout)
		}
	}
	if len(r.Memory) != 2 || r.Memory[0].Kind != MemoryIdle || r.Memory[1].Count != 200 ||
		r.Memory[1].Peers[0].AfterBytes <= 0 {
		t.Errorf("memory %+v", r.Memory)
	}
	if !slices.Equal(r.Target.PIDs, []int{server.PID}) || r.Target.Version == "" || len(r.Peers) != 1 {
		t.Fatalf("target is %+v and peers are %+v; want the server's PID, a version and one peer", r.Target, r.Peers)
	}
	if want := fmt.Sprintf("%d of %[1]d: EVAL P=16", len(r.Rows)); !strings.Contains(stderr, want) {
		t.Errorf("progress output does not contain %q:\n%s", want, stderr)
	}
	if conn, err := net.Dial("tcp", r.Peers[0].Addr); err == nil {
		conn.Close()
		t.Error("the peer was left running")
	}
	if svg, err := os.ReadFile(c.Chart); err != nil || !bytes.Contains(svg, []byte("EVAL P=16")) {
		t.Errorf("chart: %v", err)
	}
	if left, _ := os.ReadDir(dir); len(left) != 2 {
		t.Errorf("files left behind: %v", left)
	}
}

func TestNonEmptyServerRequiresFlush(t *testing.T) {
	server := liveTarget(t)
	c := tinyConfig(server.Addr)
	c.Workloads, c.KeepKeys = []string{"SET"}, true
	mustRun(t, c)
	before, err := server.Keys()
	if err != nil || before == 0 {
		t.Fatalf("%d keys, %v", before, err)
	}
	err = Run(context.Background(), c, &bytes.Buffer{}, &bytes.Buffer{})
	if err == nil || !strings.Contains(err.Error(), "pass --flush") {
		t.Fatalf("got error %v, want one that contains \"pass --flush\"", err)
	}
	if after, err := server.Keys(); err != nil || after != before {
		t.Fatalf("key count changed from %d to %d (error: %v)", before, after, err)
	}
	c.Flush, c.Keys = true, 1
	mustRun(t, c)
	if after, err := server.Keys(); err != nil || after != 1 {
		t.Fatalf("%d keys after --flush, %v", after, err)
	}
}

func TestRunDeletesItsKeys(t *testing.T) {
	slowtest.Nightly(t)
	server := liveTarget(t)
	c := tinyConfig(server.Addr)
	c.Workloads, c.Commands = []string{"all", "fill"}, []string{"LPUSH queue x", "SET mine:__rand_int__ 1"}
	c.Requests = 3000
	mustRun(t, c)
	if n, err := server.Keys(); err != nil || n != 0 {
		t.Errorf("%d keys remain, %v", n, err)
	}
}

// fakeServer starts a server that looks empty to the control commands and passes all other commands to handler.
func fakeServer(t *testing.T, handler func(args []string) string) *resptest.Server {
	return resptest.Start(t, 0, func(args []string) string {
		switch args[0] {
		case "PING":
			return "+PONG\r\n"
		case "INFO":
			return "$0\r\n\r\n"
		case "DBSIZE":
			return ":0\r\n"
		case "COMMAND":
			return "*0\r\n" // no keys, so the cleanup deletes nothing
		case "CLUSTER":
			return "-ERR This instance has cluster support disabled\r\n"
		}
		return handler(args)
	})
}

func TestBadRepliesFailTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		workload string
		answer   func([]string) string
		want     string
	}{
		"error": {"INCR", func([]string) string { return "-OOM none\r\n" }, "OOM none"},
		"lost keys": {"GET", func(w []string) string {
			return map[string]string{"SET": "+OK\r\n", "GET": "$-1\r\n"}[w[0]]
		}, "reads missed"},
		"disconnect": {"SET", func([]string) string { return resptest.HangUp }, "SET P=1 round 1/2 target"},
		"fill": {"fill", func([]string) string {
			return "+OK\r\n"
		}, "wrote 200 keys, but the key count grew by 0"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := tinyConfig(fakeServer(t, c.answer).Addr)
			cfg.Workloads = []string{c.workload}
			cfg.Out = filepath.Join(t.TempDir(), "r.json")
			var stdout bytes.Buffer
			err := Run(context.Background(), cfg, &stdout, &bytes.Buffer{})
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got error %v, want one that contains %q", err, c.want)
			}
			if left, _ := os.ReadDir(filepath.Dir(cfg.Out)); stdout.Len() > 0 || len(left) > 0 {
				t.Fatalf("a failed run left files %v and printed %q", left, stdout.String())
			}
		})
	}
}

func TestInterruptedRunReportsFinishedRows(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	server := fakeServer(t, func(args []string) string {
		if args[0] == "INCR" {
			cancel()
			return ""
		}
		return "+OK\r\n"
	})
	c := tinyConfig(server.Addr)
	c.Workloads, c.Pipelines = []string{"SET", "INCR"}, []int{1}
	c.Out = filepath.Join(t.TempDir(), "r.json")
	var stdout bytes.Buffer
	if err := Run(ctx, c, &stdout, &bytes.Buffer{}); !errors.Is(err, context.Canceled) {
		t.Fatalf("Run returned %v, want context.Canceled", err)
	}
	r := readReport(t, c.Out)
	if !r.Interrupted || len(r.Rows) != 1 || r.Rows[0].Workload != "SET" ||
		!strings.Contains(stdout.String(), "interrupted") {
		t.Fatalf("%+v\n%s", r, stdout.String())
	}
}

func TestPasswordIsNotReported(t *testing.T) {
	server := fakeServer(t, func([]string) string { return "+OK\r\n" })
	c := tinyConfig(server.Addr)
	c.Workloads, c.Password = []string{"SET"}, "hush-hush"
	c.Out = filepath.Join(t.TempDir(), "r.json")
	stdout, stderr := mustRun(t, c)
	b, err := os.ReadFile(c.Out)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(stdout+stderr+string(b), "hush-hush") {
		t.Fatal("the password is in the output")
	}
	if len(server.Commands("AUTH")) == 0 {
		t.Fatal("no AUTH was sent")
	}
}

func TestRunErrorsSuggestFix(t *testing.T) {
	server := fakeServer(t, func([]string) string { return "+OK\r\n" })
	for name, c := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"no server": {func(c *Config) {
			c.Addrs = []string{"127.0.0.1:1"}
		}, "cannot connect to 127.0.0.1:1; start a server"},
		"no redis-server": {func(c *Config) {
			c.Peers = []string{"redis=no-such-server"}
		}, "install redis-server (apt-get install redis-server) or omit --peer"},
		"missing output directory": {func(c *Config) {
			c.Out = "/no/such/dir/r.json"
		}, "--out /no/such/dir/r.json cannot be written"},
		"bad value": {func(c *Config) { c.Rounds = 0 }, "--rounds 0"},
	} {
		cfg := tinyConfig(server.Addr)
		cfg.Workloads = []string{"SET"}
		c.change(&cfg)
		err := Run(context.Background(), cfg, &bytes.Buffer{}, &bytes.Buffer{})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDefaultsAreValid(t *testing.T) {
	c := DefaultConfig()
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
}

func TestValidateErrorsNameFlag(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"host:port":              func(c *Config) { c.Addrs = []string{"localhost"} },
		"--target-pid":           func(c *Config) { c.TargetPID = -1 },
		"--user requires --pass": func(c *Config) { c.Username = "a" },
		".svg or .html":          func(c *Config) { c.Chart = "x.png" },
		"--keys 0":               func(c *Config) { c.Keys = 0 },
		"--collections":          func(c *Config) { c.Collections = maxKeys + 1 },
		"--value-size -1":        func(c *Config) { c.ValueSize = -1 },
		"--clients":              func(c *Config) { c.Clients = 0 },
		"--threads":              func(c *Config) { c.Threads = 0 },
		"--skew -0.5":            func(c *Config) { c.Skew = -0.5 },
		"--skew NaN":             func(c *Config) { c.Skew = math.NaN() },
		"at least one number":    func(c *Config) { c.Pipelines = nil },
		"--pipelines 0":          func(c *Config) { c.Pipelines = []int{1, 0} },
		"bytes at once":          func(c *Config) { c.ValueSize = 1 << 20 },
		"at least one name":      func(c *Config) { c.Workloads = nil },
		`--workloads "FROB"`:     func(c *Config) { c.Workloads = []string{"FROB"} },
		"--rounds":               func(c *Config) { c.Rounds = 0 },
		"--warmup":               func(c *Config) { c.Warmup = -1 },
		"--requests":             func(c *Config) { c.Requests = -1 },
		"--duration":             func(c *Config) { c.Duration = 0 },
		"combined with --chart":  func(c *Config) { c.WatchLatency, c.Chart = true, "x.svg" },
		"--fill-keys":            func(c *Config) { c.FillKeys = 0 },
		"--fill-value-size":      func(c *Config) { c.FillValueSize = -1 },
		"--idle-clients":         func(c *Config) { c.IdleClients = maxClients + 1 },
		"--idle-duration":        func(c *Config) { c.IdleDuration = 0 },
	} {
		c := DefaultConfig()
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestPlanKeepsOrderAndDropsDuplicates(t *testing.T) {
	c := DefaultConfig()
	c.Workloads = []string{"zadd", "idle", "GET", "Zadd", "all"}
	timed, fill, idle, err := c.plan(c.shape())
	if err != nil || fill || !idle || len(timed) != len(workload.Names()) || timed[0].Name != "ZADD" ||
		timed[1].Name != "GET" {
		t.Fatalf("%d workloads, fill %v, idle %v, %v", len(timed), fill, idle, err)
	}
}

func TestProgressOnATerminalRefreshesOneLine(t *testing.T) {
	var b bytes.Buffer
	p := &progress{w: &b, terminal: true}
	if err := p.during("SET round 1/5", func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	p.finished("SET round 1/5: done")
	p.clear()
	if s := b.String(); strings.Contains(s, "\n") || strings.Count(s, lineStart) != 3 ||
		!strings.HasSuffix(s, lineStart) {
		t.Fatalf("progress output is %q, want one line that is redrawn and finally cleared", s)
	}
}

func TestCustomCommandsAreMeasured(t *testing.T) {
	server := liveTarget(t)
	c := tinyConfig(server.Addr)
	c.Workloads, c.Commands = nil, []string{"DBSIZE", "GETRANGE key:__rand_int__ 0 1"}
	c.Out = filepath.Join(t.TempDir(), "r.json")
	mustRun(t, c)
	r := readReport(t, c.Out)
	if len(r.Rows) != 2*len(c.Pipelines) || r.Rows[0].Workload != "DBSIZE" ||
		r.Rows[2].Workload != "GETRANGE key:__rand_int__ 0 1" {
		t.Errorf("rows are %+v, want one for each custom command and pipeline depth", r.Rows)
	}
	c.Commands = []string{`GET "`}
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "--command") {
		t.Errorf("command with an unbalanced quote: %v", err)
	}
}
