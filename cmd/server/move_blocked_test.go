package server_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

// keyAt returns a key whose primary is the given node.
func (s *moveFixture) keyAt(node topology.MemberNumber, name string) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint(name, i); s.assignment(s.shardOf(key)).Primary == node {
			return key
		}
	}
}

// awaitBlocked waits until n clients are blocked on c's node.
func (s *moveFixture) awaitBlocked(c *redis.Client, n int64) {
	s.t.Helper()
	s.eventually(fmt.Sprint(n, " blocked clients"), func() bool { return infoInt(s.t, c, "blocked_clients") == n })
}

type popped struct {
	key, value string
	err        error
}

func pop(ctx context.Context, c *redis.Client, timeout time.Duration, keys ...string) chan popped {
	got := make(chan popped, 1)
	go func() {
		v, err := c.BLPop(ctx, timeout, keys...).Result()
		if err != nil {
			got <- popped{err: err}
			return
		}
		got <- popped{v[0], v[1], nil}
	}()
	return got
}

func (s *moveFixture) expectServed(got chan popped, key, value string) {
	s.t.Helper()
	select {
	case p := <-got:
		if p != (popped{key, value, nil}) {
			s.t.Errorf("got %+v, want %s from %s", p, value, key)
		}
	case <-time.After(moveTimeout):
		s.t.Fatalf("timed out waiting to be served from %s", key)
	}
}

// If a client is blocked on a key whose shard moves, the new primary serves it exactly once. The test moves the shard
// to the client's node, away from that node, and between two other nodes. The client's other key stays in place.
func TestBlockedWhileMoving(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newMoveFixture(t, 3, 6)
	for from := topology.MemberNumber(1); from <= 3; from++ {
		for step := topology.MemberNumber(1); step <= 2; step++ {
			to := (from+step-1)%3 + 1
			key, other := s.keyAt(from, "key"), s.keyAt(to, "other")
			c := s.clients[0]
			got := pop(t.Context(), c, 0, other, key)
			s.awaitBlocked(c, 1)
			s.moveShard(s.shardOf(key), to)
			s.awaitBlocked(c, 1)
			if err := s.clients[1].RPush(t.Context(), key, "a", "b").Err(); err != nil {
				t.Fatal(err)
			}
			s.expectServed(got, key, "a")
			got = pop(t.Context(), c, 0, other, key)
			s.expectServed(got, key, "b")
			got = pop(t.Context(), c, 0, key, other)
			s.awaitBlocked(c, 1)
			s.moveShard(s.shardOf(key), from)
			s.clients[2].RPush(t.Context(), other, "c")
			s.expectServed(got, other, "c")
			if n := s.clients[0].DBSize(t.Context()).Val(); n != 0 {
				t.Fatalf("%d keys remain, want 0", n)
			}
		}
	}
	s.awaitBlocked(s.clients[0], 0)
}

// Clients that are blocked on one key are served in arrival order, whichever nodes they use, even if its shard moves.
func TestBlockedInOrderWhileMoving(t *testing.T) {
	t.Parallel()
	s := newMoveFixture(t, 2, 2)
	key := s.keyAt(1, "key")
	const n = 8
	var results []chan popped
	for i := range n {
		clientKey := fmt.Sprintf("{%s}%d", key, i)
		results = append(results, pop(t.Context(), s.clients[2*i/n], 0, key, clientKey))
		s.eventually("the client to block", func() bool { return s.blockedKeys(s.shardOf(key)) == i+2 })
	}
	for to := topology.MemberNumber(2); to > 0; to-- {
		s.moveShard(s.shardOf(key), to)
		s.eventually("all clients to block on the new primary", func() bool {
			return s.blockedKeys(s.shardOf(key)) == n+1
		})
	}
	for i, got := range results {
		s.clients[1].RPush(t.Context(), key, i)
		s.expectServed(got, key, fmt.Sprint(i))
	}
}

