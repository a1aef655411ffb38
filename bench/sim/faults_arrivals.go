package sim

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

const (
	// ballastBytes is the size of a value that makes a shard's move last a few seconds, at arrivalTimePerByte.
	ballastBytes       = 800 << 10
	arrivalTimePerByte = 600 * time.Nanosecond
	// arrivalDelay is well below the response time from which the cluster would quarantine the target as slow.
	arrivalDelay = 16 * time.Millisecond
	// arrivalsTimeout limits how long shards keep arriving before the journal must have shrunk.
	arrivalsTimeout = time.Minute
)

// afterArrivals returns a fault that keeps shards arriving on one node until checkpoints have shortened its journal.
// It then lets some of the arrivals finish without another round, so that their data is only in the part of the journal
// that was kept for them, and calls stop with that node.
func afterArrivals(stop func(c *cluster, target *machine)) fault {
	return func(c *cluster) {
		l, ok := c.balancedLayout()
		if !ok {
			return
		}
		target := c.shuffled()[0]
		for _, shard := range l.status.Shards {
			c.insist(target, "SETRANGE", keyIn(shard), strconv.Itoa(ballastBytes), "x")
		}
		for _, m := range c.machines {
			if m != target {
				c.net.SetDelay(m.host, target.host, arrivalDelay)
			}
			delayCheckpoints(m, c.between(0, 3*time.Millisecond))
		}
		c.insist(target, "CONFIG", "SET", "auto-aof-rewrite-min-size", "1", "auto-aof-rewrite-percentage", "1")
		c.shrinkDuringArrivals(target)
		c.insist(target, "CONFIG", "SET", "auto-aof-rewrite-percentage", "0")
		time.Sleep(c.between(0, 4*time.Second))
		for _, m := range c.machines {
			m.disk.SetFail(nil)
		}
		c.repairLinks()
		stop(c, target)
	}
}

func crashNode(c *cluster, m *machine)       { c.stopAndRestart([]*machine{m}, c.kill) }
func powerLossOnNode(c *cluster, m *machine) { c.stopAndRestart([]*machine{m}, c.cutPower) }
func crashCluster(c *cluster, _ *machine)    { crashAll(c) }
func blackOutCluster(c *cluster, _ *machine) { c.cutAllPower() }

// shrinkDuringArrivals moves shards to target, and fails the run unless target removes its whole journal of some moment
// while at least one shard has been arriving ever since that moment.
func (c *cluster) shrinkDuringArrivals(target *machine) {
	var old []string // the segments at that moment
	for began := time.Now(); time.Since(began) < arrivalsTimeout; time.Sleep(100 * time.Millisecond) {
		l, ok := c.currentLayout()
		if !ok {
			return
		}
		incoming := slices.DeleteFunc(slices.Clone(l.status.Moves), func(m control.MoveStatus) bool {
			return l.machines[m.To] != target
		})
		switch segments := target.segments(); {
		case !slices.ContainsFunc(incoming, func(m control.MoveStatus) bool { return m.Bytes > 0 }):
			old = nil
		case old == nil:
			old = segments
		case !slices.Contains(segments, old[len(old)-1]):
			c.journal.event("%s has shortened its journal from %v to %v during arrivals", target, old, segments)
			return
		}
		c.feedArrivals(l, target, incoming)
	}
	c.journal.fail(fmt.Errorf("%s has not shortened its journal while shards were arriving", target))
}

// feedArrivals requests the next move to target when it is due. In between, it passes shards on to the other nodes and
// splits them, so that the rounds also meet switchovers, full syncs and splits.
func (c *cluster) feedArrivals(l layout, target *machine, incoming []control.MoveStatus) {
	// A move to an in-sync replica is a switchover, which copies nothing.
	isSource := func(m *machine) bool {
		return m != target && !slices.Contains(l.node(m).InSync, l.node(target).Number)
	}
	var movable, others []control.ShardStatus
	for _, s := range l.status.Shards {
		switch {
		case slices.ContainsFunc(l.status.Moves, func(m control.MoveStatus) bool { return m.Shard == s.Shard }):
		case isSource(l.machines[s.Primary]):
			movable = append(movable, s)
		default:
			others = append(others, s)
		}
	}
	due := len(incoming) == 0 || len(incoming) == 1 && incoming[0].Bytes > 0
	sources := slices.DeleteFunc(c.dataNodes(), func(m *machine) bool { return !isSource(m) })
	switch {
	case due && len(movable) > 0:
		c.request(target, "TROUPE", "MOVE", strconv.Itoa(pick(c.random, movable).Shard), target.name)
	case len(others) == 0 || len(sources) == 0:
	case c.random.IntN(30) == 0:
		s := pick(c.random, others)
		c.request(target, "TROUPE", "SPLIT", strconv.Itoa(s.Shard), l.machines[s.Primary].name)
	case len(movable) < 2 || c.random.IntN(5) == 0:
		c.request(target, "TROUPE", "MOVE", strconv.Itoa(pick(c.random, others).Shard), pick(c.random, sources).name)
	}
}

// segments returns the names of the segments of the node's journal, oldest first.
func (m *machine) segments() (names []string) {
	entries, err := m.disk.Disk().ReadDir(filepath.Join(dataDir, "data"))
	if err != nil {
		m.cluster.journal.fail(err)
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".log" {
			names = append(names, e.Name())
		}
	}
	return names
}
