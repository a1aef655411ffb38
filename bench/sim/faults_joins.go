package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// The faults in this file stop all data nodes, and vary which of them return first and with what data.

// restartInAnyOrder starts the stopped machines in a random order, either together or seconds apart.
func (c *cluster) restartInAnyOrder() {
	maxGap := pick(c.random, []time.Duration{100 * time.Millisecond, 8 * time.Second})
	for _, i := range c.random.Perm(len(c.machines)) {
		if m := c.machines[i]; m.process == nil {
			c.restart(m)
			time.Sleep(c.between(0, maxGap))
		}
	}
}

// blackoutOfDataNodes cuts the power of the running data nodes. Witnesses keep running. The recovery point may date
// from the given time.
func (c *cluster) blackoutOfDataNodes(began time.Time) {
	c.recordRollback(began)
	for _, m := range c.dataNodes() {
		c.cutPower(m)
	}
	time.Sleep(time.Second) // No machine boots while the leader still considers the last heartbeats recent.
	c.outage()
}

// blackoutWithNodeDown cuts the power while a node is down with its shards. That node has nothing to roll back, and
// must not prevent the rollback of the others.
func blackoutWithNodeDown(c *cluster) {
	l, ok := c.layoutAtRecoveryPoint()
	if !ok {
		return
	}
	nodes := c.shuffled()
	c.crash(nodes[slices.IndexFunc(nodes, func(m *machine) bool { return l.node(m).Shards > 0 })])
	time.Sleep(10 * time.Second)
	c.blackoutOfDataNodes(time.Now())
	c.restartInAnyOrder()
	c.expectRollback()
}

// blackoutAfterStop cuts the power after a node has stopped gracefully, but before it is marked down. That node still
// has a position in the recovery point, and has lost nothing.
func blackoutAfterStop(c *cluster) {
	if _, ok := c.layoutAtRecoveryPoint(); !ok {
		return
	}
	began := time.Now() // There is no new recovery point until the node is marked down.
	c.terminate(pick(c.random, c.dataNodes()))
	time.Sleep(c.between(0, 2*time.Second))
	c.blackoutOfDataNodes(began)
	c.restartInAnyOrder()
	c.expectRollback()
}

// minFailoverAfterPowerLoss is less than the time that it takes to fail over a machine that has become unreachable.
const minFailoverAfterPowerLoss = 400 * time.Millisecond

// blackoutOfOneAfterAnother cuts the power of five machines, one after another. The cluster may report no loss other
// than a rollback of all nodes.
//
// That is promised only while there is a recovery point, and a failover to a replica that is newer than the point voids
// it. If the first failover may have led to new replicas, the second machine therefore either runs until a point covers
// them, or is not failed over because the quorum ends first.
func blackoutOfOneAfterAnother(c *cluster) {
	if _, ok := c.layoutAtRecoveryPoint(); !ok {
		return
	}
	const maxGap = 1500 * time.Millisecond
	began, nodes, secondGap := time.Now(), c.shuffled(), maxGap
	c.staggered(c.cutPower, maxGap)(nodes[0])
	switch {
	case time.Since(began) < minFailoverAfterPowerLoss:
	case c.random.IntN(2) == 0:
		secondGap = minFailoverAfterPowerLoss
	default:
		c.awaitReplacement(nodes[0])
		c.awaitRecoveryPoint()
		began = time.Now()
	}
	c.staggered(c.cutPower, secondGap)(nodes[1])
	for _, m := range nodes[2:] {
		c.staggered(c.cutPower, maxGap)(m)
	}
	c.cutRemainingPower(began)
	c.restartStopped()
	if !c.settle() {
		return
	}
	isPartial := func(l control.LossStatus) bool { return l.Kind != topology.LossPowerFailure.String() || l.Node != "" }
	if l, ok := c.currentLayout(); ok && slices.ContainsFunc(l.status.Losses, isPartial) {
		c.journal.fail(fmt.Errorf("single nodes have lost data: %+v", l.status.Losses))
	}
}

// awaitReplacement waits until a node is marked down, and all shards have their replicas on other nodes.
func (c *cluster) awaitReplacement(failed *machine) {
	c.retry(fmt.Sprint(failed, " to be replaced"), func() error {
		status, err := c.status(c.running()[0])
		if err != nil {
			return err
		}
		node := layout{status: status}.node(failed)
		needsRepair := func(s control.ShardStatus) bool {
			return !s.Up || s.UnderReplicated || len(s.Syncing) > 0 || slices.Contains(s.InSync, node.Number)
		}
		if node.State == "up" || slices.ContainsFunc(status.Shards, needsRepair) {
			return fmt.Errorf("it is %s, and the shards are %+v", node.State, status.Shards)
		}
		return nil
	})
}

