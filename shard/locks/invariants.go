package locks

import (
	"fmt"
	"slices"
)

// maxCheckedKeys is the size of the largest table that checkInvariants inspects, because it visits every lock.
const maxCheckedKeys = 64

// checkInvariants panics if a key has conflicting holders, if a lock is missing from the claims of its holder, or if
// the table's totals do not match its entries.
func (t *Table) checkInvariants() {
	if t.keys.len > maxCheckedKeys {
		return
	}
	held, multiShared, waiting := 0, 0, len(t.allKeys.queue)
	for e := range t.keys.all() {
		if e.owner != 0 && len(e.sharers) > 0 {
			panic(fmt.Sprintf("locks: key %q has both an exclusive and a shared lock", e.name))
		}
		for _, holder := range e.holders(nil, 0) {
			if c := t.owners.Get(holder); c == nil || !slices.Contains(c.keys, e) {
				panic(fmt.Sprintf("locks: saga %d holds key %q without a claim on it", holder, e.name))
			}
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
