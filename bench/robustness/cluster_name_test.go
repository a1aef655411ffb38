package robustness

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestClusterNameInUse checks that a node is rejected immediately, without leaving any state, if a live node has the
// same name. Once the live node has crashed, a new node can take its name and its place in the cluster.
func TestClusterNameInUse(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 2)
	for _, dir := range []string{"", t.TempDir()} {
		for _, original := range c.nodes[:2] {
			second := c.addNode()
			second.name, second.dir = original.name, dir
			second.expectStartupFailure("node "+original.name+" is already running at "+original.addr(), "--name")
		}
	}
	c.awaitBalanced(c.nodes[:2]...)

	original := c.nodes[1]
	original.kill()
	duplicate := c.addNode() // uses different ports
	duplicate.name = original.name
	c.start(duplicate)
	c.awaitBalanced(c.nodes[0], duplicate)
}

// TestReplacementSuggestsAnotherNode runs the command that is suggested at a node that waits for its name.
func TestReplacementSuggestsAnotherNode(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := newCluster(t, 3, "--replication-factor", "1", "--shards", "3", "--allow-ephemeral")
	lost := c.nodes[2]
	c.pass, c.expectedError, lost.dir = "password", "data lost", t.TempDir()
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	lost.kill()
	lost.dir = t.TempDir()
	lost.start()
	env := []string{"TROUPE_PASS=" + c.pass}
	c.await("the suggested command to succeed", func() string {
		time.Sleep(10 * pollInterval)
		p := launch(t, env, "cluster", "status", "-h", lost.addr())
		p.exitCode(t)
		if match := regexp.MustCompile("cluster remove [^`]*").FindString(p.stderr.String()); match != "" {
			if p = launch(t, env, strings.Fields(match+" --yes")...); p.exitCode(t) == 0 {
				return ""
			}
		}
		return p.stdout.String() + p.stderr.String()
	})
	lost.awaitStart()
}

// TestCopiedDirectory checks that a node with a copy of a running node's directory says so.
func TestCopiedDirectory(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--shards", "3", "--allow-ephemeral")
	original := c.nodes[2]
	original.dir = t.TempDir()
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	for _, name := range []string{"other", original.name} {
		n := c.addNode()
		n.name = name
		eventually(t, "a copy during which no file is deleted", func() bool {
			n.dir = t.TempDir()
			return os.CopyFS(n.dir, os.DirFS(original.dir)) == nil
		})
		n.expectStartupFailure("is a copy of the directory of node n3", original.addr(), "empty --dir")
	}
}
