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
)

var ends = flag.Int("ends", 1, "how many rounds of stops, kills and starts TestEndsInAnyOrder makes")

// TestEndsInAnyOrder: nodes with disks are told to end, killed and started under load, at any moment: also in the middle of each other's
// rests, takeovers and fills. No disk is lost, so nothing may be once all are back.
func TestEndsInAnyOrder(t *testing.T) {
	t.Parallel()
	const keys = 20_000
	c := keptTwice(t, 2+rand.IntN(3), keys)
	l := newAccount(t, c)
	defer l.report()
	var story strings.Builder // of the last round
	defer func() {
		if t.Failed() {
			t.Log(story.String())
		}
	}()
	for round := 0; round < *ends && !t.Failed(); round++ {
		story.Reset()
		func() {
			l.begin()
			defer l.end()
			c.upset(&story)
		}()
		c.settle(c.nodes...)
		c.inSync(c.nodes...)
		l.check()
		if got, err := c.nodes[0].client(1).Keys(t.Context(), "fill:*").Result(); len(got) != keys {
			t.Errorf("%d keys of %d are left (%v)", len(got), keys, err)
		}
	}
}

// upset ends and starts nodes by chance, and at last starts all.
func (c *cluster) upset(story io.Writer) {
	const deeds = 10
	told := map[*node]bool{}
	note := func(n *node, what string) { fmt.Fprintln(story, time.Now().Format(time.StampMilli), n.name, what) }
	restart := func(n *node) {
		note(n, "is started; its last process wrote:\n"+n.stdout.String()+n.stderr.String())
		if out := n.stderr.String(); strings.Contains(out, "panic") || strings.Contains(out, "fatal error") {
			c.t.Errorf("%s wrote what it must not", n.name)
		}
		delete(told, n)
		n.start()
	}
	for range deeds {
		time.Sleep(rand.N([]time.Duration{50 * time.Millisecond, time.Second, 3 * time.Second}[rand.IntN(3)]))
		switch n := c.nodes[rand.IntN(len(c.nodes))]; {
		case n.ended():
			restart(n)
		case !told[n] && rand.IntN(3) > 0:
			note(n, "is told to end")
			told[n] = true
			_ = n.cmd.Process.Signal(syscall.SIGTERM) // it may just have ended
		default:
			note(n, "is killed")
			n.kill()
		}
	}
	for _, n := range c.nodes {
		if told[n] { // it may be waiting for others
			note(n, "is killed, unless it has ended")
			n.kill()
		}
		if n.ended() {
			restart(n)
		}
	}
	for _, n := range c.nodes {
		n.awaitStart()
	}
}
