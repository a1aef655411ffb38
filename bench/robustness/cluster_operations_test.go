package robustness

import (
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// expectCLI runs a subcommand of `troupe cluster` against the node, and checks its exit code and its output.
func (n *node) expectCLI(args string, wantCode int, want string) {
	t := n.c.t
	t.Helper()
	bin, err := target.Build()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, append(strings.Fields("cluster "+args), "--port", strconv.Itoa(n.port))...)
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(out), want) {
		t.Fatalf("troupe cluster %s: got exit code %d, want %d and %q:\n%s", args, code, wantCode, want, out)
	}
}

// A shrink changes nothing if the data would not fit on the remaining nodes, and succeeds once it does.
func TestShrinkChecksMemory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--maxmemory", "8mb", "--shards", "6")
	first := c.nodes[0]
	pipeline := first.client(1).Pipeline()
	for i := range 900 {
		pipeline.Set(t.Context(), strconv.Itoa(i), strings.Repeat("v", 10_000), 0)
	}
	if _, err := pipeline.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.awaitInSync(c.nodes...)
	first.expectCLI("shrink 2", 1, "nothing was drained")
	if state := memberOf(first.mustStatus(), "n3").State; state != "up" {
		t.Fatalf("n3 is %s after a shrink that was refused", state)
	}
	first.mustDo("CONFIG", "SET", "maxmemory", "32mb")
	first.expectCLI("shrink 2", 0, "n3 is empty and can be stopped")
}
