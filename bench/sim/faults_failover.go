package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

// isolateNode cuts all links of a node, in both directions.
func (c *cluster) isolateNode(m *machine) {
	c.journal.event("isolate %s", m)
	for _, other := range c.machines {
		if other != m {
			c.net.Cut(m.host, other.host)
			c.net.Cut(other.host, m.host)
		}
	}
}

// follower returns a random data node that does not lead the catalog.
func (c *cluster) follower(l layout) *machine {
	nodes := c.shuffled()
	return nodes[slices.IndexFunc(nodes, func(m *machine) bool { return m != l.leader() && !m.witness })]
}

// Limits on the virtual time from a node's failure until its keys accept writes. They are the worst cases, on links
// with a latency of 10 ms. A failover that waits for the catalog lease exceeds all of them.
const (
	maxFailoverAfterCrash     = 600 * time.Millisecond
	maxFailoverAfterPowerLoss = time.Second
	maxElection               = 1500 * time.Millisecond
)

// timeFailover stops a node, and checks that a write to one of its keys soon succeeds. After a crash, the write must
// succeed at the first attempt, because it is issued when the connections to the node have already closed.
func timeFailover(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	time.Sleep(time.Second) // The replicas save the shards that have just moved.
	nodes, limit, poweredOff := c.shuffled(), maxFailoverAfterCrash, c.random.IntN(2) == 0
	victim, writer := nodes[0], c.connect(nodes[1])
	defer writer.close()
	if poweredOff {
		c.cutPower(victim)
		limit = maxFailoverAfterPowerLoss
	} else {
		c.journal.event("crash %s", victim)
		victim.crash()
	}
	if victim == l.leader() {
		limit += maxElection
	}
	began := time.Now()
	time.Sleep(50 * time.Millisecond)
	_, err := writer.do("SET", l.keyOn(victim), "v")
	if poweredOff && err != nil && strings.HasPrefix(err.Error(), "UNKNOWN") {
		_, err = writer.do("SET", l.keyOn(victim), "v")
	}
	took := time.Since(began)
	c.journal.event("the failover took %v (leader: %t, power loss: %t)", took, victim == l.leader(), poweredOff)
	if err != nil || took > limit {
		c.journal.fail(fmt.Errorf("a write ended with %v after %v, but must succeed within %v", err, took, limit))
	}
	c.restart(victim)
}

// readFromReplacedPrimary has a running primary failed over as fast as possible, and reads from it after its successor
// has acknowledged a write. A firewall that rejects connections causes that, because the primary seems to have exited.
func readFromReplacedPrimary(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	primary := c.follower(l)
	key, writer := l.keyOn(primary), c.connect(l.replicaOf(primary))
	defer writer.close()
	c.insist(primary, "SET", key, "old")
	c.insist(primary, "CONFIG", "SET", "failover-timeout", "1")
	var readers sync.WaitGroup
	written := make(chan struct{})
	for _, read := range [][]string{{"GET", key}, {"MGET", key, key}, {"EVAL", getScript, "1", key}} {
		reader := c.connect(primary)
		readers.Go(func() {
			defer reader.close()
			<-written
			if v, err := reader.do(read...); err == nil && strings.Contains(v.Format(), "old") {
				c.journal.fail(fmt.Errorf("%s on %s returned a value that had been overwritten", read[0], primary))
			}
		})
	}
	c.isolateNode(primary)
	c.net.Reject(l.leader().host, primary.host)
	_, _ = writer.do("GET", key) // This waits for the failover.
	c.retry("the successor to accept a write", func() error {
		_, err := writer.do("SET", key, "new")
		return err
	})
	close(written)
	readers.Wait()
	c.repairLinks()
}

const getScript = "return redis.call('GET', KEYS[1])"

