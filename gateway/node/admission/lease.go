package admission

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/shard/reply"
)

// ErrFenced is the reply to a command that needs the catalog or the shards, and that a fenced node has not executed.
const ErrFenced reply.Error = "CLUSTERDOWN This node has lost quorum"

// Lease is a node's right to serve its shards. Once it has expired, the node is fenced: it must not serve them, because
// the catalog may have reassigned them.
type Lease struct {
	clock *clock.Clock
	until atomic.Int64 // as measured by Clock.Elapsed
	end   atomic.Int64 // like until, but the time of the revocation if the lease has been revoked
}

// NewLease returns a lease that does not expire until Renew is called, so that a node that is still joining replies
// with LOADING instead of ErrFenced.
func NewLease(c *clock.Clock) *Lease {
	l := &Lease{clock: c}
	l.Renew(math.MaxInt64)
	return l
}

// Renew sets the time at which the lease expires, as measured by Clock.Elapsed. A time in the past revokes the lease.
// Calls of Renew must not overlap.
func (l *Lease) Renew(until time.Duration) {
	l.until.Store(int64(until))
	l.end.Store(max(int64(until), min(l.end.Load(), int64(l.clock.Elapsed()))))
}

// lapseTolerance is how long a node may be fenced before it assumes that it has lost quorum. A shorter lapse can occur
// while the catalog elects a leader.
const lapseTolerance = time.Second

// Lost reports whether the node has been fenced for longer than lapseTolerance. Commands should then fail instead of
// waiting for a change to the catalog, such as a failover, because the node would not learn of it.
func (l *Lease) Lost() bool { return int64(l.clock.Elapsed()-lapseTolerance) >= l.end.Load() }

// quorumCheckInterval is how often WithQuorum checks the lease while its operation waits. It leaves time for a slow
// election, because an operation that is abandoned has an unknown outcome.
const quorumCheckInterval = 5 * time.Second

// WithQuorum runs op, which waits for the catalog, and returns its error. If the lease is Lost, it returns ErrFenced
// without calling op. If the lease is lost later, it cancels op as if its deadline had passed, and op may still take
// effect.
func (l *Lease) WithQuorum(ctx context.Context, op func(context.Context) error) error {
	if l.Lost() {
		return ErrFenced
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		ticker := time.NewTicker(quorumCheckInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				if l.Lost() {
					cancel(context.DeadlineExceeded)
				}
			}
		}
	}()
	err := op(ctx)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return context.Cause(ctx)
	}
	return err
}

// Fenced reports whether the lease has expired.
func (l *Lease) Fenced() bool { return l.FencedAt(time.Now()) }

// FencedAt is like Fenced, for a caller that has just read now from time.Now.
func (l *Lease) FencedAt(now time.Time) bool { return int64(l.clock.ElapsedAt(now)) >= l.until.Load() }
