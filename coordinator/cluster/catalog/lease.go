package catalog

// Lease timings, in milliseconds of monotonic time.
const (
	// HeartbeatInterval is the time between a node's heartbeats. Several can be lost within LeaseDuration.
	HeartbeatInterval = 300
	// LeaseDuration is how long a node may serve after sending a heartbeat that was acknowledged.
	LeaseDuration = 2000
	// DownAfter is how long the leader waits after a node's last acknowledged heartbeat before it marks the node down.
	// It exceeds LeaseDuration by 25%, so the leader's clock may run up to 25% faster than the node's. Real clocks
	// differ by less than 0.1%; the remaining margin is for virtual machines whose clocks are being corrected.
	DownAfter = 2500
	// MinRestartTime is the minimum time between the end of one incarnation of a member and the admission of the next.
	// A saga that finishes sooner cannot have lost its locks to a restart, so it does not need to check them. A
	// promoted replica adds this time to its wait for the same reason.
	MinRestartTime = 100
	// maxPendingHeartbeats is how many sent heartbeats are tracked. It covers more than LeaseDuration, and the
	// acknowledgement of an older heartbeat could not renew the lease.
	maxPendingHeartbeats = 16
)

// Lease is a node's time-limited right to serve its shards. The zero value is not valid for serving.
//
// An acknowledgement carries the leader's catalog epoch, and takes effect only after the node has applied that epoch.
// Otherwise a node that lost its shards while it was down could serve them based on an outdated topology.
type Lease struct {
	sent      [maxPendingHeartbeats]heartbeat
	applied   uint64 // the latest catalog epoch that the node has applied
	granted   bool
	grantedAt int64 // send time of the latest heartbeat whose acknowledgement has taken effect
}

type heartbeat struct {
	seq   uint64 // 0 if the element is unused
	at    int64
	acked bool
	epoch uint64 // catalog epoch of the acknowledgement
}

// Sent records a heartbeat, and must be called before the heartbeat is sent. seq must be unique and nonzero.
func (l *Lease) Sent(seq uint64, now int64) {
	l.sent[seq%maxPendingHeartbeats] = heartbeat{seq: seq, at: now}
}

// Acked records that the leader acknowledged heartbeat seq at the given catalog epoch.
func (l *Lease) Acked(seq, epoch uint64) {
	h := &l.sent[seq%maxPendingHeartbeats]
	if seq == 0 || h.seq != seq {
		return // The heartbeat is too old to renew the lease.
	}
	h.acked, h.epoch = true, epoch
	l.grant(h)
}

// Applied records that the node has applied the catalog up to epoch.
func (l *Lease) Applied(epoch uint64) {
	l.applied = max(l.applied, epoch)
	for i := range l.sent {
		l.grant(&l.sent[i])
	}
}

func (l *Lease) grant(h *heartbeat) {
	if h.acked && h.epoch <= l.applied && (!l.granted || h.at > l.grantedAt) {
		l.granted, l.grantedAt = true, h.at
	}
}

// Valid reports whether the node may serve. The lease covers a reply only if the reply is sent before Until.
func (l *Lease) Valid(now int64) bool { return l.granted && now-l.grantedAt < LeaseDuration }

// Until returns the time at which the lease expires unless it is renewed. ok is false if no lease was granted.
func (l *Lease) Until() (at int64, ok bool) { return l.grantedAt + LeaseDuration, l.granted }

// Drop gives up the lease, and ignores acknowledgements of heartbeats that were already sent.
func (l *Lease) Drop() { *l = Lease{applied: l.applied} }
