package robustness

import (
	"flag"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

var pauses = flag.Int("pauses", 2, "number of pauses in TestPausesNearLeaseExpiry")

// TestPausesNearLeaseExpiry pauses a node, usually for about as long as a failover takes, while clients of all nodes
// run the workloads. The node must neither serve stale reads nor acknowledge writes that are then lost.
func TestPausesNearLeaseExpiry(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startReplicated(t, 3)
	seed := testSeed(t)
	for i := range *pauses {
		pause := [...]time.Duration{2000*time.Millisecond + rand.N(600*time.Millisecond),
			2600*time.Millisecond + rand.N(2*time.Second),
			2000*time.Millisecond + rand.N(time.Second), 100*time.Millisecond + rand.N(10*time.Second)}[i%4]
		wl := c.startWorkloads(seed + uint64(i))
		victim := c.nodes[rand.IntN(len(c.nodes))]
		time.Sleep(warmUp)
		victim.signal(syscall.SIGSTOP)
		time.Sleep(pause)
		victim.signal(syscall.SIGCONT)
		time.Sleep(warmUp)
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		wl.check()
	}
}
