package robustness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/gateway/resp/client"
)

func encode(args ...string) []byte {
	raw := make([][]byte, len(args))
	for i, a := range args {
		raw[i] = []byte(a)
	}
	return client.Command(raw...)
}

func send(t testing.TB, c *client.Conn, args ...string) {
	t.Helper()
	if err := c.SendRaw(encode(args...)); err != nil {
		t.Fatal(err)
	}
}

func receive(t testing.TB, c *client.Conn) string {
	t.Helper()
	v, err := c.Read(waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	return v.Format()
}

// awaitBlocked waits until n clients are blocked on the server at addr.
func awaitBlocked(t testing.TB, addr string, n int) {
	t.Helper()
	eventually(t, strconv.Itoa(n)+" blocked clients", func() bool {
		return infoField(t, addr, "blocked_clients") == strconv.Itoa(n)
	})
}

// workQueues is a set of lists and sorted sets, spread over the shards, that consumers block on. An element of an input
// list is either popped directly, or moved to the relay list and popped from there.
type workQueues struct {
	client         *redis.Client
	inputs, sorted []string
	relay          string
	staging        string // source of the elements that producers move to the inputs
	served         chan string
}

// TestBlockingPopsServeOnce checks that each element is delivered to exactly one consumer, regardless of how it is
// added.
func TestBlockingPopsServeOnce(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) {
		const consumers, producers, perProducer = 24, 6, 80
		first, keys := testSeed(t), spreadKeys("q", 8, 16)
		q := workQueues{
			inputs: keys[:4], sorted: keys[4:6], relay: keys[6], staging: keys[7],
			client: redis.NewClient(&redis.Options{
				Addr: addr, PoolSize: consumers + producers + 4, MaxRetries: -1, ReadTimeout: waitTimeout,
				ContextTimeoutEnabled: true,
			}),
			served: make(chan string, producers*perProducer),
		}
		defer q.client.Close()
		var waiting, producing sync.WaitGroup
		ids := make([]int64, consumers)
		for i := range consumers {
			conn := q.client.Conn()
			defer conn.Close()
			ids[i] = conn.ClientID(testContext(t)).Val()
			waiting.Go(func() { q.consume(t, conn, i) })
		}
		for p := range producers {
			producing.Go(func() {
				r := rand.New(rand.NewPCG(first, uint64(p)))
				for n := range perProducer {
					if err := q.produce(testContext(t), r, fmt.Sprintf("%d.%d", p, n)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		q.collect(t, producers*perProducer)
		producing.Wait()
		q.unblockConsumers(t, ids, &waiting)
		all := slices.Concat(q.inputs, q.sorted, []string{q.relay, q.staging})
		if n, err := q.client.Exists(testContext(t), all...).Result(); n != 0 || err != nil || len(q.served) > 0 {
			t.Errorf("%d keys and %d elements remain: %v", n, len(q.served), err)
		}
	})
}

func (q *workQueues) collect(t *testing.T, n int) {
	t.Helper()
	times := map[string]int{}
	for i := range n {
		select {
		case e := <-q.served:
			if times[e]++; times[e] > 1 {
				t.Errorf("%s was served %d times", e, times[e])
			}
		case <-time.After(waitTimeout):
			t.Fatalf("only %d of %d elements were served", i, n)
		}
	}
}

const unblockedError = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

// consume pops elements until the client is unblocked.
func (q *workQueues) consume(t *testing.T, c *redis.Conn, i int) {
	for {
		got, err := q.pop(testContext(t), c, i)
		switch {
		case err != nil && strings.HasPrefix(err.Error(), unblockedError):
			return
		case err != nil:
			t.Errorf("consumer %d: %v", i, err)
			return
		case got != "":
			q.served <- got
		}
	}
}

// pop blocks until it gets an element. It returns "" if it moved the element to the relay.
func (q *workQueues) pop(ctx context.Context, c *redis.Conn, i int) (string, error) {
	a, b := q.inputs[i/6%4], q.inputs[(i/6+1)%4]
	var got []string
	var err error
	switch i % 6 {
	case 0:
		got, err = c.BLPop(ctx, 0, a, b, q.relay).Result()
	case 1:
		got, err = c.BRPop(ctx, 0, q.relay, b, a).Result()
	case 2:
		return "", c.BLMove(ctx, a, q.relay, "LEFT", "RIGHT", 0).Err()
	case 3:
		return "", c.Do(ctx, "BRPOPLPUSH", b, q.relay, 0).Err()
	case 4, 5:
		z, err := c.BZPopMin(ctx, 0, q.sorted[i%2], q.sorted[(i+1)%2]).Result()
		if err != nil {
			return "", err
		}
		return z.Member.(string), nil
	}
	if err != nil {
		return "", err
	}
	return got[1], nil
}

// produce adds one element, using a random command.
func (q *workQueues) produce(ctx context.Context, r *rand.Rand, e string) error {
	key, sorted := q.inputs[r.IntN(4)], q.sorted[r.IntN(2)]
	score := redis.Z{Score: r.Float64(), Member: e}
	switch r.IntN(9) {
	case 0:
		return q.client.LPush(ctx, key, e).Err()
	case 1:
		return q.client.ZAdd(ctx, sorted, score).Err()
	case 2: // the element is added, removed and added again in one transaction
		_, err := q.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.RPush(ctx, key, e)
			p.LRem(ctx, key, 0, e)
			p.RPush(ctx, q.inputs[r.IntN(4)], e)
			return nil
		})
		return err
	case 3:
		_, err := q.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.ZAdd(ctx, sorted, score)
			p.Incr(ctx, "counter")
			p.Del(ctx, "counter")
			return nil
		})
		return err
	case 4:
		return q.client.Eval(ctx, `return redis.call('RPUSH', KEYS[1], ARGV[1])`, []string{key}, e).Err()
	case 5:
		return q.client.Eval(ctx, `return redis.call('RPUSH', ARGV[1], ARGV[2])`, nil, key, e).Err()
	case 6:
		stagingKey := q.staging + e
		if err := q.client.RPush(ctx, stagingKey, e).Err(); err != nil {
			return err
		}
		return q.client.LMove(ctx, stagingKey, key, "LEFT", "LEFT").Err()
	case 7:
		if err := q.client.RPush(ctx, q.staging, e).Err(); err != nil {
			return err
		}
		// This may move another producer's element, but each element is moved exactly once.
		return q.client.LMove(ctx, q.staging, key, "LEFT", "RIGHT").Err()
	default:
		return q.client.Eval(ctx, `redis.call('RPUSH', KEYS[1], ARGV[1])
			return redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'LEFT')`, []string{q.staging + e, key}, e).Err()
	}
}

