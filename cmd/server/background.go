package server

import (
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/watchdog"
)

// ticksPerSecond is the number of ticks between runs of the once-per-second work, such as closing idle clients.
const ticksPerSecond = 10

// tick gives each component its share of periodic work. at is the node's wall-clock time, and seq is the sequence
// number of the tick.
func (n *Node) tick(at time.Time, seq int) {
	now := at.UnixMilli()
	n.Coordinator.Shards.Tick(now, gateway.TickInterval/4) // the same share of time that Redis spends on active expiry
	n.sagas.Tick(now)
	n.storage.Log().Flush() // This bounds the delay of the records that nothing waits for.
	n.Archiver.Tick()
	if n.Server.Lease.Fenced() {
		n.sagas.Fence()
		for _, h := range n.Coordinator.Shards.All() {
			h.RejectWaiters()
		}
	}
	n.tracker.Tick()
	n.Server.Samples.Sample(now, n.Memory.Measure(), n.Server.Clients.Count(), n.Server.Topology.Load())
	n.Coordinator.Shards.Memory.EnforceLimit(&n.Coordinator.Shards.Config().Eviction, gateway.TickInterval/2)
	n.Server.WatchScripts(now)
	if m := n.member(); m != nil {
		replicas := m.replication
		if !n.Server.Lease.Fenced() {
			replicas.Expire()
		}
		replicas.Collect(gateway.TickInterval / 4)
		n.Memory.SetBacklog(replicas.Tick())
		n.reportSuspects(m)
		if seq%ticksPerSecond == 0 {
			n.reportUnreachable()
		}
		m.SampleTraffic(eventloop.Working(n.driver))
	}
	if seq%ticksPerSecond == 0 {
		n.shutdown.CheckDisk()
		n.storage.Maintain(n.Coordinator.Shards, n.CommandCount)
		n.maintainSearch()
		n.Server.ReapIdle(now)
		n.saver.Tick(at)
	}
	n.memoryReporter.Broadcast(seq%ticksPerSecond == 0)
	if n.test.AfterTick != nil {
		n.test.AfterTick()
	}
}

func (n *Node) maintainSearch() {
	n.Coordinator.Shards.Search.Cursors.Expire(n.Server.Clock.Elapsed())
	if n.Standby.Stats() == nil { // A standby gets all changes of definitions from its archive.
		n.alterations.Tick()
	}
}

// reportSuspects tells the catalog's leader about the primaries with which this node's replicas have lost contact.
func (n *Node) reportSuspects(m *memberParts) {
	millis, _ := strconv.Atoi(n.Settings.Value("failover-timeout")) // Validation accepts only integers.
	if millis == 0 {
		return
	}
	for _, primary := range m.replication.Suspects(time.Duration(millis) * time.Millisecond) {
		n.cluster.Suspect(primary)
	}
}

// minUnreachableMillis is how long a peer must have been unreachable to be reported. It leaves time to redial.
const minUnreachableMillis = 2000

// reportUnreachable tells the catalog's leader about the members that are up, but to which this node cannot connect.
func (n *Node) reportUnreachable() {
	topo := n.Server.Topology.Load()
	for i := range topo.Members {
		m := &topo.Members[i]
		if m.State != topology.Down && n.peers.UnreachableMillis(m.Number) >= minUnreachableMillis {
			n.cluster.ReportUnreachable(m.IncarnationID)
		}
	}
}

func (n *Node) startWatchdog() {
	var replicationLoops watchdog.Loops
	if m := n.member(); m != nil {
		replicationLoops = m.loop.Loops
	}
	clientLoops := func() []eventloop.PostFunc { return eventloop.Loops(n.driver) }
	n.Watchdog.Start(clientLoops, replicationLoops, n.shutdown.SharesDiskDelay)
	n.shutdown.WatchDisk()
}

// cpuTime returns the processor time that the process has used.
func (n *Node) cpuTime() time.Duration {
	if n.test.CPUTime != nil {
		return n.test.CPUTime()
	}
	system, user := stats.CPUTimes()
	return system + user
}

// millicores returns how much of its processors the process may use.
func (n *Node) millicores() int64 {
	if n.test.CPUTime != nil {
		return 1000
	}
	return stats.Millicores(os.DirFS("/"), runtime.NumCPU())
}