// restartReplicaLast starts all stopped machines in a random order, and replica only seconds after the others.
func (c *cluster) restartReplicaLast(replica *machine) {
	for _, i := range c.random.Perm(len(c.machines)) {
		if m := c.machines[i]; m.process == nil && m != replica {
			c.restart(m)
			time.Sleep(c.between(0, time.Second))
		}
	}
	time.Sleep(c.between(4*time.Second, 10*time.Second))
	c.restart(replica)
}

// restartAllWithOldDirectory crashes all nodes, and restores one directory from a copy that lacks the probes. That node
// starts before its replica, which has the newer data.
func restartAllWithOldDirectory(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	restored := c.crashAllAndRestoreOne(l)
	c.restartReplicaLast(l.replicaOf(restored))
	c.expectProbes(l)
}

// cutPowerAndCrashReplica restarts a primary that has lost power before its replica, which has only crashed. The
// replica's disk has every acknowledged write, so no loss is allowed.
func cutPowerAndCrashReplica(c *cluster) {
	if l, primary, ok := c.withProbes(); ok {
		c.cutPower(primary)
		c.crash(l.replicaOf(primary))
		c.restartReplicaLast(l.replicaOf(primary))
		c.expectProbes(l)
	}
}

// restoreOldDirectoryBesidePowerLoss restores a primary's directory from a copy that lacks the probes, while its
// replica loses power. The replica has synced the probes, so it must take over although it is not intact either.
func restoreOldDirectoryBesidePowerLoss(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	restored := c.unpairedPrimary(l)
	old := restored.disk.AfterProcessExit()
	c.writeProbes(l)
	c.crash(restored)
	c.cutPower(l.replicaOf(restored))
	restored.disk = old
	c.restartReplicaLast(l.replicaOf(restored))
	c.expectProbes(l)
}

// crashAllAndRebootOne crashes all nodes, of which one also loses power. Every shard keeps a complete copy, so the
// cluster must not roll back.
func crashAllAndRebootOne(c *cluster) {
	l, rebooted, ok := c.withProbes()
	if !ok {
		return
	}
	c.cutPower(rebooted)
	for _, m := range c.running() {
		c.crash(m)
	}
	c.outage()
	c.restartStopped()
	c.expectProbes(l)
}

// restartEmptyNodeFirst stops or crashes all nodes, of which one has no directory. That node usually starts before its
// replica.
func restartEmptyNodeFirst(c *cluster) {
	l, _, ok := c.withProbes()
	if !ok {
		return
	}
	if c.random.IntN(2) == 0 {
		c.stopCluster()
	}
	for _, m := range c.running() {
		c.crash(m)
	}
	if empty := c.machines[len(c.machines)-1]; c.random.IntN(4) > 0 {
		c.restartReplicaLast(l.replicaOf(empty))
	} else {
		c.restartInAnyOrder()
	}
	c.expectProbes(l)
}

// resumeWithoutReplica keeps the replica of a repaired node down until that node serves again. The node must wait until
// an operator resumes it, and both running nodes must say so.
func resumeWithoutReplica(c *cluster) {
	l, primary, ok := c.withProbes()
	if !ok {
		return
	}
	replica := l.replicaOf(primary)
	c.crash(primary)
	c.crash(replica)
	c.damageAndRepair(primary)
	c.restart(primary)
	time.Sleep(12 * time.Second)
	for _, m := range c.running() {
		status, err := c.status(m)
		if err != nil {
			c.journal.fail(fmt.Errorf("read the status of %s: %w", m, err))
		} else if wait := status.WaitOf(primary.name); wait == nil || !slices.Equal(wait.For, []string{replica.name}) {
			c.journal.fail(fmt.Errorf("%s reports the waits %+v", m, status.Waiting))
		}
	}
	c.insist(pick(c.random, c.running()), "TROUPE", "RESUME", primary.name, "YES")
	c.expectLoss(l, primary, topology.LossDamagedStore)
	c.restart(replica)
}

// damageAndRepair corrupts the middle of a stopped node's largest journal file, and runs troupe repair.
func (c *cluster) damageAndRepair(m *machine) {
	c.journal.event("corrupt and repair the journal of %s", m)
	err := corruptJournal(m.disk.Disk())
	if err == nil {
		_, err = lifecycle.Repair(m.disk.Disk(), dataDir, false)
	}
	if err != nil {
		c.journal.fail(fmt.Errorf("repair %s: %w", m, err))
	}
}

func corruptJournal(disk vfs.Disk) error {
	dir, err := vfs.LockDir(disk, dataDir+"/data")
	if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.List()
	if err != nil {
		return err
	}
	largest, content := "", []byte(nil)
	for _, name := range names {
		if b, _ := dir.ReadFile(name); strings.HasSuffix(name, ".log") && len(b) > len(content) {
			largest, content = name, b
		}
	}
	content[len(content)/2] ^= 0xff
	if err := dir.Remove(largest); err != nil {
		return err
	}
	f, err := dir.Create(largest)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}
