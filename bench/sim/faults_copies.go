package sim

import (
	"fmt"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// The faults in this file make the cluster choose between a store that lacks writes and the copies on other nodes.

// expectWait waits until the status says that the node named like m waits for the given reason.
func (c *cluster) expectWait(via, m *machine, reason string) {
	c.retry(fmt.Sprint(m, " to wait as ", reason), func() error {
		status, err := c.status(via)
		if err != nil {
			return err
		}
		if wait := status.WaitOf(m.name); wait == nil || wait.Reason != reason {
			return fmt.Errorf("the waits are %+v", status.Waiting)
		}
		return nil
	})
}

// restoreOldDirectoryBesideStaleCopy gives a primary a directory from before the probes, while the only other copy of
// its shards is a stale one that has them. That copy's node returns either first or last.
func restoreOldDirectoryBesideStaleCopy(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	primary := c.unpairedPrimary(l)
	old, stale := primary.disk.AfterProcessExit(), l.replicaOf(primary)
	c.writeProbes(l)
	c.terminate(stale)
	time.Sleep(4 * time.Second)
	c.crash(primary)
	primary.disk = old
	if c.random.IntN(2) == 0 {
		c.restart(stale)
		time.Sleep(5 * time.Second)
	} else {
		via := c.running()[0]
		c.restart(primary)
		time.Sleep(10 * time.Second)
		c.expectWait(via, primary, "stale_copy")
	}
	c.restartStopped()
	c.expectProbes(l)
}

// restoreOldDirectoryBesideRestartingNode gives a node a directory from before the probes, while it serves the shards
// of a restarting node. It returns first, and must wait for the copies on that node.
func restoreOldDirectoryBesideRestartingNode(c *cluster) {
	old := map[*machine]*vfs.Memory{}
	for _, m := range c.machines {
		old[m] = m.disk.AfterProcessExit()
	}
	c.stopCluster() // This starts new epochs, so the old directories have no copy from which a shard could continue.
	c.restartStopped()
	if !c.settle() {
		return
	}
	l, stopped, ok := c.withProbes()
	if !ok {
		return
	}
	restored := l.replicaOf(stopped)
	c.terminate(stopped)
	time.Sleep(4 * time.Second)
	c.crash(restored)
	restored.disk = old[restored]
	c.restart(restored)
	time.Sleep(15 * time.Second)
	c.restart(stopped)
	c.expectProbes(l)
}

// shortenJournal crashes a primary and its replica, and removes writes from the primary's journal that are too recent
// for the catalog to miss them. If the replica returns first, it must take over. Otherwise the loss must be reported.
func shortenJournal(c *cluster) {
	l, primary, ok := c.withProbes()
	if !ok {
		return
	}
	old, replica, key := primary.disk.AfterProcessExit(), l.replicaOf(primary), "{"+l.keyOn(primary)+"}latest"
	for range 3 { // A replica's journal notes that a write is committed when it stores a later one.
		c.insist(primary, "SET", key, probeValue)
		time.Sleep(10 * time.Millisecond)
	}
	c.crash(primary)
	c.crash(replica)
	primary.disk = old
	order := pick(c.random, [][]*machine{{replica, primary}, {primary, replica}})
	for _, m := range order {
		c.restart(m)
		time.Sleep(10 * time.Second)
	}
	if value, _ := c.command(replica, "GET", key); order[0] == replica || string(value) == probeValue {
		c.expectKey(replica, key, probeValue, keyServed)
	} else {
		c.expectLoss(l, primary, topology.LossDamagedStore)
	}
}

// startWithEmptyDirectory starts a node that has no replica without its disk. The status must show that it waits, and
// its shards must return with the disk.
func startWithEmptyDirectory(c *cluster) {
	l, m, ok := c.anyPrimary()
	if !ok {
		return
	}
	c.crash(m)
	disk, via := m.disk, c.running()[0]
	m.disk = vfs.NewMemory()
	c.restart(m)
	c.expectWait(via, m, "name_in_use")
	c.crash(m)
	m.disk = disk
	c.restart(m)
	c.expectProbes(l)
}
