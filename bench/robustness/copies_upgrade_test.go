package robustness

import (
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
)

var upgradeFrom = flag.String("upgrade-from", "", "the commit of the version that TestRollingUpgrade begins with; none: it is skipped")

// buildCommit compiles cmd/troupe as of a commit.
func buildCommit(t *testing.T, commit string) string {
	root, err := target.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", `git -C "$0" archive "$1" | tar x && go build -trimpath -o troupe ./cmd/troupe`, root, commit)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return filepath.Join(cmd.Dir, "troupe")
}

// TestRollingUpgrade: the nodes of an earlier version are replaced under load, one after the other. No client of the others gets an error, nothing
// is lost, and in the end the cluster has copies and survives a kill. (Versions without copies hang up on their own clients when they end.)
func TestRollingUpgrade(t *testing.T) {
	if *upgradeFrom == "" {
		t.Skip("give -upgrade-from")
	}
	t.Parallel()
	c, old := newCluster(t, 3), buildCommit(t, *upgradeFrom)
	for _, n := range c.nodes {
		n.dir, n.build = t.TempDir(), func() (string, error) { return old, nil }
	}
	c.start(c.nodes...)
	c.settle(c.nodes...)
	c.inSync(c.nodes...)
	var all []*traffic
	for i, n := range c.nodes {
		tr := startTraffic(t, uint64(i), 2, slices.Delete(slices.Clone(c.nodes), i, i+1)...)
		time.Sleep(warmUp)
		n.terminate()
		n.build = nil
		c.start(n)
		c.settle(c.nodes...)
		c.inSync(c.nodes...)
		tr.end()
		all = append(all, tr)
	}
	c.marked()
	c.inSync(c.nodes...)
	c.nodes[0].kill()
	c.await("a takeover", func() string {
		if st, err := c.nodes[1].status(); err != nil || memberOf(st, c.nodes[0].name).Shards > 0 {
			return fmt.Sprint(st, err)
		}
		return ""
	})
	for _, tr := range all {
		tr.verify(c.nodes[1])
	}
}
