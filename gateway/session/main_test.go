package session_test

import (
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

func TestMain(m *testing.M) {
	if !slowtest.RaceDetector() { // The race detector makes the tests CPU-bound.
		slowtest.RaiseParallelism(6) // The parallel tests mostly wait for timeouts.
	}
	m.Run()
}
