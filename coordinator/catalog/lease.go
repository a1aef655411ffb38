package catalog

// The times of leases, in milliseconds of monotonic clocks.
const (
	// HeartbeatEvery is how often a node sends a heartbeat. Several may be lost within LeaseTime.
	HeartbeatInterval = 300
	// LeaseTime is how long a node may serve after it has sent a heartbeat that was acknowledged.
	LeaseDuration = 2000
	// DownAfter is how long after the last acknowledgement the leader calls a node down. It is longer than
	// LeaseTime as clocks run at different rates. The leader's may be faster than the node's by
	// DownAfter/LeaseTime, a quarter. Real clocks differ by less than a thousandth; the rest is for virtual
	// machines whose clocks are being corrected.
	DownAfter = 2500
	// RestartTime is the least time between the end of a process and the membership of the next one of its
	// member. Sagas that take less need not check that their locks are still there.
	MinRestartTime = 100
	// sentHeartbeats is how many heartbeats may be under way. It is more than are sent in LeaseTime, after which an
	// acknowledgement is useless.
	maxPendingHeartbeats = 16
)

// Lease is a node's timed right to serve its shards. Its zero value is no right.
//
// An acknowledgement counts once the node has applied the catalog's epoch at which it was given. Otherwise a
// node that was down, and has lost its shards meanwhile, might serve them by its old directory.
type Lease struct {
	sent      [maxPendingHeartbeats]heartbeat
	applied   uint64 // the catalog's epoch that the node follows
	granted   bool
	grantedAt int64 // when the newest heartbeat was sent whose acknowledgement counts
}

type heartbeat struct {
	seq   uint64 // 0: none
	at    int64
	acked bool
	epoch uint64 // at which it was acknowledged
}

// Sent must be called before a heartbeat is sent. Its number is not 0, and is used once.
func (l *Lease) Sent(seq uint64, now int64) {
	l.sent[seq%maxPendingHeartbeats] = heartbeat{seq: seq, at: now}
}

// Acked is to be called when the leader has acknowledged a heartbeat, at an epoch of the catalog.
func (l *Lease) Acked(seq, epoch uint64) {
	h := &l.sent[seq%maxPendingHeartbeats]
	if seq == 0 || h.seq != seq {
		return // too old to matter
	}
	h.acked, h.epoch = true, epoch
	l.grant(h)
}

// Applied is to be called when the node has applied the catalog up to an epoch.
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

// Valid tells whether the node may serve. An answer is covered only if it is sent before Until.
func (l *Lease) Valid(now int64) bool { return l.granted && now-l.grantedAt < LeaseDuration }

// Until returns when the lease ends if it is not renewed; false: there is none.
func (l *Lease) Until() (at int64, ok bool) { return l.grantedAt + LeaseDuration, l.granted }

// Drop gives up the lease, and ignores heartbeats under way.
func (l *Lease) Drop() { *l = Lease{applied: l.applied} }
