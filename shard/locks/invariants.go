package locks

import (
	"fmt"
	"slices"
)

// maxCheckedKeys is the size of the largest table that checkInvariants inspects. Larger tables are skipped because the
// check visits every lock.
const maxCheckedKeys = 64

// checkInvariants panics if a key has conflicting holders, if a lock is missing from its holder's claims, or if the
// table's totals do not match its entries. It does not allocate, so that allocation tests pass with invariants enabled.
func (t *Table) checkInvariants() {
	if t.keys.len > maxCheckedKeys {
		return
	}
	held, multiShared, waiting := 0, 0, len(t.allKeys.queue)
	for e := range t.keys.all() {
		if e.owner != 0 && len(e.sharers) > 0 {
			panic(fmt.Sprintf("locks: key %q has both an exclusive and a shared lock", e.name))
		}
		if e.owner != 0 {
			t.checkClaim(e.owner, e)
			held++
		}
		for _, sharer := range e.sharers {
			t.checkClaim(sharer, e)
			held++
		}
		if len(e.sharers) > 1 {
			multiShared++
		}
		waiting += len(e.queue)
	}
	if held != t.held || multiShared != t.multiShared || waiting != t.waiting {
		panic(fmt.Sprintf("locks: found %d locks, %d shared keys and %d waiters, but the totals are %d, %d and %d",
			held, multiShared, waiting, t.held, t.multiShared, t.waiting))
	}
}

func (t *Table) checkClaim(holder uint64, e *entry) {
	if c := t.owners.Get(holder); c == nil || !slices.Contains(c.keys, e) {
		panic(fmt.Sprintf("locks: saga %d holds key %q without a claim on it", holder, e.name))
	}
}
