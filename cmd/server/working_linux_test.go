package server_test

import (
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// Automatic placement samples the event loops, whose iterations a node's actors run.
func TestLoopsReportWhenTheyWork(t *testing.T) {
	t.Parallel()
	driver := servertest.Start(t, func(cfg *server.Config) { cfg.Portable = false }).Driver()
	working := func() int {
		n, _ := eventloop.Working(driver)
		return n
	}
	during := make(chan int)
	eventloop.Loops(driver)[0](func() { during <- working() })
	if <-during == 0 {
		t.Error("no loop is working while one runs a function")
	}
	waitUntil(t, "all loops to wait for events", func() bool { return working() == 0 })
}
