package server_test

import (
	"context"
	"sync"
	"testing"
)

// TestLoopRestartInCluster fails event loops while they coordinate transactions across two nodes. The peers must
// reconnect, no key may stay locked, and every transaction must be atomic.
func TestLoopRestartInCluster(t *testing.T) {
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	keys := keysOn(nodes, 0)
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for w := range 4 {
		writers.Go(func() {
			for i := w; ctx.Err() == nil; i += 4 {
				clients[w%2].MSet(ctx, keys[0], i, keys[1], i) // errors are expected while a loop restarts
			}
		})
	}
	readBoth := func() {
		t.Helper()
		for _, c := range clients {
			eventually(t, "a transaction across both nodes", func() bool {
				values, err := c.MGet(ctx, keys...).Result()
				if err == nil && values[0] != values[1] {
					t.Errorf("MSET was not atomic: %v", values)
				}
				return err == nil && values[0] != nil
			})
		}
	}
	for _, node := range nodes {
		readBoth()
		for _, s := range node.Server.Clients.List() {
			s.Conn.Post(func() { panic("injected") })
		}
		eventually(t, "the loop to fail", func() bool { return node.Server.Stats.RecoveredPanics.Load() > 0 })
	}
	readBoth()
	eventually(t, "a write to both keys", func() bool { return clients[0].Del(ctx, keys...).Err() == nil })
}