// unblockConsumers unblocks the consumers, which are all blocked because no elements remain.
func (q *workQueues) unblockConsumers(t *testing.T, ids []int64, waiting *sync.WaitGroup) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		waiting.Wait()
		close(done)
	}()
	eventually(t, "all consumers to exit", func() bool {
		for _, id := range ids {
			q.client.ClientUnblockWithError(testContext(t), id)
		}
		select {
		case <-done:
			return true
		default:
			return false
		}
	})
}

// TestBlockedClientsAreServedInOrder checks that the client that has waited longest on a key is served first, whichever
// commands are used to block and to add the element.
func TestBlockedClientsAreServedInOrder(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) {
		const waiters = 24
		keys := spreadKeys("fifo", 4, 16)
		common, other, dest, staging := keys[0], keys[1], keys[2], keys[3]
		producer := dial(t, addr)
		for round, push := range [][][]string{
			{{"LPUSH", common, "%d"}},
			{{"RPUSH", common, "%d"}},
			{{"MULTI"}, {"SET", other + "s", "x"}, {"RPUSH", common, "%d"}, {"EXEC"}},
			{{"EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", "1", common, "%d"}},
			{{"EVAL", "return redis.call('RPUSH', ARGV[2], ARGV[1])", "0", "%d", common}},
			{{"RPUSH", staging, "%d"}, {"LMOVE", staging, common, "LEFT", "LEFT"}},
			{{"RPUSH", staging, "%d"}, {"RENAME", staging, common}},
		} {
			var blocked []*client.Conn
			for i := range waiters {
				c := dial(t, addr)
				send(t, c, [][]string{
					{"BLPOP", common, "0"},
					{"BRPOP", other, common, "0"},
					{"BLMOVE", common, dest, "LEFT", "RIGHT", "0"},
					{"BLPOP", common, other, "0"},
					{"BRPOPLPUSH", common, dest, "0"},
				}[i%5]...)
				awaitBlocked(t, addr, i+1)
				blocked = append(blocked, c)
			}
			for i, c := range blocked {
				for _, args := range push {
					filled := slices.Clone(args)
					for j := range filled {
						filled[j] = strings.ReplaceAll(filled[j], "%d", fmt.Sprint(i))
					}
					if got := do(t, producer, filled...); got[0] == client.Error {
						t.Fatalf("%v: %s", filled, got)
					}
				}
				want := fmt.Sprintf("*2 [%q %q]", common, fmt.Sprint(i))
				if i%5 == 2 || i%5 == 4 {
					want = fmt.Sprintf("%q", fmt.Sprint(i))
				}
				if got := receive(t, c); got != want {
					t.Fatalf("round %d: waiter %d got %s, want %s", round, i, got, want)
				}
			}
		}
	})
}

// TestOnePushServesMany checks that a push of n elements serves n blocked clients, in order.
func TestOnePushServesMany(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) {
		const waiters = 10
		key := "many"
		var blocked []*client.Conn
		push := []string{"RPUSH", key}
		for i := range waiters {
			c := dial(t, addr)
			send(t, c, "BLPOP", key, "0")
			awaitBlocked(t, addr, i+1)
			blocked, push = append(blocked, c), append(push, fmt.Sprint(i))
		}
		producer := dial(t, addr)
		if got := do(t, producer, append(push, "left")...); got != fmt.Sprintf(":%d", waiters+1) {
			t.Errorf("RPUSH: %s", got)
		}
		for i, c := range blocked {
			if got, want := receive(t, c), fmt.Sprintf("*2 [%q %q]", key, fmt.Sprint(i)); got != want {
				t.Errorf("client %d: %s, want %s", i, got, want)
			}
		}
		if got := do(t, producer, "LRANGE", key, "0", "-1"); got != `*1 ["left"]` {
			t.Errorf("remaining elements: %s", got)
		}
	})
}

