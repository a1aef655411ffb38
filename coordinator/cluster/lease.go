package cluster

import (
	"math"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// leaseHolder holds this node's lease, which the leader's heartbeat acknowledgements renew.
type leaseHolder struct {
	opts *Options
	self *localNode

	mu      sync.Mutex
	state   catalog.Lease
	lastSeq uint64        // sequence number of the last heartbeat sent
	renew   *clock.Ticker // fires when the next heartbeat is due

	grantOnce sync.Once
	granted   chan struct{} // closed when the first heartbeat is acknowledged
	// rejoinNeeded is signaled when the leader does not know this incarnation.
	rejoinNeeded chan struct{}
}

// leaseNow returns the time on the lease clock, in milliseconds.
func (o *Options) leaseNow() int64 { return o.Clock.Elapsed().Milliseconds() }

// until is like catalog.Lease.Until, except that the lease of an isolated node never expires. The caller must hold
// h.mu.
func (h *leaseHolder) until() (at int64, ok bool) {
	if h.opts.Isolated {
		return time.Duration(math.MaxInt64).Milliseconds(), true
	}
	return h.state.Until()
}

// valid reports whether this node may serve.
func (h *leaseHolder) valid() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.opts.Isolated || h.state.Valid(h.opts.leaseNow())
}

// remaining returns the time until the lease expires. It is not positive if the node has no valid lease.
func (h *leaseHolder) remaining() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	until, ok := h.until()
	if !ok {
		return math.MinInt64
	}
	return time.Duration(until-h.opts.leaseNow()) * time.Millisecond
}

// expired reports whether this node's lease has run out. It is false before the first lease is granted.
func (h *leaseHolder) expired() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	until, ok := h.until()
	return ok && h.opts.leaseNow() > until
}

// longExpired reports whether the lease expired so long ago that this node may have been removed from the Raft group. A
// removed node would never learn who the leader is.
func (h *leaseHolder) longExpired() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	until, ok := h.until()
	return ok && h.opts.leaseNow() > until+joinRetryInterval.Milliseconds()
}

// sent records that the heartbeat with the given sequence number is about to be sent.
func (h *leaseHolder) sent(seq uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.state.Sent(seq, h.opts.leaseNow())
	h.lastSeq = seq
}

func (h *leaseHolder) handleAck(from transport.From, payload []byte) {
	a, err := parseHeartbeatAck(payload)
	if err != nil {
		h.opts.Logger.Warn("invalid heartbeat response", "from", from.Address, "error", err)
		return
	}
	h.applyAck(a)
}

func (h *leaseHolder) applyAck(a heartbeatAck) {
	if a.response == catalog.UnknownIncarnation {
		select {
		case h.rejoinNeeded <- struct{}{}:
		default:
		}
		return
	}
	if node := h.self.serving.Load(); node != nil { // The reservations must precede the writes that the lease allows.
		node.SetBudget(a.budget)
	}
	h.mu.Lock()
	h.state.Acked(a.seq, a.epoch)
	if a.seq == h.lastSeq {
		// Nodes that are acknowledged together send their next heartbeats together. See batchDelay.
		h.renew.Reset(heartbeatInterval)
	}
	h.mu.Unlock()
	h.publish()
	h.grantOnce.Do(func() { close(h.granted) })
}

// setAppliedEpoch records in the lease that the node's shards reflect the catalog up to epoch.
func (h *leaseHolder) setAppliedEpoch(epoch uint64) {
	h.mu.Lock()
	h.state.Applied(epoch)
	h.mu.Unlock()
	h.publish()
}

// publish passes the lease's expiry to the subscriber, or 0 if there is no lease. It holds h.mu during the
// call, so that the last call always reflects the latest state.
func (h *leaseHolder) publish() {
	h.mu.Lock()
	defer h.mu.Unlock()
	until, ok := h.until()
	if !ok {
		until = 0
	}
	if node := h.self.serving.Load(); node != nil {
		node.RenewLease(time.Duration(until) * time.Millisecond)
	}
}
