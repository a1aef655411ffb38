package robustness

import (
	"flag"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
)

var powerFailures = flag.Int("power-failures", 3,
	"number of power failures for each setting of appendfsync in TestRealPowerFailures")

// requirePowerFailuresEnv names the environment variable that makes TestRealPowerFailures fail if it cannot run.
const requirePowerFailuresEnv = "TROUPE_REQUIRE_POWER_FAILURES"

// TestRealPowerFailures cuts the power of three nodes on real file systems under load. With appendfsync always, no
// acknowledged write may be lost, however many machines fail. With everysec, all machines fail, and the cluster must
// roll back to one point in time, keep what WAITAOF has confirmed, and report the loss.
func TestRealPowerFailures(t *testing.T) {
	slowtest.Nightly(t)
	for _, appendfsync := range []string{"always", "everysec"} {
		t.Run(appendfsync, func(t *testing.T) {
			isChild, skipReason := false, "the test is not running as root"
			if os.Getuid() == 0 {
				isChild, skipReason = runInNetworkNamespace(t, "nsenter", "sh", "mount", "mkfs.ext4")
			}
			switch {
			case isChild:
				runPowerFailures(t, appendfsync)
			case skipReason != "" && os.Getenv(requirePowerFailuresEnv) != "":
				t.Fatal("cannot cause power failures:", skipReason)
			case skipReason != "":
				t.Skip("cannot cause power failures:", skipReason)
			}
		})
	}
}

func runPowerFailures(t *testing.T, appendfsync string) {
	const keys = 1000
	seed, rollsBack := testSeed(t), appendfsync == "everysec"
	r := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(t, 3, "--replication-factor", "2", "--appendfsync", appendfsync, "--shards", "16",
		"--insecure", "--protected-mode", "no")
	chain := &causalChain{t: t}
	if rollsBack {
		c.expectedError = "data lost"
	}
	machines := newMachines(t, c)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	populate(t, c.nodes[0], keys)
	c.nodes[0].mustDo("CONFIG", "SET", "auto-aof-rewrite-min-size", "10000") // also exercise checkpoints

	var lastLoss uint64
	for round := 0; round < *powerFailures && !t.Failed(); round++ {
		r.Shuffle(len(machines), reflect.Swapper(machines))
		victims := machines
		if !rollsBack {
			victims = machines[round%len(machines):]
		}

		wl, stopChain := c.startWorkloads(seed+uint64(round)), chain.start(c.nodes...)
		chain.awaitProgress(c)
		var durable int64
		confirmed := time.Now() // WAITAOF covers every write that has been acknowledged by now.
		if rollsBack {
			durable = chain.awaitDurable(c)
		}
		time.Sleep(randomDuration(r, 1500*time.Millisecond)) // any phase of the syncs, which happen once a second
		cutPower(r, victims...)
		stopChain()
		var allowed history.CheckOptions
		if rollsBack {
			allowed.Rollbacks = []history.Rollback{{From: confirmed, To: time.Now()}}
		} else {
			durable = chain.acked.Load()
		}

		for _, m := range victims {
			time.Sleep(randomDuration(r, 2*time.Second))
			m.boot()
		}
		for _, m := range victims {
			m.awaitStart()
		}
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)

		chain.checkRecovered(c, durable)
		wl.checkWith(allowed)
		if got, err := c.nodes[0].client(1).Keys(t.Context(), "fill:*").Result(); len(got) != keys {
			t.Errorf("%d of %d keys remain (%v)", len(got), keys, err)
		}
		lastLoss = c.checkLosses(lastLoss, rollsBack)
	}
}

func randomDuration(r *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit)))
}

// checkLosses checks the losses that the cluster has reported since the one with the ID after. They must be one
// rollback of the whole cluster if rolledBack is set, and none otherwise. It returns the ID of the latest loss.
func (c *cluster) checkLosses(after uint64, rolledBack bool) (latest uint64) {
	c.t.Helper()
	losses := c.nodes[0].mustStatus().Losses
	losses = slices.DeleteFunc(losses, func(l control.LossStatus) bool { return l.ID <= after })
	switch {
	case !rolledBack && len(losses) == 0:
		return after
	case rolledBack && len(losses) == 1 && losses[0].Kind == topology.LossPowerFailure.String() && losses[0].Node == "":
		return losses[0].ID
	}
	c.t.Fatalf("the cluster reports the losses %+v; a rollback was expected: %t", losses, rolledBack)
	return 0
}
