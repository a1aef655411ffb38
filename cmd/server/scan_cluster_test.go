package server_test

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// TestScanIsDelegated verifies that a SCAN of another node's keys runs there in a single step. Pipelined SCANs may run
// concurrently, but not with a write in the same pipeline.
func TestScanIsDelegated(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		ctx := t.Context()
		for i := range 1000 {
			if err := clients[0].Set(ctx, fmt.Sprint("key", i), i, 0).Err(); err != nil {
				t.Fatal(err)
			}
		}
		served := func() (n uint64) {
			for _, node := range nodes {
				n += node.Server.PeerNet.Served()
			}
			return n
		}
		for i, c := range clients {
			const scans = 20
			before := served()
			for range scans {
				if keys, _, err := c.Scan(ctx, 0, "*", 5).Result(); err != nil || len(keys) < 5 {
					t.Fatal(keys, err)
				}
			}
			if n := served() - before; n > scans {
				t.Errorf("node %d: %d SCANs of a few keys took %d requests", i+1, scans, n)
			}
		}
		for i, c := range clients {
			pipe := c.Pipeline()
			for range 20 {
				pipe.Scan(ctx, 0, "", 1000)
			}
			pipe.Del(ctx, fmt.Sprint("key", i))
			pipe.Scan(ctx, 0, "", 1000)
			pipe.DBSize(ctx)
			replies, err := pipe.Exec(ctx)
			if err != nil {
				t.Fatal(err)
			}
			for replyIndex, r := range replies {
				scan, ok := r.(*redis.ScanCmd)
				if !ok {
					continue
				}
				want := 1000 - i
				if replyIndex > 20 {
					want--
				}
				if keys, _ := scan.Val(); len(keys) != want {
					t.Errorf("SCAN %d on node %d: got %d keys, want %d", replyIndex, i+1, len(keys), want)
				}
			}
			if size := replies[len(replies)-1].(*redis.IntCmd).Val(); size != int64(1000-i-1) {
				t.Errorf("DBSIZE is %d", size)
			}
		}
	})
}