// TestDisconnectWhileBlockedLosesNoElement checks that a client that disconnects while blocked does not consume an
// element.
func TestDisconnectWhileBlockedLosesNoElement(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) {
		keys := spreadKeys("kill", 3, 16)
		control := dial(t, addr)
		for round := range 12 {
			victim, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := victim.Write(slices.Concat(encode("CLIENT", "SETNAME", "victim"),
				encode("BLPOP", keys[0], keys[1], "0"))); err != nil {
				t.Fatal(err)
			}
			awaitBlocked(t, addr, 1)
			nextWaiter := dial(t, addr)
			send(t, nextWaiter, "BLMOVE", keys[round%2], keys[2], "LEFT", "LEFT", "0")
			awaitBlocked(t, addr, 2)
			switch round / 2 % 3 {
			case 0:
				_ = victim.Close()
			case 1: // TCP reset instead of an orderly close
				_ = victim.(*net.TCPConn).SetLinger(0)
				_ = victim.Close()
			case 2:
				if got := do(t, control, "CLIENT", "KILL", "ADDR", victim.LocalAddr().String()); got != ":1" {
					t.Errorf("CLIENT KILL: %s", got)
				}
			}
			awaitBlocked(t, addr, 1)
			do(t, control, "RPUSH", keys[(round+1)%2], "kept")
			do(t, control, "RPUSH", keys[round%2], "moved")
			if got := receive(t, nextWaiter); got != `"moved"` {
				t.Errorf("round %d: the next waiter got %s", round, got)
			}
			if got := do(t, control, "LPOP", keys[(round+1)%2]); got != `"kept"` {
				t.Errorf("round %d: LPOP of the key without waiters: %s", round, got)
			}
			if got := do(t, control, "DEL", keys[2]); got != ":1" {
				t.Errorf("round %d: DEL of the destination: %s", round, got)
			}
			_ = victim.Close()
		}
	})
}

// TestBlockingTimeouts checks that a timeout returns a null reply, and that an element pushed afterwards stays in the
// list.
func TestBlockingTimeouts(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) {
		keys := spreadKeys("late", 3, 16)
		for _, b := range []struct{ want, command string }{
			{"*-1", "BLPOP A B 0.05"}, {"*-1", "BRPOP A 0.05"}, {"*-1", "BLMOVE A B LEFT RIGHT 0.05"},
			{"*-1", "BRPOPLPUSH A B 0.05"},
			{"*-1", "BZPOPMIN A B C 0.05"}, {"*-1", "BZPOPMAX A 0.05"},
			{"-ERR timeout is negative", "BLPOP A -1"}, {"-ERR timeout is not a float or out of range", "BLPOP A soon"},
		} {
			args := strings.Split(b.command, " ")
			for i, w := range args {
				if at := strings.Index("ABC", w); at >= 0 && len(w) == 1 {
					args[i] = keys[at]
				}
			}
			c := dial(t, addr)
			if got := do(t, c, args...); got != b.want {
				t.Errorf("%s: %s, want %s", b.command, got, b.want)
			}
			do(t, c, "RPUSH", keys[0], "late")
			if got := do(t, c, "LPOP", keys[0]); got != `"late"` {
				t.Errorf("after %s: %s", b.command, got)
			}
		}
	})
}

func TestClientUnblock(t *testing.T) {
	onRedisAndTroupe(t, func(t *testing.T, addr string) {
		keys := spreadKeys("unblock", 2, 16)
		control := dial(t, addr)
		for _, u := range []struct{ how, want string }{
			{"", "*-1"}, {"TIMEOUT", "*-1"}, {"ERROR", "-" + unblockedError},
		} {
			c := dial(t, addr)
			id := strings.TrimPrefix(do(t, c, "CLIENT", "ID"), ":")
			args := strings.Fields("CLIENT UNBLOCK " + id + " " + u.how)
			if got := do(t, control, args...); got != ":0" {
				t.Errorf("%v for a client that is not blocked: %s", args, got)
			}
			send(t, c, "BLPOP", keys[0], keys[1], "0")
			awaitBlocked(t, addr, 1)
			if got := do(t, control, args...); got != ":1" {
				t.Errorf("%v: %s", args, got)
			}
			if got := receive(t, c); got != u.want {
				t.Errorf("after %v, BLPOP replied %s, want %s", args, got, u.want)
			}
			awaitBlocked(t, addr, 0)
			do(t, control, "RPUSH", keys[1], "kept")
			if got := do(t, c, "LPOP", keys[1]); got != `"kept"` {
				t.Errorf("after %v: %s", args, got)
			}
		}
	})
}
