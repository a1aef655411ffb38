package robustness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestDumpIsLoadedIntoLog checks that a node with --dir loads the dump.rdb in that directory and writes its contents to
// the log. After kill -9, the node must recover the data without the file.
func TestDumpIsLoadedIntoLog(t *testing.T) {
	t.Parallel()
	const keys = 3000
	dir := t.TempDir()
	for i, step := range []struct {
		flags []string
		says  string
	}{
		{[]string{"--save", "", "--appendonly", "no"}, "in memory only"},
		{[]string{"--save", "3600 1", "--appendonly", "no"}, "Loaded 3,001 keys from dump.rdb"},
		{nil, "persisted in "},
	} {
		c := newCluster(t, 1, step.flags...)
		c.name = "dump-" + filepath.Base(filepath.Dir(dir))
		n := c.nodes[0]
		n.dir = dir
		c.start(n)
		if out := n.stdout.String(); !strings.Contains(out, step.says) {
			t.Errorf("%v: unexpected output:\n%s", step.flags, out)
		}
		if i == 0 {
			populate(t, n, keys)
			n.mustDo("FUNCTION", "LOAD", constantLibrary("f", 7))
			n.mustDo("RPUSH", "list", "a", "b")
		}
		if got := n.mustDo("DBSIZE") + n.mustDo("LLEN", "list"); got != "30012" {
			t.Errorf("%v: DBSIZE and LLEN are %s", step.flags, got)
		}
		if got := n.mustDo("FCALL", "f", "0"); got != "7" {
			t.Errorf("%v: the function returned %s", step.flags, got)
		}
		if i > 0 {
			n.kill()
			if err := os.Remove(filepath.Join(dir, "dump.rdb")); err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
			continue
		}
		expectReply(t, n.addr(), `"no"`, "CONFIG", "GET", "appendonly")
		n.mustDo("SAVE")
		n.terminate()
		// Keep only dump.rdb, as if it had been copied here.
		for _, other := range []string{"catalog", "node.json", "incarnation.json"} {
			if err := os.RemoveAll(filepath.Join(dir, other)); err != nil {
				t.Fatal(err)
			}
		}
	}
}
