package server_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

// workload runs clients that write to all nodes as fast as they can, and tracks the expected final state.
type workload struct {
	s       *moveFixture
	stop    chan struct{}
	done    sync.WaitGroup
	counted [loadKeys]atomic.Int64
	pushed  sync.Map
	popped  sync.Map
	ops     atomic.Int64
}

const loadKeys = 40

func newWorkload(s *moveFixture) *workload {
	l := &workload{s: s, stop: make(chan struct{})}
	ctx := s.t.Context()
	for i := range loadKeys {
		s.clients[0].Set(ctx, fmt.Sprint("account", i), 1000, 0)
	}
	for i, c := range s.clients {
		l.startClient(i, c, l.incrCounter)
		l.startClient(i, c, l.transfer)
		l.startClient(i, c, l.incrPair)
		l.startClient(i, c, l.readOwnWrites)
		l.startClient(i, c, l.push)
	}
	return l
}

// startClient calls f in a loop on a new goroutine until the workload stops.
func (l *workload) startClient(
	i int, c *redis.Client, f func(ctx context.Context, c *redis.Client, clientID, n int) error,
) {
	l.done.Go(func() {
		for n := 0; ; n++ {
			select {
			case <-l.stop:
				return
			default:
			}
			if err := f(context.Background(), c, i, n); err != nil {
				l.s.t.Error(err)
				return
			}
			l.ops.Add(1)
		}
	})
}

func (l *workload) incrCounter(ctx context.Context, c *redis.Client, clientID, n int) error {
	i := (n*7 + clientID) % loadKeys
	l.counted[i].Add(1)
	return c.Incr(ctx, fmt.Sprint("counter", i)).Err()
}

var transferScript = redis.NewScript(`
local have = tonumber(redis.call('GET', KEYS[1]))
redis.call('SET', KEYS[1], have - ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
return have`)

// transfer moves money between two accounts on arbitrary shards.
func (l *workload) transfer(ctx context.Context, c *redis.Client, clientID, n int) error {
	from, to := fmt.Sprint("account", (n*3+clientID)%loadKeys), fmt.Sprint("account", (n*5+1)%loadKeys)
	return transferScript.Run(ctx, c, []string{from, to}, n%10).Err()
}

// incrPair increments two keys atomically.
func (l *workload) incrPair(ctx context.Context, c *redis.Client, clientID, n int) error {
	_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, fmt.Sprint("left", (n+clientID)%loadKeys))
		p.Incr(ctx, fmt.Sprint("right", (n+clientID)%loadKeys))
		return nil
	})
	return err
}

// readOwnWrites sends a pipeline of writes and reads, and checks that each read sees the preceding write.
func (l *workload) readOwnWrites(ctx context.Context, c *redis.Client, clientID, n int) error {
	p := c.Pipeline()
	gets := make([]*redis.StringCmd, 8)
	for i := range gets {
		key := fmt.Sprint("own", clientID, ":", i)
		p.SetEx(ctx, key, n, time.Hour)
		gets[i] = p.Get(ctx, key)
	}
	if _, err := p.Exec(ctx); err != nil {
		return err
	}
	for i, get := range gets {
		if get.Val() != fmt.Sprint(n) {
			return fmt.Errorf("own%d:%d is %s, want %d", clientID, i, get.Val(), n)
		}
	}
	return nil
}

func (l *workload) push(ctx context.Context, c *redis.Client, clientID, n int) error {
	v := fmt.Sprint(clientID, "-", n)
	l.pushed.Store(v, true)
	return c.RPush(ctx, fmt.Sprint("queue", n%5), v).Err()
}

// stopAndVerify stops the clients and checks that no write was lost or applied twice.
func (l *workload) stopAndVerify() {
	t, ctx := l.s.t, l.s.t.Context()
	close(l.stop)
	l.done.Wait()
	l.s.settle()
	c := l.s.clients[len(l.s.clients)-1]
	money := int64(0)
	for i := range loadKeys {
		if n, _ := c.Get(ctx, fmt.Sprint("counter", i)).Int64(); n != l.counted[i].Load() {
			t.Errorf("counter%d is %d, want %d", i, n, l.counted[i].Load())
		}
		left, right := c.Get(ctx, fmt.Sprint("left", i)).Val(), c.Get(ctx, fmt.Sprint("right", i)).Val()
		if left != right {
			t.Errorf("left%d is %s, right%[1]d %s", i, left, right)
		}
		n, _ := c.Get(ctx, fmt.Sprint("account", i)).Int64()
		money += n
	}
	if money != 1000*loadKeys {
		t.Errorf("the balances add up to %d, want %d", money, 1000*loadKeys)
	}
	for i := range 5 {
		for _, v := range c.LRange(ctx, fmt.Sprint("queue", i), 0, -1).Val() {
			if _, twice := l.popped.LoadOrStore(v, true); twice {
				t.Errorf("%s was popped but is still in a queue", v)
			}
		}
	}
	l.pushed.Range(func(v, _ any) bool {
		if _, found := l.popped.Load(v); !found {
			t.Errorf("%s was pushed but is lost", v)
		}
		return true
	})
	for clientID := range l.s.clients {
		for i := range 8 {
			if ttl := c.TTL(ctx, fmt.Sprint("own", clientID, ":", i)).Val(); ttl < 50*time.Minute || ttl > time.Hour {
				t.Errorf("own%d:%d has TTL %v", clientID, i, ttl)
			}
		}
	}
}

