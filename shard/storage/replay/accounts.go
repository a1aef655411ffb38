package replay

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/backlog"
)

// Accounts holds the node-wide counters to which a Replay charges its memory; see engine.Memory. Any of them may be
// nil.
type Accounts struct {
	// Data is charged with the size of the shards that the primary serves. The primary is the node whose log is
	// replayed.
	Data *atomic.Int64
	// Transit is charged with the size of the shards that are moving to the primary or have already left it. It is
	// also charged with the parent of a split until the child's keys are freed, so that they cause no eviction.
	Transit *atomic.Int64
	// Freeing counts the shards charged to Data that are still freeing deleted values.
	Freeing *atomic.Int64
	// Backlogs is charged with the shards' backlogs, each until its keyspace is closed.
	Backlogs *backlog.Pool
}

// usage is an amount for each of the Accounts.
type usage struct{ data, transit, freeing int64 }

func (u usage) minus(v usage) usage {
	return usage{u.data - v.data, u.transit - v.transit, u.freeing - v.freeing}
}

func (a Accounts) add(u usage) {
	add := func(counter *atomic.Int64, n int64) {
		if counter != nil && n != 0 {
			counter.Add(n)
		}
	}
	add(a.Data, u.data)
	add(a.Transit, u.transit)
	add(a.Freeing, u.freeing)
}

// ledger is the total that a Replay has charged to its Accounts. The whole total is subtracted when the Replay ends, so
// that no error path can leak bytes in the node's accounting. A ledger is safe for concurrent use.
type ledger struct {
	mu       sync.Mutex
	total    usage
	accounts Accounts
	closed   bool
}

func (l *ledger) add(u usage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total = l.total.minus(usage{}.minus(u))
	l.accounts.add(u)
}

func (l *ledger) backlogs() *backlog.Pool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.accounts.Backlogs
}

// moveTo moves the total to other accounts. After a call with final set, further calls have no effect.
func (l *ledger) moveTo(accounts Accounts, final bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	if accounts != l.accounts {
		l.accounts.add(usage{}.minus(l.total))
		accounts.add(l.total)
	}
	l.accounts, l.closed = accounts, final
}

// ChargeTo transfers the shards' memory charges to the given accounts, and keeps those accounts up to date until Close
// or Finish. It may be called from any goroutine.
func (r *Replay) ChargeTo(accounts Accounts) { r.workers.ledger.moveTo(accounts, false) }

// Used returns the total size of the shards in bytes. It may be called from any goroutine.
func (r *Replay) Used() int64 {
	l := &r.workers.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total.data + l.total.transit
}

// chargeGranularity is the number of bytes by which a shard must change before the accounts are updated, so that an
// ordinary write touches no shared counter. Collect charges the remainder.
const chargeGranularity = 16 << 10

// charge updates the ledger if the size of the data has changed by at least granularity bytes.
func (d *Data) charge(l *ledger, granularity int64) {
	if !d.pooled && d.KS.Backlog.On() {
		if pool := l.backlogs(); pool != nil {
			d.KS.Backlog.ChargeTo(pool)
			d.pooled = true
		}
	}
	current := usage{data: d.KS.Arena.Footprint()}
	if d.inTransit || d.KS.HasDropped() {
		current = usage{transit: current.data}
	} else if d.KS.HasGarbage() {
		current.freeing = 1
	}
	change := current.minus(d.charged)
	if change.freeing != 0 || max(change.data, -change.data, change.transit, -change.transit) >= granularity {
		l.add(change)
		d.charged = current
	}
}

// uncharge subtracts d's charges from the ledger. It is called when the Replay gives up d.
func (d *Data) uncharge(l *ledger) {
	l.add(usage{}.minus(d.charged))
	d.charged = usage{}
}

// MarkServedElsewhere charges each shard to Accounts.Transit if elsewhere reports that another node now serves it, and
// to Accounts.Data otherwise. The log may never say that a shard has left, because the replica may be disconnected.
func (r *Replay) MarkServedElsewhere(elsewhere func(n int) bool) {
	for n, s := range r.shards { // iteration order does not matter
		r.setInTransit(n, s.data, elsewhere(n))
	}
}

// setInTransit moves the charges for shard n's data between Accounts.Data and Accounts.Transit. The move takes effect
// after all operations queued so far have been applied.
func (r *Replay) setInTransit(n int, d *Data, inTransit bool) {
	if d == nil {
		return
	}
	r.workers.send(n, change{fn: func() {
		d.inTransit = inTransit
		d.charge(&r.workers.ledger, 1)
	}})
}
