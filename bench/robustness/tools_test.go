package robustness

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

// runRedisTool runs a program that ships with Redis against the server at addr, and returns its standard output.
func runRedisTool(t *testing.T, name, addr, stdin string, args ...string) string {
	t.Helper()
	bin := redistest.Program(t, name)
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, append([]string{"-h", host, "-p", port}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stuck := time.AfterFunc(4*waitTimeout, func() { _ = cmd.Process.Kill() })
	defer stuck.Stop()
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s %v: %v\n%s%s", name, args, err, out.String(), errs.String())
	}
	return out.String()
}

// TestRedisCLI checks that redis-cli prints the same output for a session with Troupe as with redis-server.
func TestRedisCLI(t *testing.T) {
	redisAddr, addr := target.StartRedis8(t).Addr, startNode(t).Addr
	const session = `SET greeting "hello\nworld"
GET greeting
INCR n
INCR n
LPUSH list a b c
LRANGE list 0 -1
HSET h f 1 g 2
HGETALL h
ZADD z 1.5 a 2 b
ZRANGE z 0 -1 WITHSCORES
SADD s one
SMEMBERS s
MSET a 1 b 2 c 3
MGET a none c
MULTI
INCR a
GET greeting
LPUSH greeting x
EXEC
EVAL "return {1,'two',{3.7,false},redis.status_reply('FINE')}" 0
TYPE z
OBJECT ENCODING n
LPUSH greeting x
NOSUCHCOMMAND x
GET
EXPIRE a 1000
SELECT 3
DBSIZE
SELECT 0
DBSIZE
MULTI
SELECT 4
SET here 4
EXEC
GET here
SELECT 0
GET here
`
	for _, args := range [][]string{
		{}, {"-3"}, {"-2"}, {"--csv"}, {"--json"}, {"--no-raw"}, {"-n", "5"}, {"-3", "--no-raw"},
	} {
		runRedisTool(t, "redis-cli", redisAddr, "", "FLUSHALL")
		runRedisTool(t, "redis-cli", addr, "", "FLUSHALL")
		want, got :=
			runRedisTool(t, "redis-cli", redisAddr, session, args...),
			runRedisTool(t, "redis-cli", addr, session, args...)
		if got != want {
			t.Errorf("redis-cli %v:\n%s\nwith redis-server:\n%s", args, got, want)
		}
	}
	for _, args := range [][]string{
		{"PING"}, {"-r", "3", "INCR", "again"}, {"-x", "SET", "from-stdin"}, {"GET", "from-stdin"},
	} {
		want, got := runRedisTool(t, "redis-cli", redisAddr, "some text", args...),
			runRedisTool(t, "redis-cli", addr, "some text", args...)
		if got != want {
			t.Errorf("redis-cli %v: %q, with redis-server: %q", args, got, want)
		}
	}
}

// TestRedisCLIModes tests redis-cli's bulk loading and key scanning modes.
func TestRedisCLIModes(t *testing.T) {
	addr := startNode(t).Addr
	const n = 5000
	var load strings.Builder
	for i := range n {
		load.Write(encode("SET", fmt.Sprintf("key:%05d", i), strings.Repeat("v", i%50)))
	}
	load.Write(encode("LPUSH", "key:00000", "an error"))
	load.Write(encode(slices.Concat([]string{"RPUSH", "long"}, strings.Fields(strings.Repeat("x ", 300)))...))
	load.Write(encode("SET", "huge", strings.Repeat("h", 70_000)))
	host, port, _ := net.SplitHostPort(addr)
	pipe := exec.Command(redistest.Program(t, "redis-cli"), "-h", host, "-p", port, "--pipe")
	pipe.Stdin = strings.NewReader(load.String())
	out, err := pipe.CombinedOutput() // exits with 1 because one reply is an error
	if !strings.Contains(string(out), fmt.Sprintf("errors: 1, replies: %d", n+3)) {
		t.Errorf("--pipe: %v\n%s", err, out)
	}
	keys := strings.Fields(runRedisTool(t, "redis-cli", addr, "", "--scan", "--pattern", "key:*"))
	slices.Sort(keys)
	if keys = slices.Compact(keys); len(keys) != n {
		t.Errorf("--scan: got %d of %d keys", len(keys), n)
	}
	for _, mode := range []struct{ flag, want string }{
		{"--bigkeys", `Biggest   list found '"long"' has 300 items`},
		{"--bigkeys", `Biggest string found '"huge"' has 70000 bytes`},
		{"--memkeys", `'"huge"'`},
	} {
		if out := runRedisTool(t, "redis-cli", addr, "", mode.flag); !strings.Contains(out, mode.want) {
			t.Errorf("%s did not print %s:\n%s", mode.flag, mode.want, out)
		}
	}
}

// TestRedisBenchmark checks that each default test of redis-benchmark runs and reports a result.
func TestRedisBenchmark(t *testing.T) {
	slowtest.Nightly(t)
	addr := startNode(t).Addr
	for _, args := range [][]string{
		{"--csv", "-n", "1000", "-c", "10"},
		{"--csv", "-n", "2000", "-c", "10", "-P", "16", "--threads", "2", "-r", "1000"},
	} {
		out := runRedisTool(t, "redis-benchmark", addr, "", args...)
		rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		var names []string
		for _, r := range rows[1:] {
			name, _, _ := strings.Cut(r[0], " ")
			names = append(names, name)
			if r[1] == "0.00" {
				t.Errorf("%v: %s reported no requests", args, r[0])
			}
		}
		for _, want := range []string{"PING_INLINE", "PING_MBULK", "SET", "GET", "INCR", "LPUSH", "RPUSH", "LPOP",
			"RPOP", "SADD",
			"HSET", "SPOP", "ZADD", "ZPOPMIN", "LRANGE_100", "LRANGE_600", "MSET"} {
			if !slices.Contains(names, want) {
				t.Errorf("%v: %s is missing from %v", args, want, names)
			}
		}
		if strings.Contains(out, "rror") {
			t.Errorf("%v:\n%s", args, out)
		}
	}
}

func TestKeyPatternCommands(t *testing.T) {
	t.Parallel()
	port := fmt.Sprint(startCluster(t, 1).nodes[0].port)
	for _, step := range []struct{ args, want string }{
		{"key-pattern add bull:*:", "Key pattern 'bull:*:' is active."},
		{"key-pattern add app:", "is active."},
		{"status", "Key patterns: "},
		{"key-pattern remove app:", "was removed."},
		{"status", "Key patterns: 'bull:*:'\n"},
		{"key-pattern list", "bull:*:\n"},
	} {
		out := outputOf(t, strings.Fields("cluster "+step.args+" --port "+port)...)
		if !strings.Contains(out, step.want) {
			t.Errorf("%s: got %q, want %q", step.args, out, step.want)
		}
	}
}

// outputOf runs troupe and returns its standard output.
func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	p := startTroupe(t, args...)
	<-p.done
	return p.stdout.String()
}
