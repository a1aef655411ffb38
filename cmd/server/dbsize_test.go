package server_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestPipelinedDBSize verifies that DBSIZE counts all earlier writes in its pipeline and no later writes, whichever
// nodes hold the keys.
func TestPipelinedDBSize(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	for _, portable := range []bool{false, true} {
		_, clients := startStaticCluster(t, 3, 16, portable)
		pipe, ctx := clients[1].Pipeline(), t.Context()
		for i := range 40 {
			pipe.Set(ctx, fmt.Sprint("key", i), i, 0)
			for range 1 + i%3 {
				pipe.DBSize(ctx)
			}
		}
		replies, err := pipe.Exec(ctx)
		if err != nil {
			t.Fatal(err)
		}
		keys := int64(0)
		for _, r := range replies {
			if size, ok := r.(*redis.IntCmd); !ok {
				keys++
			} else if size.Val() != keys {
				t.Fatalf("DBSIZE is %d after %d keys", size.Val(), keys)
			}
		}
	}
}

// TestDBSizeIsAtomic verifies that DBSIZE is always even while keys on different nodes are created and deleted in
// pairs.
func TestDBSizeIsAtomic(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	ctx := t.Context()
	var writers sync.WaitGroup
	var stop atomic.Bool
	for w := range 3 {
		writers.Go(func() {
			for i := 0; !stop.Load(); i++ {
				a, b := fmt.Sprint("a", w, "-", i%7), fmt.Sprint("b", w, "-", i%7)
				if err := clients[w].MSet(ctx, a, 1, b, 2).Err(); err != nil {
					t.Error(err)
					return
				}
				clients[(w+1)%3].Rename(ctx, a, a+"x")
				clients[(w+2)%3].Del(ctx, a+"x", b)
			}
		})
	}
	for i := range 300 {
		if n, err := clients[i%3].DBSize(ctx).Result(); err != nil || n%2 != 0 {
			t.Errorf("DBSIZE is %d, %v", n, err)
			break
		}
	}
	stop.Store(true)
	writers.Wait()
}

// TestConcurrentScans verifies that concurrent scans on three nodes each find all keys.
func TestConcurrentScans(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	ctx := t.Context()
	for i := range 300 {
		if err := clients[0].Set(ctx, fmt.Sprint("key", i), i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	var scans sync.WaitGroup
	for w := range 12 {
		scans.Go(func() {
			for range 5 {
				found := map[string]bool{}
				for cursor, first := uint64(0), true; cursor != 0 || first; first = false {
					var keys []string
					var err error
					if keys, cursor, err = clients[w%3].Scan(ctx, cursor, "", int64(10+w)).Result(); err != nil {
						t.Error(err)
						return
					}
					for _, k := range keys {
						found[k] = true
					}
				}
				if len(found) != 300 {
					t.Errorf("a scan found %d of 300 keys", len(found))
				}
			}
		})
	}
	scans.Wait()
}
