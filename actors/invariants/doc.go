// Package invariants tells code whether it was built with the "invariants" build tag, which turns on internal
// consistency checks:
//
//	go test -tags invariants ./shard/...
//
// A check is guarded by Enabled and panics if it fails. Because Enabled is a constant, the compiler removes the check
// from a normal build, so checks may be placed on the hot path:
//
//	if invariants.Enabled && committed > last {
//		panic("changelog: the commit position is past the end of the log")
//	}
//
// A check must not change the state that it inspects.
//
// A check of a numbered invariant in docs/internals cites it in a comment in or above the function that uses Enabled,
// as in "write-path.md, invariant 3" or "splits.md, invariants 2 and 4". A test in bench/lint requires such a citation
// for each of those invariants, or a reason why it has no check.
package invariants
