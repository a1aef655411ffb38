package replication

import (
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// A partner that is suspected for nothing, as its machine is busy, is given more time from then on, up to a limit.
func TestAdaptiveTimeout(t *testing.T) {
	l := &replicaLink{synchronous: true, catchUpTarget: targetReached, unresponsive: make(chan struct{}, 1)}
	dropped := func(suspected bool) (ticks int) {
		for l.sent++; len(l.unresponsive) == 0; ticks++ {
			l.checkLiveness(suspected)
		}
		<-l.unresponsive
		l.onAck(l.sent, 0)
		return ticks
	}
	for i, want := range []int{suspectedTimeoutTicks + 1, 3*suspectedTimeoutTicks + 1, maxTimeoutTicks + 1, maxTimeoutTicks + 1} {
		if got := dropped(true); got != want {
			t.Errorf("%d: it is dropped after %d ticks, not %d", i, got, want)
		}
	}
	for range 10 * slowAckHalfLife { // it answers at once
		l.checkLiveness(true)
	}
	if got := dropped(true); got != suspectedTimeoutTicks+1 {
		t.Errorf("much later: after %d ticks", got)
	}
	if got := dropped(false); got != maxTimeoutTicks+1 {
		t.Errorf("not suspected: after %d ticks", got)
	}
}

// What waits for a partner that reads nothing is bounded: then the link ends. Whoever sends records never waits for it.
func TestUnsentIsBounded(t *testing.T) {
	ours, remote := net.Pipe()
	defer remote.Close()
	l, frame := newLink(ours), make([]byte, 1<<20)
	for sent := 0; l.cause() == nil; sent += len(frame) {
		if sent > maxUnsent+len(frame) {
			t.Fatalf("%d bytes wait", sent)
		}
		l.Enqueue(frame)
	}
	if !errors.Is(l.cause(), errSlow) || l.queue != nil {
		t.Errorf("the link has ended by %v, and keeps %d buffers", l.cause(), len(l.queue))
	}
}

// A link may end for silence, as when a partner takes too long to agree to an exchange of roles. Then there is another one.
func TestUnresponsiveLinkIsRedialed(t *testing.T) {
	p := newPair(t, 0)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	p.primary.remote[topology.Replica{Member: 2, IncarnationID: 2}].link.Load().fail(errUnresponsive)
	p.until("it is in sync by another link", func() bool { return p.links.Load() > 1 && p.synced() })
}

// A partner that falls silent while it is asked, or given a shard, is dropped as at any other time.
func TestUnresponsiveDuringRequest(t *testing.T) {
	p := newPair(t, 0)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	p.awaitCommit()
	p.mute.Store(true)
	defer p.mute.Store(false)
	d := *p.topo.Load()
	d.Epoch, d.Assignments = d.Epoch+1, slices.Clone(d.Assignments)
	d.Assignments[0].UnderReplicated = true
	p.topo.Advance(&d)
	p.primary.ApplyTopology(&d)
	l := p.primary.remote[topology.Replica{Member: 2, IncarnationID: 2}].link.Load()
	p.until("it is asked", func() bool {
		idle := l.requestMu.TryLock()
		if idle {
			l.requestMu.Unlock()
		}
		return !idle
	})
	p.until("it is dropped", func() bool {
		p.primary.Tick()
		return !p.synced()
	})
}

// A new link leaves the partner's copy alone until that has followed the owner's directory: it may have shards to take from there.
func TestLinkWaitsForTopology(t *testing.T) {
	p := newPair(t, 0)
	d := *p.topo.Load()
	d.Epoch++
	p.topo.Advance(&d)
	p.primary.ApplyTopology(&d)
	p.until("there is a link", func() bool { return p.replica.findLocal(1) != nil })
	if time.Sleep(5 * pollInterval); p.primary.remote[topology.Replica{Member: 2, IncarnationID: 2}].link.Load() != nil {
		t.Fatal("the link has begun")
	}
	p.replica.releaseUnneeded(&d)
	p.until("the partner is in sync", p.synced)
}
