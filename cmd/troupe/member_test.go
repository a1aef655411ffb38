package main

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/cmd/troupe/internal/nodecmd"
)

// Invalid flags and combinations are rejected with a specific message.
func TestNodeFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--bootstrap-expect 3":           "--bootstrap-expect requires --join",
		"--isolated --join 10.0.0.1":     "--isolated cannot be combined with --join",
		"--gossip-port 70000":            "--gossip-port 70000: must be between 1 and 65535",
		"--bind 0.0.0.0 --join 10.0.0.1": "set --advertise",
		"--bind 203.0.113.1":             "--bind 203.0.113.1: not an address of this machine",
		"--bind nosuchhost.invalid": "--bind nosuchhost.invalid: cannot resolve this " +
			"host name",
		"--bind 127.0.0.1,192.0.2.1":                           "--bind 192.0.2.1: not an address of this machine",
		"--advertise 192.0.2.1":                                "need --tls-cert",
		"--cluster-secret short":                               "--cluster-secret: the cluster secret must be 16 to",
		"--cluster-secret-file nowhere":                        "nowhere: no such file",
		"--tls-cert nowhere":                                   "--tls-cert nowhere: no such file",
		"--tls-cert member_test.go":                            "--tls-key is missing",
		"--name my,node":                                       "--name my,node: must be 1 to 64 letters",
		"--zone a/b":                                           "--zone a/b: must be 1 to 64 letters",
		"--dir member_test.go":                                 "--dir member_test.go: ",
		"--advertise nosuchhost.invalid --insecure":            "--advertise nosuchhost.invalid: cannot resolve",
		"--isolated --port " + usedPort(t):                     "port is already in use: choose another port",
		"--shards 0":                                           "--shards 0: must be between 1 and",
		"--port 0 --insecure --advertise 192.0.2.1":            "192.0.2.1 is not an address of this machine",
		"--port 0 --join 127.0.0.1 --peer-port " + usedPort(t): "choose another port with --peer-port",
	} {
		if out, err := runCommand(t.Context(), strings.Fields("node "+args)...); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q\n%s", args, err, want, out)
		}
	}
}

// usedPort returns a port that stays bound until the test ends.
func usedPort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}

// Every cluster flag can be set from the environment.
func TestClusterFlagsFromEnvironment(t *testing.T) {
	cmd := nodecmd.NodeCommand()
	for _, flag := range []string{
		"cluster", "name", "zone", "dir", "advertise", "cluster-secret", "tls-cert", "tls-key", "tls-ca",
	} {
		t.Setenv(cli.EnvName(flag), "x-"+flag)
	}
	t.Setenv("TROUPE_JOIN", "a:1,b")
	for _, flag := range []string{"bootstrap-expect", "shards", "gossip-port", "actor-port", "peer-port"} {
		t.Setenv(cli.EnvName(flag), "77")
	}
	t.Setenv("TROUPE_ISOLATED", "true")
	t.Setenv("TROUPE_INSECURE", "true")
	if err := cli.ResolveFlags(cmd); err != nil {
		t.Fatal(err)
	}
	if got := cmd.Flags().Lookup("join").Value.String(); got != "[a:1,b]" {
		t.Errorf("--join is %s", got)
	}
	for flag, want := range map[string]string{
		"cluster": "x-cluster", "tls-ca": "x-tls-ca", "bootstrap-expect": "77", "shards": "77", "peer-port": "77",
		"isolated": "true",
	} {
		if got := cmd.Flags().Lookup(flag).Value.String(); got != want {
			t.Errorf("--%s is %s", flag, got)
		}
	}
}

// A node that is waiting to join a cluster can be shut down.
func TestJoinCanBeStopped(t *testing.T) {
	slowtest.Skip(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out syncBuffer
	done := make(chan error, 1)
	cfg := server.DefaultConfig()
	go func() {
		done <- runCommandTo(ctx, &out, "node", "--port", "0", "--join", fmt.Sprint(cfg.Bind, ":", usedPort(t)),
			"--cluster", t.Name())
	}()
	out.await(t, "Starting: ")
	cancel()
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(testTimeout):
		t.Fatal("the node did not stop")
	}
}
