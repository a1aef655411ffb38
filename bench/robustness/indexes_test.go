package robustness

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// writeDocuments writes documents for searchIndexes to all shards.
func writeDocuments(t *testing.T, addr string) {
	lines := searchDocuments
	for i := range 200 {
		lines += fmt.Sprintf("|HSET doc:more:%d t word n 1 v abcd", i)
	}
	writeModules(t, addr, lines)
}

// awaitIndexes waits until a node can reach the definitions on all shards.
func (c *cluster) awaitIndexes(n *node) { awaitReply(c.t, n.addr(), "plain", "FT._LIST") }

// TestIndexesSurvive checks the definitions and the results of indexes after each event in the life of a cluster.
func TestIndexesSurvive(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c := startPersistentReplicated(t, 3, 0, splitFlags...)
	first := c.nodes[0]
	writeModules(t, first.addr(), searchIndexes+"|"+searchJSON)
	writeDocuments(t, first.addr())
	for _, n := range c.nodes { // Some definitions are in checkpoints, and others only in the log.
		n.mustDo("BGREWRITEAOF")
		awaitField(t, n.addr(), "aof_rewrite_in_progress", "0")
	}
	writeModules(t, first.addr(), searchWrites)
	want := readIndexes(t, first.addr())
	expect := func(event string) {
		t.Helper()
		c.awaitIndexes(first)
		expectEntries(t, event, readIndexes(t, first.addr()), want)
	}
	first.mustDo("SAVE")
	dir := t.TempDir()
	if err := os.Rename(filepath.Join(first.dir, "dump.rdb"), filepath.Join(dir, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	expectEntries(t, "RDB file", readIndexes(t, startNode(t, "--dir", dir, "--save", "900 1").Addr), want)

	c.splitBothWays(0)
	expect("splits")
	c.awaitInSync(c.nodes...)
	c.nodes[2].kill()
	c.awaitState(first, c.nodes[2], "down")
	expect("failover")
	late := c.addNode()
	late.dir = t.TempDir()
	c.start(c.nodes[2], late)
	c.await("the moves", func() string { // After the splits, balanced nodes can have different numbers of shards.
		st := first.mustStatus()
		if m := memberOf(st, late.name); m == nil || m.Shards == 0 || len(st.Planned)+len(st.Moves) > 0 {
			return fmt.Sprintf("new node %+v, planned %v, moving %v", m, st.Planned, st.Moves)
		}
		return ""
	})
	expect("moves")
	for _, n := range c.nodes {
		n.kill()
	}
	c.start(c.nodes...)
	expect("restart")
}

// TestIndexesSurviveLossOfData restarts a node that has neither a disk nor replicas.
func TestIndexesSurviveLossOfData(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c := startCluster(t, 3, "--replication-factor", "1", "--shards", "6")
	c.expectedError = "data lost"
	victim, other := c.primaryOf(0)
	writeModules(t, other.addr(), searchIndexes)
	writeDocuments(t, other.addr())
	want, keys := readIndexes(t, other.addr()), other.mustDo("DBSIZE")
	victim.kill()
	c.start(victim)
	c.awaitIndexes(victim)
	c.awaitIndexes(other)
	if other.mustDo("DBSIZE") == keys {
		t.Fatal("no key was lost")
	}
	writeDocuments(t, victim.addr())
	expectEntries(t, "loss of data", readIndexes(t, victim.addr()), want)
}
