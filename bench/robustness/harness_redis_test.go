package robustness

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// withDebug holds the flags that enable the DEBUG command.

var withDebug = []string{"--enable-debug-command", "yes"}

// syncTimeout is the timeout for tests of replication with Redis. It is long because many processes compete for the
// CPU.
const syncTimeout = 4 * time.Minute

// eventuallySlow polls ok until it returns true. It fails the test after syncTimeout, which allows enough time for a
// full sync.
func eventuallySlow(t *testing.T, desc string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(syncTimeout); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", desc)
		}
	}
}

// startRedis starts a redis-server that begins full syncs without delay. As a replica, it crashes if a replicated
// command fails.
func startRedis(t *testing.T, args ...string) *target.Server {
	return target.StartRedis(t, slices.Concat(withDebug,
		[]string{"--repl-diskless-sync-delay", "0", "--propagation-error-behavior", "panic"}, args)...)
}

// mustDoAt sends a command to addr on a new connection and fails the test on an error reply.
func mustDoAt(t testing.TB, addr string, args ...string) client.Value {
	t.Helper()
	c := dial(t, addr)
	defer c.Close()
	v, err := c.Do(clusterTimeout, args...)
	if err != nil || v.Kind == client.Error {
		t.Fatalf("%.200q at %s: %s %v", args, addr, v.Format(), err)
	}
	return v
}

// replicate runs REPLICAOF on a server and waits until its link to master is up.
func replicate(t *testing.T, replica, master string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(master)
	mustDoAt(t, replica, "REPLICAOF", host, port)
	awaitField(t, replica, "master_link_status", "up")
}

func awaitField(t *testing.T, addr, field, value string) {
	t.Helper()
	eventuallySlow(t, field+":"+value, func() bool {
		time.Sleep(10 * time.Millisecond)
		return infoField(t, addr, field) == value
	})
}

// contents returns a description of every key on the given servers, keyed by database and key name. It uses only client
// commands, so that it does not depend on the replication code under test.
func contents(t *testing.T, addrs ...string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, addr := range addrs {
		c := dial(t, addr)
		used, _ := c.Do(waitTimeout, "INFO", "keyspace")
		for _, line := range strings.Split(string(used.Text), "\ndb")[1:] {
			db, _, _ := strings.Cut(line, ":")
			do(t, c, "SELECT", db)
			keys, _ := c.Do(waitTimeout, "KEYS", "*")
			for _, key := range keys.Elems {
				k := string(key.Text)
				info := digestOf(t, c, k) + do(t, c, "PEXPIRETIME", k)
				groups, _ := c.Do(waitTimeout, "XINFO", "GROUPS", k)
				for _, g := range groups.Elems { // omit entries-read and lag, which Redis does not replicate
					info += g.Elems[7].Format() + do(t, c, "XPENDING", k, string(g.Elems[1].Text))
				}
				all[fmt.Sprintf("%s %q", db, k)] = info
			}
		}
		all["libraries"] = do(t, c, "FUNCTION", "LIST", "WITHCODE")
		c.Close()
	}
	return all
}

// awaitEqual waits until replica holds the same data as masters.
func awaitEqual(t *testing.T, desc, replica string, masters ...string) {
	t.Helper()
	for end := time.Now().Add(syncTimeout); ; time.Sleep(20 * time.Millisecond) {
		want, got := contents(t, masters...), contents(t, replica)
		if maps.Equal(want, got) {
			return
		}
		if time.Now().After(end) {
			for key, info := range want {
				if got[key] == info {
					delete(want, key)
					delete(got, key)
				}
			}
			t.Fatalf("%s: the source has\n%.2000s\nbut the follower has\n%.2000s",
				desc, fmt.Sprint(want), fmt.Sprint(got))
		}
	}
}

