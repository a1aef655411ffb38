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
package invariants
