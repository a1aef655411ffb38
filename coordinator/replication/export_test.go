package replication

import "testing"

// NewTestNetwork returns the Network that nodes use, with either of its drivers. The external test package sets it,
// because the implementation imports this package.
var NewTestNetwork func(t testing.TB, portable bool) Network
