package robustness

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

// newWitnessCluster returns a cluster of two data nodes and a witness, which is the last node.
func newWitnessCluster(t *testing.T, flags ...string) (c *cluster, witness *node) {
	t.Helper()
	c = newCluster(t, 3, flags...)
	witness = c.nodes[2]
	witness.witness = true
	return c, witness
}

// TestWitnessEnablesFailover kills each of two data nodes in turn, under load. The survivor must serve all keys,
// including those requested through the witness, and no acknowledged write may be lost. Killing the witness must not
// affect clients.
func TestWitnessEnablesFailover(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c, witness := newWitnessCluster(t, "--replication-factor", "2")
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	seed := testSeed(t)
	for i, victim := range c.nodes[:2] {
		survivor := c.nodes[1-i]
		wl := c.startWorkloads(seed + uint64(i))
		time.Sleep(300 * time.Millisecond)
		victim.kill()
		var all []string
		for k := range 100 { // enough keys to cover all shards
			all = append(all, fmt.Sprint("key", k), fmt.Sprint(i))
		}
		c.await("the survivor to serve all keys", func() string {
			if v, err := survivor.do(append([]string{"MSET"}, all...)...); err != nil || string(v.Text) != "OK" {
				return fmt.Sprint(v.Format(), err)
			}
			return ""
		})
		if got := witness.mustDo("GET", "key7"); got != fmt.Sprint(i) {
			t.Errorf("GET through the witness returned %q, want %d", got, i)
		}
		time.Sleep(warmUp)
		victim.start()
		victim.awaitStart()
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		wl.check()
	}
	for _, n := range c.nodes {
		client := redis.NewClient(&redis.Options{Addr: n.clusterModeAddr(), ReadTimeout: waitTimeout})
		//nolint:staticcheck // Most clients still use the deprecated CLUSTER SLOTS.
		slots, err := client.ClusterSlots(t.Context()).Result()
		_ = client.Close()
		if err != nil || len(slots) == 0 {
			t.Errorf("%s: %v, %v", n.name, slots, err)
		}
		for _, s := range slots {
			if s.Nodes[0].Addr == witness.clusterModeAddr() {
				t.Errorf("%s: the witness has slots: %v", n.name, s)
			}
		}
	}
	tr := startTraffic(t, testSeed(t), 3, c.nodes[:2]...) // the traffic fails the test on any error
	time.Sleep(warmUp)
	witness.kill()
	time.Sleep(maxReplyLatency)
	tr.stop()
}

// TestWitnessOutlivesDataNodes restarts data nodes that have no data directory but saved an RDB file on shutdown. The
// witness still remembers their previous incarnations, but the restarted nodes must load the file instead of waiting
// for those incarnations.
func TestWitnessOutlivesDataNodes(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c, _ := newWitnessCluster(t, "--save", "3600 1")
	dir := t.TempDir()
	for _, n := range c.nodes {
		n.wrap = func(cmd *exec.Cmd) { cmd.Dir = dir }
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.nodes[0].mustDo("MSET", "a", "1", "b", "2", "c", "3")
	c.nodes[0].terminate()
	c.nodes[1].terminate()
	c.start(c.nodes[:2]...)
	c.awaitBalanced(c.nodes...)
	if got := c.nodes[0].mustDo("GET", "b"); got != "2" {
		t.Errorf("b is %q", got)
	}
}
