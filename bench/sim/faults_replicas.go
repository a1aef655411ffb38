package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// maxReplicaLag is how old a read from a replica may be according to docs/guarantees.md.
const maxReplicaLag = 2 * time.Second

// readFromFastReplica delays a write's commit with a slow link to one replica, and meanwhile reads the key from the
// other replica. That replica has received the write, but must not reveal it yet. Then it is isolated, and must stop
// serving reads within maxReplicaLag of a write that it misses. The fault needs three nodes and replication factor 3.
func readFromFastReplica(c *cluster) {
	const delay = 200 * time.Millisecond
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	primary := c.follower(l)
	others := slices.DeleteFunc(c.shuffled(), func(m *machine) bool { return m == primary })
	key, reader := l.keyOn(primary), c.connectTo(others[0], ClusterModePort)
	defer reader.close()
	c.insist(primary, "SET", key, "old")
	_, _ = reader.do("READONLY")
	if !c.retry("a read from the replica", func() error {
		_, _ = reader.do("GET", key)
		if v, err := reader.do("INFO", "everything"); err != nil ||
			strings.Contains(string(v.Text), "troupe_replica_reads:0") {
			return fmt.Errorf("%s has served no read from its replica: %w", others[0], err)
		}
		return nil
	}) {
		return
	}
	time.Sleep(delay) // The primary learns that the replica serves reads.

	c.net.SetDelay(primary.host, others[1].host, delay)
	acknowledged := make(chan time.Time, 1)
	go func() {
		c.insist(primary, "SET", key, "new")
		acknowledged <- time.Now()
	}()
	lastRead := time.Now()
	for began := lastRead; time.Since(began) < commandTimeout; time.Sleep(time.Millisecond) {
		lastRead = time.Now()
		if v, _ := reader.do("GET", key); string(v.Text) == "new" {
			break
		}
	}
	// The replica may hear of the commit slightly before or after the writer does. Lateness is measured at the start of
	// the last read, because a read that is forwarded to the primary waits for the slow link.
	revealed := time.Now()
	ackTime := <-acknowledged
	if early := ackTime.Sub(revealed); early > delay/2 {
		c.journal.fail(fmt.Errorf("%s revealed a write %v before its acknowledgement", others[0], early))
	} else if late := lastRead.Sub(ackTime); late > delay/2 {
		c.journal.fail(fmt.Errorf("%s concealed a write for %v after its acknowledgement", others[0], late))
	}
	c.repairLinks()

	c.isolateNode(others[0])
	c.insist(primary, "SET", key, "newest")
	time.Sleep(maxReplicaLag)
	if v, err := reader.do("GET", key); err == nil && string(v.Text) != "newest" {
		c.journal.fail(fmt.Errorf("%s returned a value that was overwritten %v ago", others[0], maxReplicaLag))
	}
	c.repairLinks()
}

// switchOverBesideSlowReplica switches a shard over while the primary's other replica delays all commits. The target
// must not be blamed for that and removed from the in-sync set, which would make writes fail with NOREPLICAS. It needs
// three nodes and replication factor 3.
func switchOverBesideSlowReplica(c *cluster) {
	const writes, interval = 100, 20 * time.Millisecond
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	target := l.leader()
	others := slices.DeleteFunc(c.shuffled(), func(m *machine) bool { return m == target })
	source, slow := others[0], others[1]
	c.insist(source, "CONFIG", "SET", "min-replicas-to-write", "2")
	// The delay rises gradually, so that the source adapts its timeout and keeps the slow replica.
	for delay := 40 * time.Millisecond; delay <= 280*time.Millisecond; delay += 40 * time.Millisecond {
		c.net.SetDelay(source.host, slow.host, delay)
		time.Sleep(400 * time.Millisecond)
	}
	var key string // in the source's last shard, which stays
	for _, s := range l.status.Shards {
		if l.machines[s.Primary] == source {
			key = keyIn(s)
		}
	}
	var clients sync.WaitGroup
	for i := range writes {
		if i == writes/3 {
			clients.Go(func() { c.moveShard(l, source, target) })
		}
		clients.Go(func() {
			if _, err := c.command(source, "INCR", key); err != nil {
				c.journal.fail(fmt.Errorf("a write during the switchover failed: %w", err))
			}
		})
		time.Sleep(interval)
	}
	clients.Wait()
	c.repairLinks()
	c.insist(source, "CONFIG", "SET", "min-replicas-to-write", "0")
}

// crashSwitchoverTarget stops one of the last two nodes of the ring gracefully, and later crashes the node that serves
// its shards. A third node held them when the first node stopped, so they must stay available.
func crashSwitchoverTarget(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	c.writeProbes(l)
	stopped := l.machines[topology.MemberNumber(len(c.machines)-c.random.IntN(2))]
	c.terminate(stopped)
	if target := c.awaitSuccessor(l, l.shardOn(stopped)); target != nil {
		time.Sleep(c.between(0, 3*time.Second))
		c.crash(target)
		c.expectProbes(l)
		c.restartStopped()
	}
}
