package server_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/coordinator/saga"
)

// counterScripts increment both of their keys and return the first key's new value. Only the first script can run in a
// batch.
var counterScripts = []string{
	"redis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[1])",
	"redis.call('INCR', KEYS[2]) redis.call('GET', 'undeclared' .. #redis.call('GET', KEYS[2])) return " +
		"redis.call('INCR', KEYS[1])",
	"redis.call('INCR', KEYS[2]) redis.call('PUBLISH', 'news', 'x') return redis.call('INCR', KEYS[1])",
	"redis.call('INCR', KEYS[2]) for i = 1, 300000 do end return redis.call('INCR', KEYS[1])",
	"redis.call('INCR', KEYS[2]) redis.pcall('SPOP', KEYS[2]) return redis.call('INCR', KEYS[1])",
}

// TestPipelinedScripts verifies that pipelined scripts run once each and in order with other commands, whether their
// batches succeed or are split up.
func TestPipelinedScripts(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		const clientsPerNode, depth, rounds = 3, 20, 20
		shared := keysOn(nodes, 100)
		var wg sync.WaitGroup
		for i := range clientsPerNode * len(nodes) {
			clientKey, r := keysOn(nodes, i)[i%len(nodes)], rand.New(rand.NewPCG(uint64(i), 0))
			wg.Go(func() {
				for round := range rounds {
					pipe := clients[i/clientsPerNode].Pipeline()
					for n := range depth {
						script := counterScripts[0]
						// Use a unique body, because a script that failed to batch is not batched again for a while.
						if r.IntN(30) == 0 {
							script = fmt.Sprint(counterScripts[r.IntN(len(counterScripts))], " --", i, round, n)
						}
						pipe.Eval(t.Context(), script, []string{clientKey, shared[n%len(shared)]})
						if r.IntN(15) == 0 {
							pipe.Do(t.Context(), "INCRBY", clientKey, 0)
						}
					}
					replies, err := pipe.Exec(t.Context())
					want := round * depth
					for _, c := range replies {
						if c.Name() == "eval" {
							want++
						}
						if got := c.(*redis.Cmd).Val(); got != int64(want) {
							t.Errorf("client %d: %v: %v, want %d (%v)", i, c.Args(), got, want, err)
							return
						}
					}
				}
			})
		}
		wg.Wait()
		sum := 0
		for _, key := range shared {
			n, _ := strconv.Atoi(do(t, clients[0], "GET", key))
			sum += n
		}
		if want := clientsPerNode * len(nodes) * depth * rounds; sum != want {
			t.Errorf("%d scripts ran, want %d", sum, want)
		}
	})
}

// TestScriptsShareASaga verifies that a pipeline of cross-node scripts needs far fewer saga requests than scripts. It
// also verifies that a script's own error is not mistaken for a failure of its batch.
func TestScriptsShareASaga(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 16, false)
	k := keysOn(nodes, 0)
	if got := do(t, clients[0], "EVAL", "redis.call('INCR', KEYS[1]) return {err = ARGV[1]}", 2, k[1], k[2],
		string(saga.ErrDown)); got != string(saga.ErrDown) {
		t.Error(got)
	}
	expect(t, clients[0], "1", "GET", k[1])
	const scripts = 1000
	pipe := clients[0].Pipeline()
	for range scripts {
		pipe.Eval(t.Context(), counterScripts[0], []string{k[1], k[2]})
	}
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	if requests := nodes[1].Server.PeerNet.Served(); requests > scripts/2 {
		t.Errorf("%d saga requests for %d scripts", requests, scripts)
	}
}

// TestBusyQueueSharesSagas verifies that when many clients move elements between the same two lists, the commands that
// wait for locks are batched.
func TestBusyQueueSharesSagas(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	const workers, depth, rounds = 50, 16, 10
	nodes, clients := startStaticCluster(t, 3, 16, false)
	k := keysOn(nodes, 0)
	expect(t, clients[0], "OK", "EVAL", "for i = 1, ARGV[1] do redis.call('LPUSH', KEYS[1], i) end return 'OK'", 1,
		k[1], workers*depth*rounds)
	var wg sync.WaitGroup
	for range workers {
		w := dialRESP(t, nodes[0])
		wg.Go(func() {
			for range rounds {
				w.send(slices.Repeat([]string{"RPOPLPUSH " + k[1] + " " + k[2]}, depth)...)
				for range depth {
					w.readReply()
				}
			}
		})
	}
	wg.Wait()
	expect(t, clients[0], fmt.Sprint(workers*depth*rounds), "LLEN", k[2])
	requests := nodes[1].Server.PeerNet.Served()
	t.Log(requests, " saga requests")
	if requests > workers*depth*rounds/3 {
		t.Errorf("%d saga requests for %d moves", requests, workers*depth*rounds)
	}
}
