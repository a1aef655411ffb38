package robustness

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

var blackouts = flag.Int("blackouts", 1,
	"number of power failures in TestPowerLoss, not counting the final one that also loses a disk")

// A causalChain issues writes through all nodes, each after the previous write was acknowledged. Its keys form
// chainLinks groups, called links. Step i sets the keys of link i%chainLinks to i with one MSET, so at any point in
// time the links hold consecutive numbers.
type causalChain struct {
	t     *testing.T
	acked atomic.Int64 // the last acknowledged step
}

const chainLinks = 24

// chainKeys returns the keys of a link. Even links have one key, and odd links have four.
func chainKeys(link int64) (keys []string) {
	for k := range 1 + 3*(link%2) {
		keys = append(keys, fmt.Sprint("chain", link, ".", k))
	}
	return keys
}

// start writes in the background until stop is called.
func (chain *causalChain) start(nodes ...*node) (stop func()) {
	ctx, cancel := context.WithCancel(chain.t.Context())
	var writer sync.WaitGroup
	var clients []*redis.Client
	for _, n := range nodes {
		clients = append(clients, n.client(1))
	}
	writer.Go(func() {
		for ctx.Err() == nil {
			i := chain.acked.Load() + 1
			var pairs []any
			for _, key := range chainKeys(i % chainLinks) {
				pairs = append(pairs, key, i)
			}
			if clients[rand.IntN(len(clients))].MSet(ctx, pairs...).Err() == nil {
				chain.acked.Store(i)
			}
		}
	})
	return func() {
		cancel()
		for _, client := range clients {
			_ = client.Close() // ends the wait for a reply from a machine that has lost power
		}
		writer.Wait()
	}
}

// awaitProgress waits until every link has been written two more times.
func (chain *causalChain) awaitProgress(c *cluster) {
	goal := chain.acked.Load() + 2*chainLinks
	c.await("writes", func() string {
		if chain.acked.Load() < goal {
			return "too few writes"
		}
		return ""
	})
}

// checkConsistent returns the last step that is present on a server. It fails the test if the keys are not from a
// single point in time.
func (chain *causalChain) checkConsistent(from *redis.Client) int64 {
	chain.t.Helper()
	var steps []int64
	for link := range int64(chainLinks) {
		values, err := from.MGet(chain.t.Context(), chainKeys(link)...).Result()
		if err != nil || len(slices.Compact(slices.Clone(values))) != 1 {
			chain.t.Fatalf("partially applied MSET: %v, %v", values, err)
		}
		step, _ := strconv.ParseInt(fmt.Sprint(values[0]), 10, 64)
		steps = append(steps, step)
	}
	if slices.Max(steps)-slices.Min(steps) != chainLinks-1 {
		chain.t.Fatalf("the keys are not from a single point in time: %v", steps)
	}
	return slices.Max(steps)
}

// checkRecovered checks that the cluster has recovered to a single point in time that includes the step durable. The
// chain then continues from that point.
func (chain *causalChain) checkRecovered(c *cluster, durable int64) {
	chain.t.Helper()
	at := chain.checkConsistent(c.nodes[0].client(1))
	acked := chain.acked.Swap(at)
	chain.t.Logf("the cluster recovered to step %d of %d", at, acked)
	if at < durable {
		chain.t.Fatalf("durable step %d was lost", durable)
	}
}

// simulateReboot makes the node's next process behave as if the machine had rebooted.
func (n *node) simulateReboot() {
	name := fmt.Sprint("TROUPE_TEST_BOOT=", rand.Uint64())
	n.wrap = func(cmd *exec.Cmd) { cmd.Env = append(cmd.Env, name) }
}

var durablePositionPattern = regexp.MustCompile(`syncing log for recovery point.*position\D+(\d+)`)

// truncateUnsyncedLog truncates a killed node's log at a random offset after the last position that it reported as
// durable, and after the last offset that a frame records as synced.
func (n *node) truncateUnsyncedLog() {
	t, durable := n.c.t, uint64(0)
	for _, m := range durablePositionPattern.FindAllStringSubmatch(n.stderr.String(), -1) {
		position, _ := strconv.ParseUint(m[1], 10, 64)
		durable = max(durable, position)
	}
	names, _ := filepath.Glob(filepath.Join(n.dir, "data", "*.log"))
	b, err := os.ReadFile(names[len(names)-1])
	if err != nil || durable == 0 {
		t.Fatal("durable position: ", durable, err)
	}
	// See shard/storage/persist. A frame's body starts with a kind, a log and a position in that log.
	const magicLen, endAt, syncedAt, frameHeaderLen, logAt, positionAt = 8, 8, 16, 24, 25, 27
	next := func(at int) int { return at + frameHeaderLen + int(binary.LittleEndian.Uint32(b[at:])) }
	var synced, position, offset uint64
	for at := magicLen; at+positionAt+8 <= len(b); at = next(at) {
		synced = max(synced, binary.LittleEndian.Uint64(b[at+syncedAt:]))
	}
	kept := magicLen
	for ; (position < durable || offset < synced) && kept+positionAt+8 <= len(b); kept = next(kept) {
		if offset = binary.LittleEndian.Uint64(b[kept+endAt:]); binary.LittleEndian.Uint16(b[kept+logAt:]) == 0 {
			position = binary.LittleEndian.Uint64(b[kept+positionAt:])
		}
	}
	if err := os.Truncate(names[len(names)-1], int64(kept+rand.IntN(max(len(b)-kept, 1)))); err != nil {
		t.Fatal(err)
	}
}

