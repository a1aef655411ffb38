package replay

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/ledger"
)

// Accounts says where a Replay charges its memory. Any of the pointers may be nil.
type Accounts struct {
	// Ledger is charged with the shards. Those that the primary serves count as replicas, and those that are moving to
	// it or have left it count as idle. The primary is the node whose log is replayed.
	Ledger *ledger.Ledger
	// Idle makes all shards count as idle.
	Idle bool
	// Freeing counts the replicas that are still freeing deleted values.
	Freeing *atomic.Int64
	// Backlogs is charged with the shards' backlogs, each until its keyspace is closed.
	Backlogs *backlog.Pool
	// Indexer indexes the documents of the shards, each until its keyspace is closed.
	Indexer keyspace.Indexer
}

// usage is what one Data is charged with.
type usage struct {
	ledger.Copy
	freeing bool
}

// charges tracks what a Replay has charged to its Accounts. All of it is withdrawn when the Replay ends, so that no
// error path can leak bytes in the node's accounting. It is safe for concurrent use.
type charges struct {
	mu             sync.Mutex
	data           map[*Data]bool
	bytes, freeing int64 // sums over data
	accounts       Accounts
	closed         bool
	indexer        atomic.Pointer[keyspace.Indexer] // that of accounts, which every change reads
}

// set replaces the charge for d. The zero usage withdraws it.
func (c *charges) set(d *Data, u usage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := d.charged
	c.bytes, d.charged = c.bytes+u.Bytes-before.Bytes, u
	if u.freeing && !before.freeing {
		c.addFreeing(1)
	} else if before.freeing && !u.freeing {
		c.addFreeing(-1)
	}
	if u == (usage{}) {
		delete(c.data, d)
		d.account.Close()
		return
	}
	if c.data == nil {
		c.data = map[*Data]bool{}
	}
	c.data[d] = true
	c.post(d)
}

func (c *charges) addFreeing(n int64) {
	c.freeing += n
	if c.accounts.Freeing != nil {
		c.accounts.Freeing.Add(n)
	}
}

// post passes the charge for d on to the ledger.
func (c *charges) post(d *Data) {
	charged := d.charged.Copy
	if c.accounts.Idle && charged.Kind == ledger.Replica {
		charged.Kind = ledger.Idle
	}
	d.account.Charge(c.accounts.Ledger, charged)
}

func (c *charges) backlogs() *backlog.Pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.accounts.Backlogs
}

// moveTo moves the charges to other accounts. After a call with final set, further calls have no effect.
func (c *charges) moveTo(accounts Accounts, final bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || accounts == c.accounts && !final {
		return
	}
	freeing := c.freeing
	c.addFreeing(-freeing)
	c.accounts, c.closed = accounts, final
	c.indexer.Store(new(accounts.Indexer))
	c.addFreeing(freeing)
	for d := range c.data { // iteration order does not matter
		c.post(d)
	}
}

// ChargeTo transfers the shards' memory charges to the given accounts, and keeps those accounts up to date until Close
// or Finish. It may be called from any goroutine.
func (r *Replay) ChargeTo(accounts Accounts) { r.workers.charges.moveTo(accounts, false) }

// Used returns the total size of the shards in bytes. It may be called from any goroutine.
func (r *Replay) Used() int64 {
	c := &r.workers.charges
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// chargeGranularity is the number of bytes by which a shard must change before the accounts are updated, so that an
// ordinary write touches no shared counter. Collect charges the remainder.
const chargeGranularity = 16 << 10

// charge updates the ledger if the size of the data has changed by at least granularity bytes.
func (d *Data) charge(c *charges, granularity int64) {
	if !d.pooled && d.KS.Backlog.On() {
		if pool := c.backlogs(); pool != nil {
			d.KS.Backlog.ChargeTo(pool)
			d.pooled = true
		}
	}
	kind := ledger.Replica
	if d.inTransit {
		kind = ledger.Idle
	}
	current := usage{Copy: ledger.CopyOf(d.KS, kind)}
	current.freeing = current.Kind == ledger.Replica && d.KS.HasGarbage()
	if current.freeing != d.charged.freeing || current.Differs(d.charged.Copy, granularity) {
		c.set(d, current)
	}
}

// uncharge subtracts d's charges from the ledger. It is called when the Replay gives up d.
func (d *Data) uncharge(c *charges) { c.set(d, usage{}) }

// MarkServedElsewhere charges each shard as idle if elsewhere reports that another node now serves it, and as a replica
// otherwise. The log may never say that a shard has left, because the replica may be disconnected.
func (r *Replay) MarkServedElsewhere(elsewhere func(n int) bool) {
	for n, s := range r.shards { // iteration order does not matter
		r.setInTransit(n, s.data, elsewhere(n))
	}
}

// setInTransit chooses whether shard n's data is charged as idle or as a replica. The change takes effect
// after all operations queued so far have been applied.
func (r *Replay) setInTransit(n int, d *Data, inTransit bool) {
	if d == nil {
		return
	}
	r.workers.send(n, change{fn: func() {
		d.inTransit = inTransit
		d.charge(&r.workers.charges, 1)
	}})
}

// attach makes the data a source of the node's search indexes, unless it already is one.
func (d *Data) attach(c *charges) {
	if indexer := c.indexer.Load(); !d.attached && indexer != nil && *indexer != nil {
		(*indexer).Attach(d.KS)
		d.attached = true
	}
}