// A client keeps its place in the queue of one key when the shard of its other key moves.
func TestBlockedKeepsPlaceWhenOtherKeyMoves(t *testing.T) {
	t.Parallel()
	s := newMoveFixture(t, 2, 2)
	stays, moves := s.keyAt(1, "stays"), s.keyAt(2, "moves")
	first := pop(t.Context(), s.clients[0], 0, stays, moves)
	s.awaitBlocked(s.clients[0], 1)
	second := pop(t.Context(), s.clients[0], 0, stays)
	s.awaitBlocked(s.clients[0], 2)
	s.moveShard(s.shardOf(moves), 1)
	s.eventually("the first client to block again", func() bool { return s.blockedKeys(s.shardOf(moves)) == 1 })
	s.clients[1].RPush(t.Context(), stays, "a", "b")
	s.expectServed(first, stays, "a")
	s.expectServed(second, stays, "b")
}

// BLMOVE stays blocked and completes when both of its keys' shards move.
func TestBlockedMoveWhileMoving(t *testing.T) {
	t.Parallel()
	s := newMoveFixture(t, 3, 6)
	from, to := s.keyAt(2, "src"), s.keyAt(3, "dst")
	moved := make(chan string, 1)
	go func() { moved <- s.clients[0].BLMove(t.Context(), from, to, "LEFT", "RIGHT", 0).Val() }()
	s.awaitBlocked(s.clients[0], 1)
	s.moveShard(s.shardOf(from), 1)
	s.moveShard(s.shardOf(to), 2)
	s.clients[1].RPush(t.Context(), from, "x")
	select {
	case v := <-moved:
		if v != "x" || s.clients[2].LRange(t.Context(), to, 0, -1).Val()[0] != "x" {
			t.Errorf("moved %q", v)
		}
	case <-time.After(moveTimeout):
		t.Fatal("timed out waiting for BLMOVE")
	}
}

// A blocking command keeps its original timeout when its shard moves.
func TestTimeoutWhileMoving(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newMoveFixture(t, 2, 2)
	key := s.keyAt(1, "key")
	began := time.Now()
	got := pop(t.Context(), s.clients[0], 2*time.Second, key)
	s.awaitBlocked(s.clients[0], 1)
	s.moveShard(s.shardOf(key), 2)
	s.moveShard(s.shardOf(key), 1)
	select {
	case p := <-got:
		if !errors.Is(p.err, redis.Nil) || time.Since(began) < 2*time.Second {
			t.Errorf("BLPOP returned %+v after %v", p, time.Since(began))
		}
	case <-time.After(moveTimeout):
		t.Fatal("BLPOP did not time out")
	}
	s.awaitBlocked(s.clients[0], 0)
	if n := s.clients[0].RPush(t.Context(), key, "x").Val(); n != 1 {
		t.Errorf("RPUSH returned %d, want 1", n)
	}
	if v := s.clients[1].LRange(t.Context(), key, 0, -1).Val(); len(v) != 1 {
		t.Errorf("a stale waiter consumed the element; the list is %q", v)
	}
}

// When a node goes down, clients blocked on its keys get an error. Other clients stay blocked.
func TestBlockedOnNodeThatGoesDown(t *testing.T) {
	t.Parallel()
	s := newMoveFixture(t, 3, 6)
	lost, kept := s.keyAt(3, "lost"), s.keyAt(2, "kept")
	result := pop(t.Context(), s.clients[0], 0, kept, lost)
	stays := pop(t.Context(), s.clients[0], 0, kept)
	s.awaitBlocked(s.clients[0], 2)
	s.change(func(topo *topology.Topology) { topo.Members[2].State = topology.Down })
	select {
	case p := <-result:
		if p.err == nil || !strings.HasPrefix(p.err.Error(), "CLUSTERDOWN") {
			t.Errorf("got %+v, want CLUSTERDOWN", p)
		}
	case <-time.After(moveTimeout):
		t.Fatal("timed out waiting for CLUSTERDOWN")
	}
	s.awaitBlocked(s.clients[0], 1)
	s.clients[1].RPush(t.Context(), kept, "x")
	s.expectServed(stays, kept, "x")
}
