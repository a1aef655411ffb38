// Package slowtest marks the slow tests that `go test -short` leaves out.
package slowtest

import "testing"

// Skip skips the test under -short. Call it at the start of any test that takes a second or more, or that starts a
// cluster and waits for timeouts.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test is slow and does not run under -short")
	}
}
