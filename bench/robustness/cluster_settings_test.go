package robustness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

func (n *node) setting(name string) string {
	n.c.t.Helper()
	v, err := n.do("CONFIG", "GET", name)
	if err != nil || len(v.Elems) != 2 {
		n.c.t.Fatalf("%s: CONFIG GET %s: %s %v", n.name, name, v.Format(), err)
	}
	return string(v.Elems[1].Text)
}

// awaitSetting waits until a setting has the given value on all nodes.
func (c *cluster) awaitSetting(name, want string) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.await(name+" to be "+want+" on "+n.name, func() string {
			if got := n.setting(name); got != want {
				return "it is " + got
			}
			return ""
		})
	}
}

// Nodes that join without the cluster's flags adopt its settings, but not its limits, and backups continue.
func TestJoiningNodesAdoptSettings(t *testing.T) {
	t.Parallel()
	archive, file := t.TempDir(), filepath.Join(t.TempDir(), "troupe.conf")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 1, "--shards", "2")
	first := c.nodes[0].withFlags("--backup-url", archive, "--backup-interval", "100ms", "--maxclients", "77",
		"--maxmemory-policy", "allkeys-lru", "--masterauth", "secret", "--save", "3600 1")
	c.start(first)
	added, witness := c.addNode().withFlags(file), c.addNode().withFlags("--maxmemory-policy", "volatile-ttl")
	witness.witness = true
	c.start(added, witness)
	for name, want := range map[string]string{
		"backup-url": archive, "maxmemory-policy": "allkeys-lru", "masterauth": "secret", "save": "3600 1",
	} {
		if got := added.setting(name) + " " + witness.setting(name); got != want+" "+want {
			t.Errorf("%s is %s on the new nodes, want %s", name, got, want)
		}
	}
	if added.setting("maxclients") == "77" {
		t.Error("the new node has adopted maxclients")
	}
	c.awaitBalanced(c.nodes...)
	added.mustDo("SET", c.keyOf(added, "k"), "v")
	c.awaitPoint(archive)
	added.mustDo("CONFIG", "SET", "backup-url", "")
	added.mustRun("TROUPE UNSET backup-url")
	c.awaitSetting("backup-url", archive)

	added.mustRun("CONFIG SET timeout 900", "CONFIG REWRITE")
	text, _ := os.ReadFile(file) // The check fails if the text is missing.
	if strings.Contains(string(text), "secret") || !strings.Contains(string(text), "900") {
		t.Errorf("the file should have the override, but no adopted value:\n%s", text)
	}
	first.terminate()
	added.awaitStatusText("the nodes that were configured with it have left")
	added.mustRun("TROUPE UNSET timeout masterauth")
	for name, want := range map[string]string{"backup-url": archive, "timeout": "900", "masterauth": ""} {
		if got := witness.setting(name); got != want {
			t.Errorf("after the first node has left, %s is %q, want %q", name, got, want)
		}
	}
}

// A rolling restart changes one flag, removes a second and adds a third. A restart of all nodes then undoes that.
func TestRestartsChangeSettings(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T, int, ...string) *cluster{
		"disks": startWithDirs, "memory": startCluster,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, 3, "--shards", "3", "--timeout", "500", "--maxmemory-policy", "allkeys-lru")
			expect := func(timeout, policy, samples string) {
				t.Helper()
				c.awaitSetting("timeout", timeout)
				c.awaitSetting("maxmemory-policy", policy)
				c.awaitSetting("maxmemory-samples", samples)
			}
			original := c.flags
			c.flags = []string{"--timeout", "600", "--maxmemory-samples", "7"}
			for i, n := range c.nodes {
				n.awaitSafeToStop()
				n.terminate()
				c.start(n)
				if i == 0 {
					expect("500", "allkeys-lru", "5")
					n.awaitStatusText("disagree about maxmemory-policy, maxmemory-samples and timeout.")
				}
			}
			expect("600", "noeviction", "7")
			if report := c.nodes[0].mustDo("TROUPE", "STATS", "1", "0"); strings.Contains(report, `"differs":true`) {
				t.Errorf("the nodes still disagree: %s", report)
			}
			c.awaitBalanced(c.nodes...)
			for _, n := range c.nodes {
				n.kill()
			}
			c.flags = original
			c.start(c.nodes...)
			expect("500", "allkeys-lru", "5")
		})
	}
}
