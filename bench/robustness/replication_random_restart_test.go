package robustness

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

var restartRounds = flag.Int("ends", 1, "number of rounds of stops, kills and starts in TestRandomRestarts")

// TestRandomRestarts terminates, kills and starts persistent nodes at random times under load, including during other
// nodes' graceful restarts, failovers and full syncs. Because no disk is lost, all data must be present once all nodes
// are back.
func TestRandomRestarts(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 20_000
	seed := testSeed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	c := startPersistentReplicated(t, 2+rng.IntN(3), keys)
	var events strings.Builder // events of the latest round
	defer func() {
		if t.Failed() {
			t.Log(events.String())
		}
	}()
	for round := 0; round < *restartRounds && !t.Failed(); round++ {
		events.Reset()
		wl := c.startWorkloads(seed + uint64(round))
		c.restartRandomly(rng, &events)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		wl.check()
		if got, err := c.nodes[0].client(1).Keys(t.Context(), "fill:*").Result(); len(got) != keys {
			t.Errorf("%d of %d keys remain (%v)", len(got), keys, err)
		}
	}
}

// restartRandomly stops and starts nodes at random, and finally starts all of them. rng determines the delays, the
// nodes and the signals, but whether a terminated node has exited by its next turn depends on real time.
func (c *cluster) restartRandomly(rng *rand.Rand, events io.Writer) {
	const actions = 10
	terminating := map[*node]bool{}
	logEvent := func(n *node, desc string) { fmt.Fprintln(events, time.Now().Format(time.StampMilli), n.name, desc) }
	restart := func(n *node) {
		logEvent(n, "restarted; its previous process printed:\n"+n.stdout.String()+n.stderr.String())
		if out := n.stderr.String(); strings.Contains(out, "panic") || strings.Contains(out, "fatal error") {
			c.t.Errorf("%s logged a panic or fatal error", n.name)
		}
		delete(terminating, n)
		n.start()
	}
	for range actions {
		maxDelay := []time.Duration{50 * time.Millisecond, time.Second, 3 * time.Second}[rng.IntN(3)]
		time.Sleep(time.Duration(rng.Int64N(int64(maxDelay))))
		switch n, graceful := c.nodes[rng.IntN(len(c.nodes))], rng.IntN(3) > 0; {
		case n.exited():
			restart(n)
		case !terminating[n] && graceful:
			logEvent(n, "sent SIGTERM")
			terminating[n] = true
			_ = n.cmd.Process.Signal(syscall.SIGTERM) // it may have just exited
		default:
			logEvent(n, "killed")
			n.kill()
		}
	}
	for _, n := range c.nodes {
		if terminating[n] { // it may be waiting for other nodes
			logEvent(n, "killed, if still running")
			n.kill()
		}
		if n.exited() {
			restart(n)
		}
	}
	for _, n := range c.nodes {
		n.awaitStart()
	}
}
