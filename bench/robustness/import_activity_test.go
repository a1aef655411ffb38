package robustness

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
)

// repeatLines sends commands, which are separated by bars, after each interval until stop is called.
func repeatLines(t *testing.T, addr string, interval time.Duration, lines string) (stop func()) {
	conn := dial(t, addr)
	ctx, cancel := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(interval):
			}
			if _, err := pipeline(conn, splitCommands(lines)...); err != nil {
				t.Error(err)
			}
		}
	})
	stop = func() {
		cancel()
		sender.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestSwitchNoticesSlowWriterWithoutNotifications(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, source := startNode(t).Addr, target.StartRedis8(t).Addr
	runLines(t, source, "XGROUP CREATE jobs workers 0 MKSTREAM|XGROUP CREATECONSUMER jobs workers w1")
	troupeImport(t, node, 0, "are equal", restrictSource(t, "EA", source))
	repeatLines(t, source, time.Second, "XREADGROUP GROUP workers w1 COUNT 1 NOACK STREAMS jobs >")
	troupeImport(t, node, 1, "(XREADGROUP)", "switch")
}
