package peer

import (
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

func TestMain(m *testing.M) {
	slowtest.RaiseParallelism(12) // The parallel tests mostly wait for timeouts.
	m.Run()
}
