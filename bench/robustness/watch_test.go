package robustness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

var scripts = flag.Int("scripts", 40, "number of random scripts in the WATCH and blocking tests")

const (
	scriptKeys    = 6
	scriptClients = 3
	scriptSteps   = 60
)

// TestWatchAcrossShards checks that EXEC aborts if and only if a watched key on any shard was modified. Clients take
// turns according to a random script, so every reply must match redis-server's.
func TestWatchAcrossShards(t *testing.T) {
	first := testSeed(t)
	redisAddr := target.StartRedis8(t).Addr
	for _, shards := range []int{16, 3} {
		t.Run(fmt.Sprintf("%d shards", shards), func(t *testing.T) {
			addr := startNode(t, "--shards", fmt.Sprint(shards)).Addr
			aborted, committed := 0, 0
			for i := range uint64(*scripts) {
				a, p := compareWatchScript(t, redisAddr, addr, shards, first+i)
				aborted, committed = aborted+a, committed+p
				if t.Failed() {
					return
				}
			}
			if aborted == 0 || committed == 0 {
				t.Errorf("%d transactions aborted and %d committed; the test needs both", aborted, committed)
			}
		})
	}
}

// compareWatchScript runs one random script on both servers and returns the number of aborted and committed
// transactions.
func compareWatchScript(t *testing.T, redisAddr, addr string, shards int, seed uint64) (aborted, committed int) {
	t.Helper()
	s := &watchScript{rand: rand.New(rand.NewPCG(seed, 0)), keys: spreadKeys("w", scriptKeys, shards)}
	var servers [2][scriptClients]*client.Conn
	for i, a := range []string{redisAddr, addr} {
		for j := range scriptClients {
			c, err := client.Dial(a, waitTimeout)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			servers[i][j] = c
		}
		do(t, servers[i][0], "FLUSHALL")
	}
	var log []string
	for range scriptSteps {
		client := s.rand.IntN(scriptClients)
		args := s.next(client)
		want, got := do(t, servers[0][client], args...), do(t, servers[1][client], args...)
		log = append(log, fmt.Sprintf("%d: %s → %s", client, strings.Join(args, " "), want))
		if got != want {
			t.Errorf("-seed %d -scripts 1:\n%s\nTroupe replied %s", seed, strings.Join(log, "\n"), got)
			return
		}
		if args[0] == "EXEC" {
			if want == "*-1" {
				aborted++
			} else {
				committed++
			}
		}
	}
	return aborted, committed
}

// A watchScript generates commands that are valid in each client's current state.
type watchScript struct {
	rand  *rand.Rand
	keys  []string
	multi [scriptClients]bool
}

// watchWrites lists commands that always, sometimes or never modify a key. A, B and C stand for keys.
var watchWrites = []string{
	"SET A v", "SET A v", "SET A v GET", "SET A v NX", "SET A v XX", "GET A", "GETDEL A", "GETEX A PERSIST",
	"APPEND A x", "INCR A",
	"DEL A", "UNLINK A B", "EXISTS A B", "TYPE A", "TOUCH A B", "EXPIRE A 1000", "EXPIRE A -1", "PERSIST A",
	"RENAME A B", "RENAMENX A B",
	"COPY A B", "COPY A B REPLACE", "MSET A 1 B 2 C 3", "MSETNX A 1 B 2", "MGET A B C", "LPUSH A x", "RPOP A",
	"LMOVE A B LEFT RIGHT",
	"LREM A 0 x", "LTRIM A 0 0", "LSET A 0 y", "RPUSHX A y", "SADD A x y", "SADD A z", "SREM A x", "SREM A none",
	"SMOVE A B x",
	"SINTERSTORE A B C", "SUNIONSTORE A B C", "SDIFFSTORE A B C", "HSET A f v", "HDEL A f", "HDEL A none",
	"HSETNX A f w", "HINCRBY A n 1",
	"ZADD A 1 m", "ZADD A XX 2 m", "ZADD A NX 3 m", "ZREM A m", "ZUNIONSTORE A 2 B C", "ZPOPMIN A", "SETBIT A 3 1",
	"SETRANGE A 2 abc",
	"SETRANGE A 0 ", "FLUSHDB", "SWAPDB 0 1", "SWAPDB 1 2", "SELECT 1", "SELECT 0", "SELECT 0", "MOVE A 1", "PING",
	"EVAL redis.call('SET',KEYS[1],'s');redis.call('SET',KEYS[2],'s') 2 A B",
	"EVAL return{redis.call('EXISTS',KEYS[1],KEYS[2])} 2 A B",
	"EVAL return{redis.call('DEL',ARGV[1],ARGV[2])} 0 A B",
}

func (s *watchScript) next(client int) []string {
	switch n := s.rand.IntN(20); {
	case n < 4 && !s.multi[client]:
		args := []string{"WATCH"}
		for range 1 + s.rand.IntN(3) {
			args = append(args, s.key())
		}
		return args
	case n == 4:
		return []string{"UNWATCH"}
	case n < 9 && !s.multi[client]:
		s.multi[client] = true
		return []string{"MULTI"}
	case n < 9 && s.multi[client]:
		s.multi[client] = false
		return []string{"EXEC"}
	case n == 9 && s.multi[client]:
		s.multi[client] = false
		return []string{"DISCARD"}
	}
	args := strings.Split(watchWrites[s.rand.IntN(len(watchWrites))], " ")
	for i, w := range args {
		if w == "A" || w == "B" || w == "C" {
			args[i] = s.key()
		}
	}
	return args
}

func (s *watchScript) key() string { return s.keys[s.rand.IntN(len(s.keys))] }
