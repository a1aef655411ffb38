package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// The scenarios in this file have the settings for a system of record, and damage the files of one node.
// No acknowledged write may be lost, not even with an alert.

var recordScenarios = []*Scenario{
	systemOfRecord("record-old-directory", withOldFiles(oldDirectory, stopOne)),
	systemOfRecord("record-old-directory-after-stop", withOldFiles(oldDirectory, stopWithCluster)),
	systemOfRecord("record-short-journal", withOldFiles(shortJournal, stopOne)),
	systemOfRecord("record-short-journal-after-stop", withOldFiles(shortJournal, stopWithCluster)),
	systemOfRecord("record-old-replica-after-stop", withShortWait(promoteBesideOldReplica)),
	systemOfRecord("record-old-catalog", restartLeaderWithOldCatalog),
	systemOfRecord("record-stop-with-bad-disk", stopWithBadDisk),
	systemOfRecord("record-switchover-to-bad-disk", switchOverToBadDisk),
}

func systemOfRecord(name string, f fault) *Scenario {
	requireReplica := func(c *cluster) { c.insist(c.running()[0], "CONFIG", "SET", "min-replicas-to-write", "1") }
	return &Scenario{
		Name: name, Nodes: []int{5}, zones: []string{"a", "a", "b", "b", "c"}, ReplicationFactor: 3, Sync: "always",
		faults: []fault{inTurn(requireReplica, f)}, faultCount: 1, workloads: onlyPipelines, clients: 1,
		refusals: []string{"NOREPLICAS", "MISCONF"},
	}
}

// withOldFiles returns a fault that writes a key to a primary, and stops it at once. It calls rewind with a copy of the
// disk from just before that write, and starts the primary before any other stopped node.
func withOldFiles(rewind func(m *machine, old *vfs.Memory) error, stop func(*cluster, *machine)) fault {
	return func(c *cluster) {
		l, primary, ok := c.anyPrimary()
		if !ok {
			return
		}
		awaitCatalogEntry(l.leader())
		old, key := primary.disk.AfterProcessExit(), c.writeLatest(l, primary)
		stop(c, primary)
		if err := rewind(primary, old); err != nil {
			c.journal.fail(err)
		}
		c.restart(primary)
		c.restartInAnyOrder()
		c.expectKey(primary, key, probeValue, keyServed)
	}
}

// awaitCatalogEntry waits up to two seconds for the catalog's log to grow. In a settled cluster, the leader has then
// just recorded the durable offsets, and will not do so again for a second.
func awaitCatalogEntry(leader *machine) {
	size := func() int {
		log, _ := vfs.Dir(leader.disk.Disk(), dataDir).ReadFile("catalog/raft.wal")
		return len(log)
	}
	for before, began := size(), time.Now(); size() == before && time.Since(began) < 2*time.Second; {
		time.Sleep(20 * time.Millisecond)
	}
}

// writeLatest writes probeValue to a new key of a primary, through any node, and returns the key.
func (c *cluster) writeLatest(l layout, primary *machine) string {
	key := "{" + l.keyOn(primary) + "}latest"
	c.insist(c.shuffled()[0], "SET", key, probeValue)
	return key
}

func stopOne(c *cluster, m *machine) {
	pick(c.random, []func(*machine){c.crash, c.cutPower, c.terminate})(m)
}

func stopWithCluster(c *cluster, _ *machine) { c.stopCluster() }

func oldDirectory(m *machine, old *vfs.Memory) error {
	m.disk = old
	return nil
}

// shortJournal cuts the journal back to its length in old, and deletes the file that would reveal that.
func shortJournal(m *machine, old *vfs.Memory) error {
	dir, oldDir := vfs.Dir(m.disk.Disk(), dataDir+"/data"), vfs.Dir(old.Disk(), dataDir+"/data")
	names, err := dir.List()
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			content, _ := oldDir.ReadFile(name) // A segment that did not exist yet becomes empty.
			err = errors.Join(err, dir.Truncate(name, int64(len(content))))
		}
	}
	return errors.Join(err, dir.Remove("bounds"))
}

// promoteBesideOldReplica stops the cluster, and starts a primary only after its replicas have replaced it. One of them
// lacks the last write, and must not lower the cut.
func promoteBesideOldReplica(c *cluster) {
	l, primary, ok := c.anyPrimary()
	if !ok {
		return
	}
	replica := l.machines[l.shardOn(primary).InSync[0]]
	awaitCatalogEntry(l.leader())
	old, key := replica.disk.AfterProcessExit(), c.writeLatest(l, primary)
	nodes := c.stopCluster()
	replica.disk = old
	for _, m := range slices.DeleteFunc(nodes, func(m *machine) bool { return m == primary }) {
		c.restart(m)
	}
	c.expectKey(replica, key, probeValue, keyServed)
	c.restart(primary)
}

// restartLeaderWithOldCatalog stops the catalog's leader just after a change, alone or with the cluster. It returns at
// once with a log that lacks the change, and takes part in the election.
func restartLeaderWithOldCatalog(c *cluster) {
	const library = "#!lua name=latest\nredis.register_function('latest', function() end)"
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	leader, old := l.leader(), l.leader().disk.AfterProcessExit()
	c.writeProbes(l)
	c.insist(leader, "FUNCTION", "LOAD", "REPLACE", library)
	pick(c.random, []func(*cluster, *machine){(*cluster).kill, stopWithCluster})(c, leader)
	leader.disk = old
	c.restart(leader)
	c.restartInAnyOrder()
	if c.settle() && c.expectProbes(l) {
		c.insist(leader, "FCALL", "latest", "0")
	}
}

// stopWithBadDisk stops a node, alone or with the cluster, just after its syncs have begun to fail or its journal has
// been deleted. The node has no time to rebuild its store.
func stopWithBadDisk(c *cluster) {
	l, m, ok := c.anyPrimary()
	if !ok {
		return
	}
	key := c.writeLatest(l, m)
	pick(c.random, []func(*machine){c.breakDisk, c.deleteJournal})(m)
	time.Sleep(c.between(0, 100*time.Millisecond))
	if c.random.IntN(2) == 0 {
		c.stopCluster()
	} else {
		m.process.unsupervised.Store(true)
		c.request(m, "SHUTDOWN", "NOW")
		m.awaitExit()
	}
	c.repairDisks()
	c.restartInAnyOrder()
	c.expectKey(m, key, probeValue, keyServed)
}

func (c *cluster) deleteJournal(m *machine) {
	c.journal.event("delete the journal of %s and its bounds", m)
	dir := vfs.Dir(m.disk.Disk(), dataDir+"/data")
	if err := errors.Join(dir.Remove("0000000000000000.log"), dir.Remove("bounds")); err != nil {
		c.journal.fail(fmt.Errorf("delete the journal: %w", err))
	}
}

// switchOverToBadDisk breaks a replica's disk while its primary is handing off its shards, and then cuts its power.
func switchOverToBadDisk(c *cluster) {
	l, primary, ok := c.anyPrimary()
	if !ok {
		return
	}
	target, key := l.replicaOf(primary), c.writeLatest(l, primary)
	c.beginShutdown(primary)
	time.Sleep(c.between(0, 150*time.Millisecond))
	c.breakDisk(target)
	time.Sleep(c.between(0, time.Second))
	c.cutPower(target)
	primary.awaitExit()
	c.repairDisks()
	c.restartInAnyOrder()
	c.expectKey(primary, key, probeValue, keyServed)
}
