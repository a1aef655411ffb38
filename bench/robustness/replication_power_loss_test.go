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
)

var blackouts = flag.Int("blackouts", 1, "how often the cluster of TestPowerLoss loses its power before a disk is lost too")

// chain is writes each of which follows the reply to the one before, through all nodes: step i sets the keys of link i modulo
// chainLinks to i, by one MSET. At any one moment the links have successive numbers.
type causalChain struct {
	t     *testing.T
	acked atomic.Int64 // the last step that was acknowledged
}

const chainLinks = 24

// chainKeys are those of a link: one or four.
func chainKeys(link int64) (keys []string) {
	for k := range 1 + 3*(link%2) {
		keys = append(keys, fmt.Sprint("chain", link, ".", k))
	}
	return keys
}

// run writes until end.
func (h *causalChain) start(nodes ...*node) (stop func()) {
	ctx, cancel := context.WithCancel(h.t.Context())
	var writer sync.WaitGroup
	var clients []*redis.Client
	for _, n := range nodes {
		clients = append(clients, n.client(1))
	}
	writer.Go(func() {
		for ctx.Err() == nil {
			i := h.acked.Load() + 1
			var pairs []any
			for _, key := range chainKeys(i % chainLinks) {
				pairs = append(pairs, key, i)
			}
			if clients[rand.IntN(len(clients))].MSet(ctx, pairs...).Err() == nil {
				h.acked.Store(i)
			}
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

// advance waits until each link was written twice more.
func (h *causalChain) awaitProgress(c *cluster) {
	goal := h.acked.Load() + 2*chainLinks
	c.await("writes", func() string {
		if h.acked.Load() < goal {
			return "too few"
		}
		return ""
	})
}

// moment returns the step after which a server has the keys, and fails the test if they are not of one moment.
func (h *causalChain) checkConsistent(from *redis.Client) int64 {
	h.t.Helper()
	var steps []int64
	for link := range int64(chainLinks) {
		values, err := from.MGet(h.t.Context(), chainKeys(link)...).Result()
		if err != nil || len(slices.Compact(slices.Clone(values))) != 1 {
			h.t.Fatalf("half an MSET: %v, %v", values, err)
		}
		step, _ := strconv.ParseInt(fmt.Sprint(values[0]), 10, 64)
		steps = append(steps, step)
	}
	if slices.Max(steps)-slices.Min(steps) != chainLinks-1 {
		h.t.Fatalf("the keys are not of one moment: %v", steps)
	}
	return slices.Max(steps)
}

// boot makes the node's next process take its machine for started anew.
func (n *node) simulateReboot() {
	name := fmt.Sprint("TROUPE_TEST_BOOT=", rand.Uint64())
	n.wrap = func(cmd *exec.Cmd) { cmd.Env = append(cmd.Env, name) }
}

var durablePositionPattern = regexp.MustCompile(`the log is made durable.*position\D+(\d+)`)

// forgetUnsynced cuts the log of a node that was killed, anywhere after what the node has promised to be durable.
func (n *node) truncateUnsyncedLog() {
	t, durable := n.c.t, uint64(0)
	for _, m := range durablePositionPattern.FindAllStringSubmatch(n.stderr.String(), -1) {
		position, _ := strconv.ParseUint(m[1], 10, 64)
		durable = max(durable, position)
	}
	names, _ := filepath.Glob(filepath.Join(n.dir, "data", "*.log"))
	b, err := os.ReadFile(names[len(names)-1])
	if err != nil || durable == 0 {
		t.Fatal("durable up to ", durable, err)
	}
	const magic, head = 8, 24 // see shard/storage/persist
	kept := magic
	for end := uint64(0); end < durable && kept+head <= len(b); kept += head + int(binary.LittleEndian.Uint32(b[kept:])) {
		end = binary.LittleEndian.Uint64(b[kept+8:])
	}
	if err := os.Truncate(names[len(names)-1], int64(kept+rand.IntN(max(len(b)-kept, 1)))); err != nil {
		t.Fatal(err)
	}
}

// marked waits until there is a moment to which the cluster can go back.
func (c *cluster) awaitRecoveryPoint() {
	c.await("a mark", func() string {
		if infoField(c.t, c.nodes[0].addr(), "troupe_has_recovery_point") != "1" {
			return "none"
		}
		return ""
	})
}

// blackout takes the power from all nodes under writes, and returns a step that WAITAOF has said to be durable.
func (h *causalChain) cutPower(c *cluster) (durable int64) {
	defer h.start(c.nodes...)()
	h.awaitProgress(c)
	durable = h.acked.Load()
	if got, err := c.nodes[0].client(1).Do(h.t.Context(), "WAITAOF", 1, 1, 0).Int64Slice(); err != nil || !slices.Equal(got, []int64{1, 1}) {
		h.t.Fatal("WAITAOF: ", got, err)
	}
	c.awaitRecoveryPoint()
	h.awaitProgress(c)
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

// TestPowerLoss: all machines lose their power, and each disk another part of what was not synced. They come back in any order,
// the last time without one of them. All keys are there, of one moment.
func TestPowerLoss(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			const keys = 1000
			c, h := startPersistentReplicated(t, nodes, keys, "--log-level", "debug"), &causalChain{t: t}
			c.losesData = true
			if *blackouts > 1 { // with checkpoints, and copies that are written anew
				c.nodes[0].mustDo("CONFIG", "SET", "auto-aof-rewrite-min-size", "10000")
			}
			check := func(durable int64) {
				c.awaitBalanced(c.nodes...)
				at := h.checkConsistent(c.nodes[0].client(1))
				if t.Logf("the cluster is back at step %d of %d", at, h.acked.Swap(at)); at < durable {
					t.Fatalf("step %d was durable", durable)
				}
				if got := c.nodes[0].mustDo("DBSIZE"); got != fmt.Sprint(keys+chainLinks/2*5) {
					t.Fatalf("%s keys are left", got)
				}
			}
			for range *blackouts * (nodes - 2) {
				durable := h.cutPower(c)
				rand.Shuffle(nodes, reflect.Swapper(c.nodes))
				c.start(c.nodes[:2]...)
				c.start(c.nodes[2])
				check(durable)
				c.awaitInSync(c.nodes...)
			}
			durable := h.cutPower(c)
			c.restartWithout(rand.IntN(nodes))
			check(durable)
		})
	}
}

// goOnWithout starts all nodes but one, and does what an operator does who has lost that.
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
	c.await(lost.name+" is given up", func() string {
		st, err := c.nodes[0].status()
		if err == nil && memberOf(st, lost.name) == nil {
			return ""
		}
		_, _ = c.nodes[0].do("TROUPE", "REMOVE", lost.name, "YES") // one of the two is refused
		_, _ = c.nodes[0].do("TROUPE", "RECOVER", "YES")
		return fmt.Sprint(st, err)
	})
	c.nodes[0].awaitStart()
}

// TestPowerLossOfOne: of two nodes the one with the vote loses its power, so the other cannot go on. When the first is back its copy
// takes over, and nothing is lost.
func TestPowerLossOfOnlyVoter(t *testing.T) {
	t.Parallel()
	c, h := startPersistentReplicated(t, 2, 0, "--log-level", "debug"), &causalChain{t: t}
	victim, others := c.awaitLeader()
	stop := h.start(c.nodes...)
	c.awaitRecoveryPoint()
	h.awaitProgress(c)
	stop()
	victim.kill()
	victim.truncateUnsyncedLog()
	c.await("the end of the other's lease", func() string {
		if others[0].mustStatus().Quorum {
			return "it serves"
		}
		return ""
	})
	victim.simulateReboot()
	c.start(victim)
	c.awaitAllShardsUp()
	if at := h.checkConsistent(victim.client(1)); at < h.acked.Load() {
		t.Errorf("the cluster is back at step %d of %d", at, h.acked.Load())
	}
}