// awaitRecoveryPoint waits until the cluster has a recovery point.
func (c *cluster) awaitRecoveryPoint() {
	c.await("a recovery point", func() string {
		if infoField(c.t, c.nodes[0].addr(), "troupe_has_recovery_point") != "1" {
			return "none"
		}
		return ""
	})
}

// awaitDurable waits until WAITAOF has confirmed the steps so far, and returns the last of them.
func (chain *causalChain) awaitDurable(c *cluster) (durable int64) {
	durable = chain.acked.Load()
	if got, err := c.nodes[0].client(1).Do(chain.t.Context(), "WAITAOF", 1, 1, 0).Int64Slice(); err != nil ||
		!slices.Equal(got, []int64{1, 1}) {
		chain.t.Fatal("WAITAOF: ", got, err)
	}
	c.awaitRecoveryPoint()
	return durable
}

// cutPower simulates a power failure on all nodes under write load. It returns the last step that WAITAOF confirmed as
// durable.
func (chain *causalChain) cutPower(c *cluster) (durable int64) {
	defer chain.start(c.nodes...)()
	chain.awaitProgress(c)
	durable = chain.awaitDurable(c)
	chain.awaitProgress(c)
	for _, n := range c.nodes {
		n.signal(syscall.SIGSTOP)
	}
	for _, n := range c.nodes {
		n.kill()
		n.truncateUnsyncedLog()
		n.simulateReboot()
	}
	return durable
}

// TestPowerLoss simulates power failures in which each disk loses a different amount of unsynced data. The nodes
// restart in random order, and in the last round one node never returns. All keys must be present and from a single
// point in time.
func TestPowerLoss(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			const keys = 1000
			c, chain := startPersistentReplicated(t, nodes, keys, "--log-level", "debug"), &causalChain{t: t}
			c.expectedError = "data lost"
			if *blackouts > 1 { // also exercise checkpoints
				c.nodes[0].mustDo("CONFIG", "SET", "auto-aof-rewrite-min-size", "10000")
			}
			check := func(durable int64) {
				c.awaitBalanced(c.nodes...)
				chain.checkRecovered(c, durable)
				if got := c.nodes[0].mustDo("DBSIZE"); got != fmt.Sprint(keys+chainLinks/2*5) {
					t.Fatalf("wrong key count: %s", got)
				}
			}
			for range *blackouts * (nodes - 2) {
				durable := chain.cutPower(c)
				rand.Shuffle(nodes, reflect.Swapper(c.nodes))
				c.start(c.nodes[:2]...)
				c.start(c.nodes[2])
				check(durable)
				c.awaitInSync(c.nodes...)
			}
			durable := chain.cutPower(c)
			c.restartWithout(rand.IntN(nodes))
			check(durable)
		})
	}
}

// restartWithout starts all nodes except node i, and then removes that node as an operator would.
func (c *cluster) restartWithout(i int) {
	lost := c.nodes[i]
	c.nodes = slices.Delete(c.nodes, i, i+1)
	for _, n := range c.nodes {
		n.start()
	}
	if len(c.nodes) > 1 {
		for _, n := range c.nodes {
			n.awaitStart()
		}
	}
	c.await(lost.name+" to be removed", func() string {
		st, err := c.nodes[0].status()
		if err == nil && memberOf(st, lost.name) == nil {
			return ""
		}
		// REMOVE applies if there is a quorum, and RECOVER if not.
		_, _ = c.nodes[0].do("TROUPE", "REMOVE", lost.name, "YES")
		_, _ = c.nodes[0].do("TROUPE", "RECOVER", "YES")
		return fmt.Sprint(st, err)
	})
	c.nodes[0].awaitStart()
}

// TestPowerLossOfOnlyVoter cuts the power to the only voter in a two-node cluster, so that the other node loses its
// lease. When the voter returns, its replica must be promoted and no data may be lost.
func TestPowerLossOfOnlyVoter(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c, chain := startPersistentReplicated(t, 2, 0, "--log-level", "debug"), &causalChain{t: t}
	victim, others := c.awaitLeader()
	stop := chain.start(c.nodes...)
	c.awaitRecoveryPoint()
	chain.awaitProgress(c)
	stop()
	victim.kill()
	victim.truncateUnsyncedLog()
	c.await("the other node's lease to expire", func() string {
		if others[0].mustStatus().Quorum {
			return "it still has quorum"
		}
		return ""
	})
	victim.simulateReboot()
	c.start(victim)
	c.awaitAllShardsUp()
	if at := chain.checkConsistent(victim.client(1)); at < chain.acked.Load() {
		t.Errorf("the cluster recovered to step %d of %d", at, chain.acked.Load())
	}
}
