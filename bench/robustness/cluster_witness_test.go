package robustness

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// witnessed makes a cluster of two nodes that keep keys, and a witness, which is the last.
func newWitnessCluster(t *testing.T, flags ...string) (c *cluster, witness *node) {
	t.Helper()
	c = newCluster(t, 3, flags...)
	witness = c.nodes[2]
	witness.witness = true
	return c, witness
}

// TestWitness: of two nodes either is killed under load, and the other one serves all keys, also through the witness. Nothing is
// lost that was acknowledged. Nobody notices when the witness itself is killed.
func TestWitnessEnablesFailover(t *testing.T) {
	t.Parallel()
	c, witness := newWitnessCluster(t, "--replication-factor", "2")
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	l := newDurabilityWorkload(t, c)
	for i, victim := range c.nodes[:2] {
		survivor := c.nodes[1-i]
		l.start()
		time.Sleep(300 * time.Millisecond)
		victim.kill()
		var all []string
		for k := range 100 { // on all shards
			all = append(all, fmt.Sprint("key", k), fmt.Sprint(i))
		}
		c.await("the other node serves all keys", func() string {
			if v, err := survivor.do(append([]string{"MSET"}, all...)...); err != nil || string(v.Text) != "OK" {
				return fmt.Sprint(v.Format(), err)
			}
			return ""
		})
		if got := witness.mustDo("GET", "key7"); got != fmt.Sprint(i) {
			t.Errorf("the witness has %q for a key that is %d", got, i)
		}
		time.Sleep(warmUp)
		l.stop()
		victim.start()
		victim.awaitStart()
		c.awaitBalanced(c.nodes...)
		c.awaitInSync(c.nodes...)
		l.check()
	}
	for _, n := range c.nodes {
		client := redis.NewClient(&redis.Options{Addr: n.clusterModeAddr(), ReadTimeout: waitTimeout})
		//lint:ignore SA1019 most clients still ask so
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
	tr := startTraffic(t, testSeed(t), 3, c.nodes[:2]...) // which fails at the first error
	time.Sleep(warmUp)
	witness.kill()
	time.Sleep(maxReplyLatency)
	tr.stop()
}

// TestWitnessOutlivesTheOthers: nodes without disks have ended, and saved their keys in a file. The next ones do not wait for them,
// as the witness still knows them, but begin with the file.
func TestWitnessOutlivesDataNodes(t *testing.T) {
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
