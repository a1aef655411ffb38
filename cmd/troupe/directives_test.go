package main

import (
	"os"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func TestRemoteLocationsAreRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{
		"backup gs://bucket/prefix", "backup list gs://bucket", "backup admin@host:/backups", "backup -",
		"restore gs://bucket", "cert --out s3://bucket", "repair --dir s3://bucket", "node --dir s3://bucket",
	} {
		if _, err := runCommand(t.Context(), strings.Fields(line)...); err == nil ||
			!strings.Contains(err.Error(), "not a local path") {
			t.Errorf("troupe %s: %v", line, err)
		}
	}
	if entries, err := os.ReadDir("."); err != nil || len(entries) > 0 {
		t.Errorf("the commands created %v (%v)", entries, err)
	}
}

func TestIneffectiveOptionsAreReported(t *testing.T) {
	port := consecutivePorts(t, 1)
	out, _ := startNodeInBackground(t,
		"--isolated --console-port 0 --port %d --zone a --unixsocketperm 700 --tls-auth-clients no --lookahead 4", port)
	out.await(t, "Connect:")
	for _, name := range []string{"zone", "unixsocketperm", "tls-auth-clients", "lookahead"} {
		out.await(t, "--"+name+" has no effect")
	}
	expectReply(t, cli.NodeClient{Host: "127.0.0.1", Port: port}, "CONFIG SET list-compress-depth 2", "OK")
	out.await(t, "list-compress-depth")
}

// TestBootstrapOptions checks that options that apply only when a cluster is bootstrapped are reported as ineffective
// on a node that joins later.
func TestBootstrapOptions(t *testing.T) {
	slowtest.Skip(t)
	ports := findPorts(t, 4)
	const node = "--cluster bootstrap-options --console-port 0 --port %d --gossip-port %d --join 127.0.0.1:%d "
	first, _ := startNodeInBackground(t, node+"--bootstrap-expect 1 --rebalance-min-ops 7", ports[0], ports[2],
		ports[2])
	first.await(t, "Connect:")
	second, _ := startNodeInBackground(t, node+"--rebalance-min-ops 8 --replace-after 9 --shards 40",
		ports[1], ports[3], ports[2])
	for _, name := range []string{"rebalance-min-ops", "replace-after", "shards"} {
		second.await(t, "--"+name+" has no effect")
	}
	if strings.Contains(first.String(), "has no effect") {
		t.Errorf("the first node reports an option as ineffective:\n%s", first)
	}
}

func TestForeignValuesAreReplacedAndReported(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = "log-format logfmt\nshutdown-on-sigterm failover nosave\n"
	if err := os.WriteFile("server.conf", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	out, _ := startNodeInBackground(t, "server.conf --isolated --console-port 0 --port %d", consecutivePorts(t, 1))
	for _, want := range []string{`using "text"`, `using "default nosave"`, "Connect:"} {
		out.await(t, want)
	}
}
