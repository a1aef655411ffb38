package server_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// TestPipelinedMoves: clients that send many moves from one busy queue to another on another node at once get each
// element once, in the order of the queue.
func TestPipelinedListMoves(t *testing.T) {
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
						t.Errorf("%d came after %d, before: %v", n, last, seen[n])
					}
					last, seen[n] = n, true
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	if taken, err := clients[1].LRange(ctx, "taken", 0, -1).Result(); err != nil || len(taken) != elements || len(seen) != elements {
		t.Fatalf("%d elements were taken, %d are there: %v", len(seen), len(taken), err)
	} else {
		for i := range taken {
			if taken[i] != fmt.Sprint(i) {
				t.Fatalf("%s is at %d", taken[i], i)
			}
		}
	}
}
