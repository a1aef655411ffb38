package main

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestUsageErrors checks that a usage error explains the mistake or suggests a correction, shows the usage line, and
// points to --help.
func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--prot 6400", "unknown flag --prot: did you mean --port?"},
		{"--maxmemory-samples 0", "--maxmemory-samples 0: argument must be between 1 and"},
		{"--replicas 2", "unknown flag --replicas: did you mean --replication-factor?"},
		{"cluster undrain n1", "unknown command undrain: a drain cannot be cancelled"},
		{"cluster unsplit", "unknown command unsplit\n"},
		{"--secure", "unknown flag --secure\n"},
		{"--zebra", "unknown flag --zebra"},
		{"-x", "unknown flag -x"},
		{"staus", "unknown command staus: did you mean `troupe cluster status`?"},
		{"clutser status", "unknown command clutser: did you mean `troupe cluster`?"},
		{"cluster statsu", "unknown command statsu: did you mean `troupe cluster status`?"},
		{"cluster status now", "now: status accepts only flags"},
		{"cluster remove", "remove: expected NODE"},
		{"cluster move 3", "move: expected SHARD NODE"},
		{"redis.conf --save 60 1", "1: expected only one file; quote a flag value"},
		{"--port", "--port: missing port"},
		{"--port abc", "--port abc: expected a whole number"},
		{"--isolated=perhaps", "--isolated perhaps: expected true or false"},
		{"bench --duration 5", "--duration 5: expected a duration such as"},
	} {
		_, err := runCommand(t.Context(), strings.Fields(c.args)...)
		if err == nil {
			t.Errorf("troupe %s: no error", c.args)
			continue
		}
		if text := cli.FormatError(err); !strings.Contains(text, c.want) || !strings.Contains(text, "\nUsage:  ") ||
			!strings.Contains(text, " --help\n") {
			t.Errorf("troupe %s: %s", c.args, text)
		}
	}
}

// A node reads its flags from the environment, and ignores the variables that Kubernetes sets for a Service named
// troupe.
func TestEnvironmentVariables(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"TROUPE_PORT", "tcp://10.96.3.4:6379", ""},
		{"TROUPE_GOSSIP_PORT", "udp://10.96.3.4:7946", ""},
		{"TROUPE_SERVICE_PORT", "6379", ""},
		{"TROUPE_PORT_6379_TCP_ADDR", "10.96.3.4", ""},
		{"TROUPE_VERSION", "0.1.0", ""}, // set by a container image
		{"TROUPE_PORT", "", ""},
		{"TROUPE_PORT", "http://x", "environment variable TROUPE_PORT=http://x: expected a whole number"},
		{"TROUPE_ISOLATED", "si", "environment variable TROUPE_ISOLATED=si: expected true or false"},
		{"TROUPE_MAXCLIENTS", "0",
			"--maxclients 0: must be between 1 and 1048576 (from the environment: TROUPE_MAXCLIENTS)"},
		{"TROUPE_MAXMEMORY", "much",
			"--maxmemory much: must be a size such as 2gb, or 0 for no limit (from the environment: TROUPE_MAXMEMORY)"},
		{"TROUPE_MAXMEMORY_POLICY", "all",
			"--maxmemory-policy all: argument(s) must be one of the following: volatile-lru, volatile-lfu, " +
				"volatile-random, volatile-ttl, volatile-lrm, allkeys-lru, allkeys-lfu, allkeys-random, " +
				"allkeys-lrm, noeviction (from the environment: TROUPE_MAXMEMORY_POLICY)"},
		{"TROUPE_BIND", "nosuchhost.invalid", "(from the environment: TROUPE_BIND)"},
	} {
		t.Run(c.name+"="+c.value, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			args, want := []string{"node"}, c.want
			if want == "" { // the variable should be accepted, so add an invalid flag to keep the node from starting
				args, want = append(args, "--shards", "0"), "--shards 0: must be between 1 and 1024"
			}
			if _, err := runCommand(t.Context(), args...); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		})
	}
}

// --log-level and CONFIG SET loglevel control the same level, and accept both Go's and Redis's names.
func TestLogLevel(t *testing.T) {
	var out syncBuffer
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	port := strconv.Itoa(consecutivePorts(t, 1))
	go func() { done <- runCommandTo(ctx, &out, "--isolated", "--log-level", "warn", "--port", port) }()
	out.await(t, "Connect:")
	c, err := client.Dial("127.0.0.1:"+port, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, step := range []struct {
		set    string // "" keeps the initial level
		shown  string
		logged bool
	}{{"", "warning", false}, {"debug", "debug", true}, {"notice", "notice", false}} {
		if step.set != "" {
			if v, err := c.Do(testTimeout, "CONFIG", "SET", "loglevel", step.set); err != nil ||
				string(v.Text) != "OK" {
				t.Fatalf("%s %v", v.Text, err)
			}
		}
		if v, err := c.Do(testTimeout, "CONFIG", "GET", "loglevel"); err != nil ||
			string(v.Elems[1].Text) != step.shown {
			t.Errorf("loglevel is %v %v, want %s", v, err, step.shown)
		}
		if logged := slog.Default().Enabled(ctx, slog.LevelDebug); logged != step.logged {
			t.Errorf("level %s: debug logging enabled = %v", step.shown, logged)
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if _, err := runCommand(t.Context(), "--log-level", "loud"); err == nil ||
		!strings.Contains(err.Error(), "--log-level loud: expected debug, info or warn") {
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

// Every command's help fits the width of a terminal, and the top-level help fits on one screen.
func TestHelp(t *testing.T) {
	const columns, rows = 80, 24
	var checkHelp func(c *cobra.Command)
	checkHelp = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			checkHelp(sub)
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
			t.Errorf("the top-level help has %d lines", n)
		}
	}
	checkHelp(rootCommand())
	want, _ := runCommand(t.Context(), "bench", "--help")
	if out, err := runCommand(t.Context(), "help", "bench"); err != nil || out != want {
		t.Errorf("troupe help bench: %v\n%s", err, out)
	}
	if _, err := runCommand(t.Context(), "help", "staus"); err == nil ||
		!strings.Contains(err.Error(), "did you mean `troupe cluster status`?") {
		t.Errorf("troupe help staus: %v", err)
	}
	out, _ := runCommand(t.Context(), "node", "--help")
	for _, text := range []string{
		"Clients", "Users", "Client TLS", "Data", "Cluster", "Node-to-node addresses", "Node-to-node TLS",
		"--bootstrap-expect n", "TROUPE_GOSSIP_PORT", "node [FILE] [flags]",
	} {
		if !strings.Contains(out, text) {
			t.Errorf("%q is not in the help:\n%s", text, out)
		}
	}
}

// The Helm chart sets TROUPE_SOCKET in its pods, where a command with an address must not reach the local node instead.
func TestAddressOverridesSocketVariable(t *testing.T) {
	node := newTestNode(t, 1, nil)
	t.Setenv("TROUPE_SOCKET", t.TempDir()+"/missing.sock")
	expectText(t, "missing.sock", "cluster", "status")
	expectText(t, "SHARDS", "cluster", "status", "--port", node.port)
}
