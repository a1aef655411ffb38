package sim

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// fillUnequalNodes stores 48 MiB, of which an equal share would be twice what the first node can hold. It then expects
// the cluster to refuse a drain that would leave all replicas to that node.
func fillUnequalNodes(c *cluster) {
	for i := range 192 {
		key := fmt.Sprint("large", i)
		if _, err := c.command(c.machines[1], "SETRANGE", key, strconv.Itoa(256<<10), "x"); err != nil {
			c.journal.fail(fmt.Errorf("the write of %s failed: %w", key, err))
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
	_, err := c.command(c.machines[1], "TROUPE", "DRAIN", c.machines[2].name)
	if want := "node " + c.machines[0].name + " would need"; !strings.Contains(fmt.Sprint(err), want) {
		c.journal.fail(fmt.Errorf("a drain that cannot fit returned %v", err))
	}
}

// stopDrainedNodes drains the last three nodes and stops them one by one, which must not make the others copy anything.
func stopDrainedNodes(c *cluster) {
	remaining, drained := c.machines[:len(c.machines)-3], c.machines[len(c.machines)-3:]
	c.insist(remaining[0], "CONFIG", "SET", "auto-split", "no")
	c.insist(remaining[0], "TROUPE", "DRAIN", drained[0].name, drained[1].name, drained[2].name)
	time.Sleep(30 * time.Second) // The drain, and the rebalancing after it, take a few seconds.
	before := c.countFullSyncs(remaining)
	for _, m := range drained {
		c.terminate(m)
		time.Sleep(10 * time.Second)
	}
	if after := c.countFullSyncs(remaining); after != before {
		c.journal.fail(fmt.Errorf("stopping the drained nodes caused %d full syncs", after-before))
	}
	c.restartStopped()
}

// restartInPlace restarts a node gracefully and slowly, which must not change where any shard or replica belongs.
func restartInPlace(c *cluster) {
	c.insist(c.machines[0], "CONFIG", "SET", "auto-split", "no")
	if !c.rebalance() {
		return
	}
	restarted := pick(c.random, c.dataNodes())
	others := slices.DeleteFunc(c.dataNodes(), func(m *machine) bool { return m == restarted })
	places := func() (text string) {
		if l, ok := c.currentLayout(); ok {
			for _, m := range others {
				text += fmt.Sprint(m, " has ", l.node(m).Shards, " shards and the replicas ", l.node(m).InSync, ". ")
			}
		}
		return text
	}
	before := places()
	c.terminate(restarted)
	time.Sleep(20 * time.Second)
	c.restartStopped()
	time.Sleep(20 * time.Second)
	if after := places(); after != before {
		c.journal.fail(fmt.Errorf("before the restart, %sAfter it, %s", before, after))
	}
}

var fullSyncs = regexp.MustCompile(`sync_full:(\d+)`)

// countFullSyncs returns the number of full syncs that the nodes have sent.
func (c *cluster) countFullSyncs(nodes []*machine) (total int) {
	for _, m := range nodes {
		c.retry("INFO", func() error {
			info, err := c.command(m, "INFO", "stats")
			if err == nil {
				n, _ := strconv.Atoi(string(fullSyncs.FindSubmatch(info)[1]))
				total += n
			}
			return err
		})
	}
	return total
}
