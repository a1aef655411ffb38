package server_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
)

// pop blocks on all queues and records the popped element.
func (l *workload) pop(ctx context.Context, c *redis.Client, clientID, _ int) error {
	v, err := c.BLPop(ctx, time.Second, "queue0", "queue1", "queue2", "queue3", "queue4").Result()
	if errors.Is(err, redis.Nil) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, duplicate := l.popped.LoadOrStore(v[1], true); duplicate {
		return fmt.Errorf("%s was popped twice", v[1])
	}
	return nil
}

// No element is lost when a list's last elements are popped while its shard moves. If a saga removes an element and
// then restores it, the move must transfer that element too.
func TestPopsWhileMoving(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	s := newMoveFixture(t, 3, 16)
	l := newWorkload(s)
	for i, c := range s.clients {
		l.startClient(i, c, l.pop)
	}
	l.runWithMoves()
}

// When shard moves race with blocking pops and pushes, each client is served exactly once and no element is lost.
func TestBlockedRaces(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	s := newMoveFixture(t, 3, 6)
	stop := make(chan struct{})
	var moving sync.WaitGroup
	moving.Go(func() { s.moveRandomly(40*time.Millisecond, stop) })
	for i := range 60 {
		key := fmt.Sprint("race", i%7)
		got := pop(t.Context(), s.clients[i%3], 0, key, "never")
		if i%2 == 0 {
			s.awaitBlocked(s.clients[i%3], 1)
		}
		if err := s.clients[(i+1)%3].RPush(t.Context(), key, i).Err(); err != nil {
			t.Fatal(err)
		}
		s.expectServed(got, key, fmt.Sprint(i))
	}
	close(stop)
	moving.Wait()
	s.settle()
	if n := s.clients[0].DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys remain, want 0", n)
	}
	for _, c := range s.clients {
		s.awaitBlocked(c, 0)
	}
}
