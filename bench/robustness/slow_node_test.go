package robustness

import (
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// A process that runs for a tenth of each second is named, and its shards go to the other nodes.
func TestStarvedNodeIsRelieved(t *testing.T) {
	slowtest.Nightly(t)
	c := startPersistentReplicated(t, 3, 1000)
	starved, other := c.nodes[0], c.nodes[1]
	other.awaitSafeToStop()
	number := starved.mustStatus().Self
	for range 120 {
		starved.signal(syscall.SIGSTOP)
		time.Sleep(900 * time.Millisecond)
		starved.signal(syscall.SIGCONT)
		time.Sleep(100 * time.Millisecond)
		st := other.mustStatus()
		if n := st.Node(number); n.Quarantined && n.Slow != nil && n.Shards == 0 && len(st.Losses) == 0 {
			return
		}
	}
	t.Errorf("the node was not relieved: %+v", other.mustStatus().Node(number))
}
