package changelog

import (
	"context"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/shard/reply"
)

// A replica can be promoted while its primary is still running. The primary then commits no more writes, but its reads
// would be stale. It may therefore answer a read at once only while it has a read lease from every remote reader.
// Otherwise the reply waits for a record that is sent after the read arrived, which a promoted replica never
// acknowledges.

// GrantLease records that the reader will not serve the log's shards before c.Elapsed reaches until. All calls for one
// log must pass the same clock.
func (r *Reader) GrantLease(c *clock.Clock, until time.Duration) {
	r.log.updateReaders(func() {
		r.log.leaseClock.Store(c)
		r.leaseUntil = max(r.leaseUntil, until)
	})
}

// updateLease publishes the earliest end of a remote reader's lease. The caller must hold l.mu.
func (l *Log) updateLease() {
	until, found := time.Duration(0), false
	for _, r := range l.readers {
		if r.remote && (!found || r.leaseUntil < until) {
			until, found = r.leaseUntil, true
		}
	}
	if l.leaseUntil.Load() != int64(until) {
		l.leaseUntil.Store(int64(until))
	}
}

// LeasedAt reports whether the reads that arrived before now need no confirmation. now must come from time.Now. l may
// be nil.
func (l *Log) LeasedAt(now time.Time) bool {
	if l == nil || !l.hasRemoteReader.Load() {
		return true
	}
	until := l.leaseUntil.Load()
	return until != 0 && int64(l.leaseClock.Load().ElapsedAt(now)) < until
}

// ConfirmRead must be called between the arrival of a request that reads shards and its reply. It returns the position
// that must be committed before the reply is sent, or 0 if the node has a read lease. A reply that waits for Last needs
// nothing more. l may be nil.
func (l *Log) ConfirmRead() (position uint64) {
	if l == nil || !l.hasRemoteReader.Load() || l.LeasedAt(time.Now()) {
		return 0
	}
	l.mu.Lock()
	position, unsent := l.last.Load(), len(l.chunk) > l.queuedBytes
	l.mu.Unlock()
	if unsent {
		return position
	}
	return l.write(Changes, nil)
}

// HoldUnconfirmed calls ConfirmRead, and makes the replies in out wait for the result.
func (l *Log) HoldUnconfirmed(out *reply.Writer) {
	out.WaitForPosition = max(out.WaitForPosition, l.ConfirmRead())
}

// AwaitConfirmation calls ConfirmRead, and blocks until the result is committed or ctx is done.
func (l *Log) AwaitConfirmation(ctx context.Context) error {
	position := l.ConfirmRead()
	if position == 0 {
		return nil
	}
	return l.AwaitCommit(ctx, position)
}

// AwaitCommit flushes the log, and blocks until position is committed or ctx is done.
func (l *Log) AwaitCommit(ctx context.Context, position uint64) error {
	l.Flush()
	for committed := l.Committed(); committed < position; committed = l.Committed() {
		advanced := make(chan struct{})
		l.NotifyOnCommit(committed, func() { close(advanced) })
		select {
		case <-advanced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