// runWithMoves moves shards at random until enough moves have committed, and then stops and verifies the workload.
func (l *workload) runWithMoves() {
	s, stop := l.s, make(chan struct{})
	var moving sync.WaitGroup
	moving.Go(func() { s.moveRandomly(10*time.Millisecond, stop) })
	func() {
		defer close(stop)
		s.eventually("enough moves to commit under load", func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.commits >= 100 && l.ops.Load() >= 2000
		})
	}()
	moving.Wait()
	l.stopAndVerify()
	s.t.Logf("%d commands, %d moves committed, %d aborted", l.ops.Load(), s.commits, s.aborts)
}

// While shards move back and forth and clients on all nodes write, no client sees an error and no write is lost or
// applied twice.
func TestMovesUnderLoad(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	for _, lag := range []time.Duration{0, 30 * time.Millisecond} {
		t.Run(fmt.Sprint("lag ", lag), func(t *testing.T) {
			s := newMoveFixture(t, 3, 16)
			s.lag = lag
			l := newWorkload(s)
			l.runWithMoves()
		})
	}
}

// A move transfers all of a shard's data, including TTLs and large values that span several chunks.
func TestMoveTransfersAllData(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	s := newMoveFixture(t, 2, 2)
	ctx, a, b := t.Context(), s.clients[0], s.clients[1]
	key := "big"
	const fields = 200_000
	for i := 0; i < fields; i += 1000 {
		args := make([]any, 0, 2000)
		for n := i; n < i+1000; n++ {
			args = append(args, fmt.Sprint("field", n), n)
		}
		if err := a.HSet(ctx, key, args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	tagged := func(name string) string { return "{big}" + name }
	a.Set(ctx, tagged("string"), strings.Repeat("x", 3<<20), 0)
	a.Set(ctx, tagged("mortal"), "v", time.Hour)
	a.RPush(ctx, tagged("list"), 1, 2, 3)
	a.SAdd(ctx, tagged("set"), 1, 2, 3)
	a.ZAdd(ctx, tagged("zset"), redis.Z{Score: 1.5, Member: "m"})
	for range 2 {
		for to := range topology.MemberNumber(2) {
			if s.assignment(s.shardOf(key)).Primary == to+1 {
				continue
			}
			s.moveShard(s.shardOf(key), to+1)
		}
		for _, c := range []*redis.Client{a, b} {
			if n := c.HLen(ctx, key).Val(); n != fields {
				t.Fatalf("the hash has %d fields", n)
			}
			for i := 0; i < fields; i += 997 {
				if v := c.HGet(ctx, key, fmt.Sprint("field", i)).Val(); v != fmt.Sprint(i) {
					t.Fatalf("field%d is %q", i, v)
				}
			}
			if v := c.Get(ctx, tagged("string")).Val(); v != strings.Repeat("x", 3<<20) {
				t.Errorf("the string has %d bytes", len(v))
			}
			if ttl := c.TTL(ctx, tagged("mortal")).Val(); ttl < 50*time.Minute || ttl > time.Hour {
				t.Errorf("TTL is %v, want about an hour", ttl)
			}
			if v := c.LRange(ctx, tagged("list"), 0, -1).Val(); len(v) != 3 || v[2] != "3" {
				t.Errorf("the list is %q", v)
			}
			if n := c.SCard(ctx, tagged("set")).Val(); n != 3 {
				t.Errorf("the set has %d members", n)
			}
			if v := c.ZScore(ctx, tagged("zset"), "m").Val(); v != 1.5 {
				t.Errorf("the score is %v", v)
			}
		}
	}
	if n := b.DBSize(ctx).Val(); n != 6 {
		t.Errorf("got %d keys, want 6", n)
	}
}
