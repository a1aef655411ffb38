package main

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/client"
	"github.com/troupedb/troupe/gateway/version"
)

// TestMisuse: who mistypes something hears what was meant, how the command is used, and
// where help is.
func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ words, want string }{
		{"--prot 6400", "unknown flag --prot: did you mean --port?"},
		{"--maxmemory-samples 0", "--maxmemory-samples 0: argument must be between 1 and"},
		{"--zebra", "unknown flag --zebra"},
		{"-x", "unknown flag -x"},
		{"staus", "unknown command staus: did you mean `troupe cluster status`?"},
		{"clutser status", "unknown command clutser: did you mean `troupe cluster`?"},
		{"cluster statsu", "unknown command statsu: did you mean `troupe cluster status`?"},
		{"cluster status now", "now: status takes flags only"},
		{"cluster remove", "remove: give NODE"},
		{"cluster move 3", "move: give SHARD NODE"},
		{"redis.conf --save 60 1", "1: give one file, and put a flag's value in quotes"},
		{"--port", "--port: its port is missing"},
		{"--port abc", "--port abc: give a whole number"},
		{"--isolated=perhaps", "--isolated perhaps: give true or false"},
		{"bench --duration 5", "--duration 5: give a time such as"},
	} {
		_, err := runCommand(t.Context(), strings.Fields(c.words)...)
		if err == nil {
			t.Errorf("troupe %s: no error", c.words)
			continue
		}
		if text := formatError(err); !strings.Contains(text, c.want) || !strings.Contains(text, "\nUsage:  ") || !strings.Contains(text, " --help\n") {
			t.Errorf("troupe %s: %s", c.words, text)
		}
	}
}

// TestVariables: a node reads its flags from the environment, and is not disturbed by
// what Kubernetes puts there for a Service named troupe, or one of its ports.
func TestEnvironmentVariables(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"TROUPE_PORT", "tcp://10.96.3.4:6379", ""},
		{"TROUPE_GOSSIP_PORT", "udp://10.96.3.4:7946", ""},
		{"TROUPE_SERVICE_PORT", "6379", ""},
		{"TROUPE_PORT_6379_TCP_ADDR", "10.96.3.4", ""},
		{"TROUPE_VERSION", "0.1.0", ""}, // of an image
		{"TROUPE_PORT", "", ""},
		{"TROUPE_PORT", "http://x", "environment variable TROUPE_PORT=http://x: give a whole number"},
		{"TROUPE_ISOLATED", "si", "environment variable TROUPE_ISOLATED=si: give true or false"},
		{"TROUPE_MAXCLIENTS", "0", "--maxclients 0: give a number from 1 to 1048576 (from the environment: TROUPE_MAXCLIENTS)"},
		{"TROUPE_MAXMEMORY", "much", "--maxmemory much: give a number of bytes, such as 2gb; 0 is no limit (from the environment: TROUPE_MAXMEMORY)"},
		{"TROUPE_MAXMEMORY_POLICY", "all", "--maxmemory-policy all: argument(s) must be one of the following: volatile-lru, volatile-lfu, volatile-random, volatile-ttl, allkeys-lru, allkeys-lfu, allkeys-random, noeviction (from the environment: TROUPE_MAXMEMORY_POLICY)"},
		{"TROUPE_BIND", "nosuchhost.invalid", "(from the environment: TROUPE_BIND)"},
	} {
		t.Run(c.name+"="+c.value, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			args, want := []string{"node"}, c.want
			if want == "" { // all is well, but for the flag that ends it
				args, want = append(args, "--shards", "0"), "--shards 0: give a number from 1 to 1024"
			}
			if _, err := runCommand(t.Context(), args...); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		})
	}
}

// TestLogLevel: --log-level and CONFIG SET loglevel are one, in Go's words and in Redis's.
func TestLogLevel(t *testing.T) {
	var out buffer
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	port := strconv.Itoa(consecutivePorts(t, 1))
	go func() { ended <- runCommandTo(ctx, &out, "--isolated", "--log-level", "warn", "--port", port) }()
	out.await(t, "Connect:")
	c, err := client.Dial("127.0.0.1:"+port, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, step := range []struct {
		set    string // "": the one at the start
		shown  string
		logged bool
	}{{"", "warning", false}, {"debug", "debug", true}, {"notice", "notice", false}} {
		if step.set != "" {
			if v, err := c.Do(testTimeout, "CONFIG", "SET", "loglevel", step.set); err != nil || string(v.Text) != "OK" {
				t.Fatalf("%s %v", v.Text, err)
			}
		}
		if v, err := c.Do(testTimeout, "CONFIG", "GET", "loglevel"); err != nil || string(v.Elems[1].Text) != step.shown {
			t.Errorf("loglevel is %v %v, want %s", v, err, step.shown)
		}
		if logged := slog.Default().Enabled(ctx, slog.LevelDebug); logged != step.logged {
			t.Errorf("with %s debug messages are logged: %v", step.shown, logged)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if _, err := runCommand(t.Context(), "--log-level", "loud"); err == nil || !strings.Contains(err.Error(), "--log-level loud: give debug, info or warn") {
		t.Error(err)
	}
}

func TestVersion(t *testing.T) {
	for _, args := range []string{"version", "--version", "-v"} {
		if out, err := runCommand(t.Context(), args); err != nil || out != version.Line()+"\n" {
			t.Errorf("troupe %s: %v %q", args, err, out)
		}
	}
}

// TestHelp: of every command it fits a terminal. That of `troupe` is one page.
func TestHelp(t *testing.T) {
	const columns, rows = 80, 24
	var all func(c *cobra.Command)
	all = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			all(sub)
		}
		args := append(strings.Fields(c.CommandPath())[1:], "--help")
		out, err := runCommand(t.Context(), args...)
		if err != nil || strings.Count(out, "\n") < 3 {
			t.Errorf("%s: %v\n%s", c.CommandPath(), err, out)
		}
		out = strings.ReplaceAll(out, terminal.Program(), "go run ./cmd/troupe")
		for line := range strings.Lines(out) {
			if len([]rune(line)) > columns+1 && !strings.Contains(line, "run ./cmd/troupe bench ") {
				t.Errorf("%s: more than %d columns: %s", c.CommandPath(), columns, line)
			}
		}
		if n := strings.Count(out, "\n"); !c.HasParent() && n >= rows {
			t.Errorf("the first page has %d lines", n)
		}
	}
	all(rootCommand())
	same, _ := runCommand(t.Context(), "bench", "--help")
	if out, err := runCommand(t.Context(), "help", "bench"); err != nil || out != same {
		t.Errorf("troupe help bench: %v\n%s", err, out)
	}
	if _, err := runCommand(t.Context(), "help", "staus"); err == nil || !strings.Contains(err.Error(), "did you mean `troupe cluster status`?") {
		t.Errorf("troupe help staus: %v", err)
	}
	out, _ := runCommand(t.Context(), "node", "--help")
	for _, text := range append(sections[:len(sections)-1], "--bootstrap-expect n", "TROUPE_GOSSIP_PORT", "node [FILE] [flags]") {
		if !strings.Contains(out, text) {
			t.Errorf("%q is not in the help:\n%s", text, out)
		}
	}
}
