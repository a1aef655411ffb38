package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// The faults in this file damage the files of a node. None of them may lose a write.

// rebuildTime is how long a node may take to rebuild its store once its disk works.
const rebuildTime = 25 * time.Second

// anyPrimary writes the probes, and returns a random node that has shards. The cluster needs no replicas.
func (c *cluster) anyPrimary() (l layout, m *machine, ok bool) {
	if l, ok = c.balancedLayout(); !ok {
		return l, nil, false
	}
	c.writeProbes(l)
	nodes := c.shuffled()
	return l, nodes[slices.IndexFunc(nodes, func(m *machine) bool { return l.node(m).Shards > 0 })], true
}

// failAllSyncs makes every sync fail below a directory of the given machines, and causes one of the catalog's log.
func (c *cluster) failAllSyncs(dir string, machines ...*machine) {
	c.journal.event("fail every sync below %s on %v", dataDir+dir, machines)
	for _, m := range machines {
		m.disk.SetFail(func(op, path string) error {
			if op == "sync" && strings.HasPrefix(path, dataDir+dir) {
				return syscall.EIO
			}
			return nil
		})
	}
	c.request(machines[0], "CONFIG", "SET", "slowlog-max-len", "77")
}

// failSyncsOfNeededNodes fails the syncs of a node that has no replica, or of all nodes. The node must serve reads and
// refuse writes, even if it is told to shut down, and must have a complete store again once its disk works.
func failSyncsOfNeededNodes(c *cluster) {
	l, m, ok := c.anyPrimary()
	if !ok {
		return
	}
	failing := []*machine{m}
	if c.scenario.ReplicationFactor > 1 {
		failing = c.running()
	}
	c.failAllSyncs(pick(c.random, []string{"/", "/data/"}), failing...)
	time.Sleep(maxDiskOutage)
	if len(failing) == 1 {
		c.request(m, "SHUTDOWN")
		time.Sleep(rebuildTime)
		if _, err := c.command(m, "DEL", "{"+l.keyOn(m)+"}"); err == nil || !strings.HasPrefix(err.Error(), "MISCONF") {
			c.journal.fail(fmt.Errorf("a write to %s has the result %w", m, err))
		}
		c.expectReads(l, m)
	}
	c.repairDisks()
	c.expectCompleteStores(l)
}

// expectReads fails the run unless m serves a read. It tries a few keys, because a read waits for any uncommitted write
// to a key with a similar hash.
func (c *cluster) expectReads(l layout, m *machine) {
	var err error
	for i := range 3 {
		if _, err = c.command(m, "GET", fmt.Sprintf("{%s}%d", l.keyOn(m), i)); err == nil {
			return
		}
	}
	c.journal.fail(fmt.Errorf("%s serves no reads: %w", m, err))
}

// expectCompleteStores lets the nodes rebuild their stores, and then checks those with a power failure.
func (c *cluster) expectCompleteStores(l layout) {
	time.Sleep(rebuildTime)
	if !c.settle() {
		return
	}
	if c.scenario.Sync == "always" {
		powerLossAll(c)
	} else {
		blackout(c)
	}
	if c.settle() {
		c.expectProbes(l)
	}
}

// powerLossDuringRebuild cuts the power of a node after a failed sync, while it may be rebuilding its store.
func powerLossDuringRebuild(c *cluster) {
	if l, m, ok := c.anyPrimary(); ok {
		c.failAllSyncs("/data/", m)
		time.Sleep(100 * time.Millisecond)
		delayCheckpoints(m, 100*time.Millisecond)
		time.Sleep(c.between(0, 5*time.Second))
		c.stopAndRestart([]*machine{m}, c.cutPower)
		c.repairDisks()
		c.expectProbes(l)
	}
}

// deleteFiles deletes some or all files of a running node.
func deleteFiles(c *cluster) {
	l, m, ok := c.anyPrimary()
	if !ok {
		return
	}
	path := dataDir + pick(c.random, []string{"", "/data", "/data/identity", "/data/0000000000000000.log"})
	c.journal.event("delete %s on %s", path, m)
	if err := m.disk.Disk().RemoveAll(path); err != nil {
		c.journal.fail(err)
	}
	c.expectCompleteStores(l)
}

// overwrite replaces a file of a stopped node with garbage.
func (c *cluster) overwrite(m *machine, name string) {
	c.journal.event("overwrite %s on %s", name, m)
	f, err := vfs.Dir(m.disk.Disk(), dataDir).Create(name)
	if err == nil {
		_, err = f.Write([]byte("unreadable"))
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		c.journal.fail(err)
	}
}

// restartWithDamagedFile damages a file of a node that has crashed, alone or with all others. The node must rejoin
// without an operator. It starts first, and must not begin a cluster of its own.
func restartWithDamagedFile(c *cluster) {
	l, m, ok := c.anyPrimary()
	if !ok {
		return
	}
	for _, failed := range pick(c.random, [][]*machine{{m}, c.running()}) {
		c.crash(failed)
	}
	name := pick(c.random, []string{"catalog/raft.wal", "data/identity", "data/0000000000000000.log", ""})
	if name != "" {
		c.overwrite(m, name)
	} else if err := corruptJournal(m.disk.Disk()); err != nil {
		c.journal.fail(err)
	}
	c.restart(m)
	time.Sleep(c.between(0, 10*time.Second))
	c.restartStopped()
	if c.settle() {
		c.expectProbes(l)
	}
}

// misplaceOnlyJournal starts a node that has no replica without its journal. It must leave its files alone, so that
// nothing is lost once the journal is back.
func misplaceOnlyJournal(c *cluster) {
	l, m, ok := c.anyPrimary()
	if !ok {
		return
	}
	const segment = dataDir + "/data/0000000000000000.log"
	for _, paths := range [][2]string{{segment, segment + ".1"}, {segment + ".1", segment}} {
		c.crash(m)
		if err := m.disk.Disk().Rename(paths[0], paths[1]); err != nil {
			c.journal.fail(err)
		}
		c.restart(m)
		time.Sleep(10 * time.Second)
	}
	c.expectProbes(l)
}
