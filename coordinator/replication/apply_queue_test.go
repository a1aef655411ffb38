package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/engine"
)

// TestSlowReplicaStopsReading verifies that a replica that cannot keep up stops reading at maxApplyQueue while the
// primary keeps running commands, and that it is complete once it catches up.
func TestSlowReplicaStopsReading(t *testing.T) {
	slowtest.Skip(t)
	p := newPair(t, 1)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the replica to be in sync", p.synced)
	p.awaitCommit()
	p.replica.mu.Lock()
	c := p.replica.local[1]
	p.replica.mu.Unlock()
	c.mu.Lock()
	for c.applying {
		c.idle.Wait()
	}
	c.applying = true // simulates a starved apply goroutine
	c.mu.Unlock()
	const size = 1 << 20
	value := strings.Repeat("v", size)
	for range maxApplyQueue / size * 3 / 2 {
		p.node.Shards[0].TestingCall(func(*engine.Engine) { p.node.Clients[0].DoArgs("SET", "large", value) })
		p.node.Log.Flush()
	}
	behind := func() int {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.queuedBytes
	}
	p.until("the apply queue to fill", func() bool { return behind() > maxApplyQueue })
	for before := 0; before != behind(); time.Sleep(100 * time.Millisecond) {
		before = behind()
	}
	if behind() > maxApplyQueue+4*size || p.node.Log.Committed() == p.node.Log.Last() {
		t.Errorf("%d bytes are queued on the replica, and the log is committed up to %d of %d",
			behind(), p.node.Log.Committed(), p.node.Log.Last())
	}
	c.applyQueued()
	p.awaitCommit()
	p.promoteAndCompare()
}