// replaceFunctionAfterFailover replaces a function while a node that has been failed over still has its catalog
// lease. Once the change has been acknowledged, that node must not run the old one.
func replaceFunctionAfterFailover(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	load := func(result string) {
		c.insist(l.leader(), "FUNCTION", "LOAD", "REPLACE",
			"#!lua name=probe\nredis.register_function('probe', function() return '"+result+"' end)")
	}
	load("old")
	isolated := c.follower(l)
	c.isolateNode(isolated)
	time.Sleep(time.Second)
	load("new")
	if text, err := c.command(isolated, "FCALL", "probe", "0"); !bytes.HasPrefix(text, []byte("CLUSTERDOWN")) {
		c.journal.fail(fmt.Errorf("%s did not refuse to run a replaced function: %q, %v", isolated, text, err))
	}
	c.repairLinks()
}

// failOverInTurn isolates a follower and then the leader, each just long enough to be failed over. Both restart within
// their processes, and the catalog must keep its quorum.
func failOverInTurn(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	for _, m := range []*machine{c.follower(l), l.leader()} {
		c.isolateNode(m)
		time.Sleep(c.between(900*time.Millisecond, 1300*time.Millisecond))
		c.repairLinks()
	}
}

// crashReplicaDuringProbe isolates a primary briefly, and crashes its replica while the leader probes the primary. The
// dead replica must not be promoted, because the primary would discard the last copy of its data.
func crashReplicaDuringProbe(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	primary := c.apartFromLeader(l)
	replica := l.replicaOf(primary)
	c.isolateNode(primary)
	time.Sleep(450 * time.Millisecond)
	c.kill(replica)
	time.Sleep(400 * time.Millisecond)
	c.repairLinks()
	time.Sleep(5 * time.Second)
	c.restart(replica)
}

// crashPrimaryAndSuccessor delays the link from a primary to one of its two replicas by a second, and crashes the
// primary while their logs differ. It crashes the promoted replica right after the failover, when only the other
// replica has the shards. That replica must hold exactly the same part of the first log.
//
// A primary that leads the catalog can fail the slow replica over. The promoted replica is then spared, because a third
// failure exceeds the guarantee.
func crashPrimaryAndSuccessor(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	primary := c.shuffled()[0]
	shard := l.shardOn(primary)
	slow := l.machines[pick(c.random, l.status.Node(shard.Primary).InSync)]
	c.journal.event("delay the link from %s to %s by a second", primary, slow)
	c.net.SetDelay(primary.host, slow.host, time.Second)
	time.Sleep(c.between(100*time.Millisecond, 900*time.Millisecond))
	c.kill(primary)
	successor := c.awaitSuccessor(l, shard)
	if successor == nil {
		return
	}
	crashed := []*machine{primary}
	if l.leader() != primary || !c.hasFailedSince(l, slow) {
		time.Sleep(c.between(0, 600*time.Millisecond)) // The successor may or may not have opened the shards by then.
		c.kill(successor)
		crashed = append(crashed, successor)
	}
	c.outage()
	c.repairLinks()
	for _, m := range crashed {
		c.restart(m)
	}
}

// hasFailedSince reports whether a node has been failed over since l was observed.
func (c *cluster) hasFailedSince(l layout, m *machine) bool {
	current, ok := c.currentLayout()
	return !ok || current.node(m).State == "down" || current.node(m).Incarnation != l.node(m).Incarnation
}

// awaitSuccessor waits until a shard has another primary than in l, and returns it. It returns nil if the run has
// failed.
func (c *cluster) awaitSuccessor(l layout, shard control.ShardStatus) (successor *machine) {
	c.retry("the failover", func() error {
		status, err := c.status(c.running()[0])
		if err != nil {
			return err
		}
		i := slices.IndexFunc(status.Shards, func(s control.ShardStatus) bool { return s.FirstSlot == shard.FirstSlot })
		if status.Shards[i].Primary == shard.Primary {
			return errors.New("the shard has the same primary")
		}
		successor = l.machines[status.Shards[i].Primary]
		return nil
	})
	return successor
}
