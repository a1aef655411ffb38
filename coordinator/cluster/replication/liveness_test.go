package replication

import (
	"errors"
	"net"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
)

// A replica that was wrongly suspected, for example on a busy machine, gets a longer timeout afterwards, up to a limit.
func TestAdaptiveTimeout(t *testing.T) {
	l := &replicaLink{synchronous: true, catchUpTarget: targetReached}
	ticksUntilDropped := func(suspected bool) (ticks int) {
		l.sent++
		for ticks = 1; !l.checkLiveness(suspected, 0); {
			ticks++
		}
		l.onAck(l.sent, 0, 0)
		return ticks
	}
	for i, want := range []int{
		primary.SuspectedSilentTicks + 1, 3*primary.SuspectedSilentTicks + 1,
		primary.MaxSilentTicks + 1, primary.MaxSilentTicks + 1,
	} {
		if got := ticksUntilDropped(true); got != want {
			t.Errorf("%d: removed after %d ticks, want %d", i, got, want)
		}
	}
	for range 10 * slowAckHalfLife { // a long period without delays
		l.checkLiveness(true, 0)
	}
	if got := ticksUntilDropped(true); got != primary.SuspectedSilentTicks+1 {
		t.Errorf("after the timeout should have decayed: removed after %d ticks", got)
	}
	if got := ticksUntilDropped(false); got != primary.MaxSilentTicks+1 {
		t.Errorf("not suspected: removed after %d ticks", got)
	}
}

// A replica that waits for its disk is dropped although it grants leases, unless the primary's disk is slow too.
func TestReplicaWithSlowDisk(t *testing.T) {
	for _, diskTicks := range []int{0, 20} {
		l, ticks := &replicaLink{synchronous: true, catchUpTarget: targetReached, sent: 1}, 0
		for ; ticks < 1000 && !l.checkLiveness(false, diskTicks); ticks++ {
			l.sent++
			l.onAck(l.sent, 0, ackLeaseOnly)
		}
		if want := primary.MaxSilentTicks + 2*diskTicks; ticks != want {
			t.Errorf("removed after %d ticks, want %d", ticks, want)
		}
	}
}

// The queue for a replica that does not read is bounded, and the link fails at the limit. Senders never block.
func TestUnsentIsBounded(t *testing.T) {
	local, remote := net.Pipe()
	defer remote.Close()
	l, frame := newTestLink(newTestWriter(t, local)), make([]byte, 1<<20)
	for sent := 0; l.cause() == nil; sent += len(frame) {
		if sent > maxUnsent+len(frame) {
			t.Fatalf("%d bytes are queued", sent)
		}
		l.Enqueue(frame)
	}
	if !errors.Is(l.cause(), errSlow) || l.queue != nil {
		t.Errorf("the link failed with %v and still holds %d buffers", l.cause(), len(l.queue))
	}
}

// A link can fail with primary.ErrUnresponsive, for example when a replica is too slow to catch up for a switchover. A
// new link must then be opened.
func TestUnresponsiveLinkIsRedialed(t *testing.T) {
	p := newPair(t, 0)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.primary.findRemote(2).link.Load().fail(primary.ErrUnresponsive)
	p.workUntil("the replica to sync over a new link", func() bool { return p.links.Load() > 1 && p.synced() })
}

// A replica that becomes unresponsive during a request or a full sync is still removed from the in-sync set.
func TestUnresponsiveDuringRequest(t *testing.T) {
	p := newPair(t, 0)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.awaitCommit()
	p.stalled.Store(true)
	defer p.stalled.Store(false)
	p.change(func(topo *topology.Topology) { topo.Assignments[0].Inherited = topology.MemberSet{2} })
	l := p.primary.findRemote(2).link.Load()
	p.workUntil("a request to be in flight", func() bool {
		idle := l.requestMu.TryLock()
		if idle {
			l.requestMu.Unlock()
		}
		return !idle
	})
	p.workUntil("the replica to be removed", func() bool {
		p.primary.Tick()
		return !p.synced()
	})
}

// A new link does not touch the replica's data until the replica's node has applied the primary's topology, because
// that node may still need to promote shards from the data.
func TestLinkWaitsForTopology(t *testing.T) {
	p := newPair(t, 0)
	topo := *p.topo.Load()
	topo.Epoch++
	p.topo.Advance(&topo)
	p.primary.ApplyTopology(&topo)
	p.workUntil("a link to open", func() bool { return p.replica.findLocal(1) != nil })
	p.workUntil("the primary to wait for the topology", func() bool {
		r := p.replica.findLocal(1)
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.link.awaitedEpoch.Load() == topo.Epoch
	})
	if p.replica.findLocal(1).stored() != 0 {
		t.Fatal("the link started too early")
	}
	p.applyOnReplica(&topo)
	p.workUntil("the replica to be in sync", p.synced)
}
