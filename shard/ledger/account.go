package ledger

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Kind says what a node does with a copy of a shard.
type Kind uint8

// The kinds of copy.
const (
	// Idle is a copy that is arriving, stale or being replaced. It counts like a reservation while the catalog lists
	// the node for its shard.
	Idle Kind = iota
	Primary
	Replica
	// Splitting is the parent of a split that is still freeing its child's keys. It does not count, because the size of
	// its own keys is unknown until then.
	Splitting
)

// Copy describes a copy of a shard.
type Copy struct {
	Kind         Kind
	First, Slots int
	Bytes        int64
}

// CopyOf describes the copy in ks.
func CopyOf(ks *keyspace.Keyspace, kind Kind) Copy {
	if ks.HasDropped() {
		kind = Splitting
	}
	first, slots, _ := ks.Params()
	return Copy{kind, first, slots, ks.Arena.Footprint()}
}

// Differs reports whether two descriptions differ by at least minChange bytes, or in anything but their size.
func (c Copy) Differs(other Copy, minChange int64) bool {
	return max(c.Bytes-other.Bytes, other.Bytes-c.Bytes) >= minChange ||
		c.Kind != other.Kind || c.Slots != other.Slots || c.First != other.First
}

// Account charges one copy to a Ledger. The zero value charges nothing. An Account is not safe for concurrent use, and
// must not be moved between Charge and Close.
type Account struct {
	entry *entry
	copy  Copy // written under entry.mu
}

// Charged returns the argument of the last Charge.
func (a *Account) Charged() Copy { return a.copy }

// Charge replaces what the account has charged with c. If l is nil, it charges nothing.
func (a *Account) Charge(l *Ledger, c Copy) {
	if e := a.entry; e != nil && e.ledger == l && e.first == c.First {
		if l.limitsGrowth.Load() && c.Kind == Primary && a.copy.Kind == Primary && c.Slots == a.copy.Slots {
			l.growthLeft.Add(a.copy.Bytes - c.Bytes)
		}
		e.update(func() { a.copy = c })
		return
	}
	a.Close()
	if l != nil {
		e := l.entry(c.First)
		e.update(func() { a.entry, a.copy, e.accounts = e, c, append(e.accounts, a) })
	}
}

// Close withdraws the charge. The account may be used again.
func (a *Account) Close() {
	if e := a.entry; e != nil {
		e.update(func() { e.accounts = slices.DeleteFunc(e.accounts, func(other *Account) bool { return other == a }) })
		*a = Account{}
	}
}

// role is what the catalog says about a shard and the node.
type role uint8

const (
	unlisted role = iota
	listed        // the node should receive the shard, or keeps a stale copy of it
	inSync
)

func roleIn(a *topology.Assignment, n topology.MemberNumber) role {
	switch {
	case a.InSync.Contains(n):
		return inSync
	case a.Wanted.Contains(n), a.Stale.Contains(n), a.MoveTarget == n, a.MoveReplicas.Contains(n):
		return listed
	}
	return unlisted
}

// entry holds all that a node has of one shard.
type entry struct {
	ledger *Ledger
	first  int

	mu sync.Mutex
	// slots is the shard's number of slots, or 0 for the child of a split that has not committed. A copy with more
	// slots does not count, because some of its keys count in another shard.
	slots       int
	role        role
	accounts    []*Account
	reservation int64
	counted     totals
}

// totals is a shard's part of the Ledger's counters.
type totals struct{ used, reserved, replicas, transit int64 }

func (t totals) total() int64 { return t.used + t.reserved }

// update runs change under the entry's lock, and then corrects the Ledger's counters.
func (e *entry) update(change func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change()
	l, before, after := e.ledger, e.counted, e.count()
	e.counted = after
	add(&l.total, after.total()-before.total())
	add(&l.reserved, after.reserved-before.reserved)
	add(&l.Replicas, after.replicas-before.replicas)
	add(&l.Transit, after.transit-before.transit)
}

// count returns what the shard should count now. It ends the reservation of a shard that has arrived.
func (e *entry) count() (t totals) {
	var largest [Splitting + 1]int64
	for _, a := range e.accounts {
		t.transit += a.copy.Bytes
		if a.copy.Slots <= e.slots {
			largest[a.copy.Kind] = max(largest[a.copy.Kind], a.copy.Bytes)
		}
	}
	t.used = max(largest[Primary], largest[Replica])
	t.replicas, t.transit = t.used-largest[Primary], t.transit-t.used
	if e.role == inSync && t.used > 0 {
		e.reservation = 0
		return t
	}
	wanted := e.reservation
	if e.role != unlisted {
		wanted = max(wanted, largest[Idle])
	}
	// An increase that does not fit waits. Granting a part would make a cache evict keys for a shard that may never
	// come.
	if limit := e.ledger.Limit(); limit > 0 && wanted-e.counted.total() > max(0, limit-e.ledger.Total()) {
		wanted = e.counted.total()
	}
	t.reserved = max(0, wanted-t.used)
	return t
}

// add leaves the counter's cache line alone if there is nothing to add.
func add(counter *atomic.Int64, n int64) {
	if n != 0 {
		counter.Add(n)
	}
}
