package robustness

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// splitFlags gives three nodes equal shares, so that only the test splits shards.
var splitFlags = append([]string{"--shards", "18"}, withDebug...)

// primaryOf returns the node that serves a shard, and another node.
func (c *cluster) primaryOf(shard int) (primary, other *node) {
	st := c.nodes[0].mustStatus()
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == st.Node(st.Shards[shard].Primary).Name })
	return c.nodes[i], c.nodes[(i+1)%len(c.nodes)]
}

// split moves the upper half of a shard's slots to a new shard on the given node, and waits until all nodes know.
func (c *cluster) split(shard int, to *node) {
	c.t.Helper()
	last := to.mustStatus().Shards[shard].LastSlot
	c.await("the split", func() string {
		if s := to.mustStatus().Shards[shard]; s.LastSlot == last && s.To == 0 {
			v, err := to.do("TROUPE", "SPLIT", strconv.Itoa(shard), to.name)
			return fmt.Sprint(v.Format(), err)
		}
		for _, n := range c.nodes {
			if n.mustStatus().Shards[shard].LastSlot == last {
				return n.name + " has the old range"
			}
		}
		return ""
	})
}

// splitBothWays splits one shard onto another node, and the next one within its node.
func (c *cluster) splitBothWays(shard int) {
	c.t.Helper()
	_, other := c.primaryOf(shard)
	c.split(shard, other)
	primary, _ := c.primaryOf(shard + 1)
	c.split(shard+1, primary)
}

// TestSplitDuringSnapshots splits shards under load while a node saves and a redis-server follows the cluster. All
// copies must be complete and consistent.
func TestSplitDuringSnapshots(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	c := startPersistentReplicated(t, 3, keys, splitFlags...)
	first, downstream := c.nodes[0], startRedis(t).Addr
	replicate(t, downstream, first.addr())
	stop := startWriters(t, first.client(2), true)
	checkCopy := func(addr string) {
		t.Helper()
		awaitField(t, addr, "loading", "0")
		checkBalances(t, dial(t, addr))
		if n := len(mustDoAt(t, addr, "KEYS", "fill:*").Elems); n != keys {
			t.Errorf("the copy has %d keys, want %d", n, keys)
		}
	}
	saver, file := dial(t, first.addr()), filepath.Join(t.TempDir(), "dump.rdb")
	const saves = 5
	_ = saver.SendRaw([]byte(strings.Repeat("SAVE\r\n", saves)))
	c.splitBothWays(0)
	for range saves {
		expectNext(t, saver, "OK")
	}
	checkCopy(startRedis(t, "--dir", first.dir).Addr)
	backup := startProcess(t, c.nodes[1].cliCommand("backup", file))
	c.splitBothWays(0)
	if backup.exitCode(t) != 0 {
		t.Fatal(backup.stderr.String())
	}
	stop()
	awaitEqual(t, "after the splits", downstream, first.addr())
	first.mustDo("FLUSHALL")
	awaitEqual(t, "after FLUSHALL", downstream, first.addr())
	if out, err := first.cliCommand("restore", file).CombinedOutput(); err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
	checkCopy(first.addr())
}

// TestSplitDuringImport splits shards while an import loads its snapshot and while it follows its source. Neither may
// need a second full sync.
func TestSplitDuringImport(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 2, append([]string{"--shards", "2"}, withDebug...)...)
	first, source := c.nodes[0], startRedis(t).Addr
	mustDoAt(t, source, "DEBUG", "POPULATE", "20", "large", "200000") // Each value spans several batches.
	// Database 1 only prolongs the load. It is too large to compare, so its keys are counted and then deleted.
	ballast := dialAndRun(t, source, "SELECT 1", "DEBUG POPULATE 50000 key 1000")
	host, port, _ := net.SplitHostPort(source)
	first.mustDo("REPLICAOF", host, port)
	eventuallySlow(t, "the load to begin", func() bool { return importStatus(t, first.addr()).Keys > 0 })
	c.splitBothWays(0)
	awaitSync(t, first.addr(), 1)
	if got := do(t, dialAndRun(t, first.addr(), "SELECT 1"), "DBSIZE"); !strings.Contains(got, "50000") {
		t.Errorf("imported %s keys, want 50000", got)
	}
	do(t, ballast, "FLUSHDB")
	writer := redis.NewClient(&redis.Options{Addr: source, MaxRetries: -1, ReadTimeout: waitTimeout})
	defer writer.Close()
	stop := startWriters(t, writer, true)
	c.splitBothWays(2)
	stop()
	awaitEqual(t, "after the splits", first.addr(), source)
	if st := importStatus(t, first.addr()); st.Syncs != 1 {
		t.Errorf("the import started over: %+v", st)
	}
}

// TestSplitSurvivesCrashes kills all nodes after some splits and during another one. It then recovers the cluster from
// one node, first with its catalog log and then without.
func TestSplitSurvivesCrashes(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startWithDirs(t, 3, append([]string{"--replication-factor", "3"}, splitFlags...)...)
	c.expectedError = "data lost"
	first := c.nodes[0]
	c.awaitInSync(c.nodes...)
	populate(t, first, 500)
	want := contents(t, first.addr())
	crashDuringSplit := func(shard int, nodes ...*node) {
		_ = dial(t, first.addr()).SendRaw(fmt.Appendf(nil, "TROUPE SPLIT %d %s\r\n", shard, first.name))
		time.Sleep(rand.N(20 * time.Millisecond))
		for _, n := range nodes {
			n.kill()
		}
	}
	check := func(when string) {
		c.await("all keys "+when, func() string {
			if v, err := first.do("DBSIZE"); err != nil || string(v.Text) != "500" {
				return fmt.Sprint(v.Format(), err)
			}
			return ""
		})
		if !maps.Equal(contents(t, first.addr()), want) {
			t.Fatalf("the keys differ %s", when)
		}
	}
	c.splitBothWays(0)
	crashDuringSplit(2, c.nodes...)
	c.start(c.nodes...)
	check("after a restart")
	c.awaitInSync(c.nodes...)
	crashDuringSplit(3, c.nodes[1:]...)
	first.forceRecovery()
	check("after a recovery")
	crashDuringSplit(4, first)
	if err := os.RemoveAll(filepath.Join(first.dir, "catalog")); err != nil {
		t.Fatal(err)
	}
	first.start()
	first.forceRecovery()
	check("after the catalog was rebuilt")
}

// forceRecovery repeats TROUPE RECOVER until the node accepts it.
func (n *node) forceRecovery() {
	n.c.await("the recovery", func() string {
		if v, err := n.do("TROUPE", "RECOVER", "YES"); err != nil || v.Kind == client.Error {
			return fmt.Sprint(v.Format(), err)
		}
		return ""
	})
}

// TestSplitDuringShutdown checks that a node without a log saves all keys if it is stopped during a split.
func TestSplitDuringShutdown(t *testing.T) {
	t.Parallel()
	c, dir := newCluster(t, 1, "--save", "3600 1"), t.TempDir()
	n := c.nodes[0]
	n.wrap = func(cmd *exec.Cmd) { cmd.Dir = dir }
	c.start(n)
	c.awaitBalanced(n)
	populate(t, n, 500)
	c.split(0, n)
	_ = dial(t, n.addr()).SendRaw([]byte("TROUPE SPLIT 1 n1\r\n"))
	time.Sleep(rand.N(5 * time.Millisecond))
	n.terminate()
	c.start(n)
	expectReply(t, n.addr(), "500", "DBSIZE")
}
