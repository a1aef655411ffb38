// Package slowtest marks the slow tests that `go test -short` leaves out.
package slowtest

import "testing"

// Skip skips the test under -short. A test should call it first if it takes about a second or more, or if it starts a
// cluster and waits for timeouts.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test is slow and does not run under -short")
	}
}
