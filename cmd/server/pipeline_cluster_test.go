package server_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestPipelinedListMoves has clients pipeline many LMOVEs between two busy lists on different nodes. Each element must
// be moved once, in queue order.
func TestPipelinedListMoves(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	const elements, pipeline, perNode = 3000, 16, 2
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, clients := startStaticCluster(t, 3, 16, false)
	for i := range elements {
		if i%1000 == 0 {
			var part []any
			for j := i; j < i+1000; j++ {
				part = append(part, j)
			}
			if err := clients[0].RPush(ctx, "queue", part...).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := map[int]bool{}
	for i := range perNode * len(clients) {
		wg.Go(func() {
			for last := -1; ; {
				replies, err := clients[i%len(clients)].Pipelined(ctx, func(p redis.Pipeliner) error {
					for range pipeline {
						p.LMove(ctx, "queue", "taken", "LEFT", "RIGHT")
					}
					return nil
				})
				if err != nil && err != redis.Nil {
					t.Error(err)
					return
				}
				for _, r := range replies {
					n, err := r.(*redis.StringCmd).Int()
					if err == redis.Nil {
						return
					}
					mu.Lock()
					if n <= last || seen[n] {
						t.Errorf("got %d after %d (duplicate: %v)", n, last, seen[n])
					}
					last, seen[n] = n, true
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	if taken, err := clients[1].LRange(ctx, "taken", 0, -1).Result(); err != nil || len(taken) != elements ||
		len(seen) != elements {
		t.Fatalf("%d elements were returned and %d are in the destination: %v", len(seen), len(taken), err)
	} else {
		for i := range taken {
			if taken[i] != fmt.Sprint(i) {
				t.Fatalf("element %s is at index %d", taken[i], i)
			}
		}
	}
}
