package robustness

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// constantLibrary returns a library with a single function that returns n. Both are called name.
func constantLibrary(name string, n int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return %d end)", name, n)
}

// TestClusterFunctions checks that libraries are shared by the whole cluster. It then checks that functions, scripts
// with computed keys, transactions and blocking pops stay linearizable while one node is killed and another joins.
func TestClusterFunctions(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startReplicated(t, 3)
	for i := range 12 {
		c.nodes[i%3].mustDo("FUNCTION", "LOAD", "REPLACE", constantLibrary("f", i))
		if got := c.nodes[(i+1)%3].mustDo("FCALL", "f", "0"); got != strconv.Itoa(i) {
			t.Errorf("another node ran version %s after version %d was loaded", got, i)
		}
	}
	checkConcurrentFunctionLoads(t, c)
	checkRemoteFunctionKill(t, c)

	victim, others := c.awaitLeader()
	fh := startFaultHistory(c, testSeed(t), mixedPlacement(victim, others[0], others[1]), others...)
	time.Sleep(warmUp)
	victim.kill()
	c.awaitServed(others[0], fh.keys[0])
	late := c.addNode()
	c.start(late)
	if got := late.mustDo("FUNCTION", "DUMP"); got != others[0].mustDo("FUNCTION", "DUMP") {
		t.Errorf("FUNCTION DUMP on the new node returned %q", got)
	}
	c.start(victim)
	c.awaitBalanced(c.nodes...)
	fh.check(t)
	if got := late.mustDo("FCALL", "f", "0"); got != "11" {
		t.Errorf("FCALL on the new node returned %s", got)
	}
}

// checkConcurrentFunctionLoads checks that concurrent loads are not lost and that exactly one of several conflicting
// loads succeeds. Cluster-mode clients send the same load to every node.
func checkConcurrentFunctionLoads(t *testing.T, c *cluster) {
	ctx, won := testContext(t), make(chan int, len(c.nodes))
	var wg sync.WaitGroup
	for i, n := range c.nodes {
		client, clusterModeClient :=
			n.client(1), redis.NewClient(&redis.Options{Addr: n.clusterModeAddr(), ReadTimeout: waitTimeout})
		defer clusterModeClient.Close()
		wg.Go(func() {
			if client.FunctionLoad(ctx, constantLibrary("rival", i)).Err() == nil {
				won <- i
			}
			for _, name := range []string{fmt.Sprint("own", i), "all"} {
				if err := clusterModeClient.FunctionLoad(ctx, constantLibrary(name, 0)).Err(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if len(won) != 1 || c.nodes[0].mustDo("FCALL", "rival", "0") != strconv.Itoa(<-won) {
		t.Error("expected exactly one of the conflicting loads to succeed")
	}
	if got := infoField(t, c.nodes[0].addr(), "number_of_libraries"); got != "6" {
		t.Errorf("got %s libraries, want 6", got)
	}
	expectReply(t, c.nodes[0].clusterModeAddr(), "already exists", "FUNCTION", "LOAD", constantLibrary("all", 1))
	for _, n := range c.nodes {
		expectReply(t, n.clusterModeAddr(), "OK", "FUNCTION", "DELETE", "all")
	}
	expectReply(t, c.nodes[0].addr(), "Library not found", "FUNCTION", "DELETE", "all")
}

// checkRemoteFunctionKill checks that other nodes can inspect and kill a function that is running on one node.
func checkRemoteFunctionKill(t *testing.T, c *cluster) {
	c.nodes[0].mustDo("FUNCTION", "LOAD",
		"#!lua name=spin\nredis.register_function('spin', function() while true do end end)")
	ended := make(chan string, 1)
	go func() {
		v, err := c.nodes[0].do("FCALL", "spin", "0")
		ended <- fmt.Sprint(v.Format(), err)
	}()
	eventually(t, "the function to appear in another node's FUNCTION STATS", func() bool {
		v, _ := c.nodes[1].do("FUNCTION", "STATS")
		return strings.Contains(v.Format(), "spin")
	})
	c.nodes[2].mustDo("FUNCTION", "KILL")
	if got := <-ended; !strings.Contains(got, "killed by user") {
		t.Errorf("the killed function returned %s", got)
	}
}

// TestScriptFlagsOnAReplica checks that a node whose REPLICAOF source is unreachable rejects the same scripts as a
// redis-server in that state.
func TestScriptFlagsOnAReplica(t *testing.T) {
	t.Parallel()
	troupeConn, redisConn := dial(t, startNode(t).Addr), dial(t, target.StartRedis8(t).Addr)
	expectSame := func(args ...string) {
		t.Helper()
		if got, want := do(t, troupeConn, args...), do(t, redisConn, args...); got != want {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
	expectSame("REPLICAOF", "127.0.0.1", "1")
	for _, serveStale := range []string{"yes", "no"} {
		expectSame("CONFIG", "SET", "replica-serve-stale-data", serveStale)
		for _, shebang := range []string{"", "#!lua", "#!lua flags=no-writes", "#!lua flags=no-writes,allow-stale"} {
			for _, name := range []string{"ECHO", "GET"} {
				expectSame("EVAL", shebang+"\nreturn redis.call(ARGV[1], 'k')", "0", name)
			}
		}
	}
}