// digestOf returns a digest of a key's value. It parses the scores of a sorted set, because DEBUG DIGEST-VALUE hashes
// their text, which is different in Redis 7.0.
func digestOf(t *testing.T, c *client.Conn, key string) string {
	t.Helper()
	sortedSet, err := c.Do(waitTimeout, "ZRANGE", key, "0", "-1", "WITHSCORES")
	if err != nil || sortedSet.Kind == client.Error {
		return do(t, c, "DEBUG", "DIGEST-VALUE", key)
	}
	sum := sha256.New()
	for pair := range slices.Chunk(sortedSet.Elems, 2) {
		score, _ := strconv.ParseFloat(string(pair[1].Text), 64)
		fmt.Fprintf(sum, "%q %v ", pair[0].Text, score+0)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

const library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"

// fillLarge stores a value of each type that is too large to replicate in one batch.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
func fillLarge(t *testing.T, addr string) {
	mustDoAt(t, addr, "EVAL", `for i = 1, 17000, 10 do
		local a, b = {}, {}
		for j = i, i+9 do a[#a+1] = 'member'..j; b[#b+1] = j/3; b[#b+1] = 'member'..j end
		redis.call('RPUSH', '{l}list', unpack(a)) redis.call('SADD', '{l}set', unpack(a)) redis.call('ZADD', '{l}zset', unpack(b))
		redis.call('HSET', '{l}hash', unpack(b)) redis.call('XADD', '{l}stream', '*', unpack(b))
	end`, "5", "{l}list", "{l}set", "{l}zset", "{l}hash", "{l}stream")
	mustDoAt(t, addr, "SETRANGE", "{l}string", "3000000", "end")
	mustDoAt(t, addr, "FUNCTION", "LOAD", library)
}

// accounts are keys whose values always sum to 0. See startWriters.
var accounts = spreadKeys("account", 8, 16)

// startWriters writes through c, ignoring errors, until stop is called. If transfers is set, the writers also transfer
// amounts between accounts. stop returns the number of acknowledged increments of the key "counter".
func startWriters(t *testing.T, c redis.UniversalClient, transfers bool) (stop func() int64) {
	var counted atomic.Int64
	var stopped atomic.Bool
	var writers sync.WaitGroup
	ctx := context.Background()
	for range 2 {
		writers.Go(func() {
			for ; !stopped.Load(); time.Sleep(5 * time.Millisecond) {
				p, k := c.Pipeline(), strconv.Itoa(rand.IntN(8))
				count := p.Incr(ctx, "counter")
				p.RPush(ctx, "list"+k, rand.Int())
				p.SAdd(ctx, "set"+k, rand.Int(), rand.Int())
				p.SPop(ctx, "set"+k)
				p.Do(ctx, "XADD", "stream"+k, "MAXLEN", "~", "5", "LIMIT", "200", "*", "a", "b")
				p.Incr(ctx, "brief"+k)
				p.PExpire(ctx, "brief"+k, time.Duration(1+rand.IntN(40))*time.Millisecond)
				if _, _ = p.Exec(ctx); count.Val() > 0 {
					counted.Add(1)
				}
				if transfers {
					from, to, tx :=
						accounts[rand.IntN(len(accounts))], accounts[rand.IntN(len(accounts))], c.TxPipeline()
					tx.DecrBy(ctx, from, 7)
					tx.IncrBy(ctx, to, 7)
					_, _ = tx.Exec(ctx)
					c.Eval(ctx, "redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2])", []string{from, to})
					c.LMove(ctx, "list"+k, "list0", "LEFT", "RIGHT")
				}
			}
		})
	}
	stop = func() int64 {
		stopped.Store(true)
		writers.Wait()
		c.Close()
		return counted.Load()
	}
	t.Cleanup(func() { stop() })
	eventuallySlow(t, "a write", func() bool { return counted.Load() > 5 })
	return stop
}

// checkBalances fails the test unless the accounts on a server sum to 0.
func checkBalances(t *testing.T, c *client.Conn) {
	t.Helper()
	v, err := c.Do(waitTimeout, append([]string{"MGET"}, accounts...)...)
	sum := 0
	for _, e := range v.Elems {
		n, _ := strconv.Atoi(string(e.Text))
		sum += n
	}
	if err != nil || sum != 0 {
		t.Fatalf("a partial transaction is visible: %s %v", v.Format(), err)
	}
}

// A flakyProxy is a TCP proxy that breaks each connection after forwarding a random number of bytes from the server.
type flakyProxy struct {
	addr      string
	meanBytes atomic.Int64 // mean bytes before a break; 0 disables breaks
}

func newFlakyProxy(t *testing.T, to string) *flakyProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	f := &flakyProxy{addr: l.Addr().String()}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go f.forward(conn, to)
		}
	}()
	return f
}

func (f *flakyProxy) forward(client net.Conn, to string) {
	defer client.Close()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client)
		server.Close()
	}()
	for b := make([]byte, 16<<10); err == nil; {
		var n int
		n, err = server.Read(b)
		if mean := int(f.meanBytes.Load()); mean > 0 && rand.IntN(mean) < n {
			n, err = rand.IntN(n), io.EOF
		}
		_, _ = client.Write(b[:n])
	}
}
