package robustness

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// A soakLoad is the set of clients of TestSoak. They keep the amount of data constant, but never reuse the name of a
// job, a cached value, a document, a word or a channel. Anything that a node keeps for each name therefore shows as
// growth.
type soakLoad struct {
	c       *cluster
	seed    uint64
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	clients int

	producers, workers, authors []*soakClient

	commands, retries atomic.Int64
	hits, expired     atomic.Int64 // the cache's reads that had to find a value, and those that had to find none
}

func startSoakLoad(c *cluster, seed uint64) *soakLoad {
	l := &soakLoad{c: c, seed: seed}
	l.ctx, l.cancel = context.WithCancel(c.t.Context())
	c.t.Cleanup(l.running.Wait)
	c.nodes[0].mustRun(soakIndex)
	l.producers = l.start(2, 40*time.Millisecond, (*soakClient).produce)
	l.workers = l.start(4, time.Millisecond, (*soakClient).work)
	l.start(3, cacheInterval, (*soakClient).useCache)
	l.authors = l.start(2, 100*time.Millisecond, (*soakClient).writeAndSearch)
	l.start(4, 100*time.Millisecond, (*soakClient).abandonConnection)
	return l
}

// stepsPerConnection makes the clients spread over the nodes again after a fault.
const stepsPerConnection = 100

// start starts clients that each take a step at most once per interval. A client completes its step before it stops.
func (l *soakLoad) start(count int, interval time.Duration, step func(*soakClient)) (clients []*soakClient) {
	for range count {
		l.clients++
		random := rand.New(rand.NewPCG(l.seed, uint64(l.clients)))
		c := &soakClient{soakLoad: l, id: l.clients, nodes: l.c.nodes, rand: random}
		clients = append(clients, c)
		l.running.Go(func() {
			defer c.disconnect()
			for range ticks(l.ctx, interval) {
				c.step++
				step(c)
				if c.step%stepsPerConnection == 0 {
					c.disconnect()
				}
			}
		})
	}
	return clients
}

// ticks yields the time once per interval until ctx is done.
func ticks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		for ticker := time.Tick(interval); ; {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker:
				if !yield(now) {
					return
				}
			}
		}
	}
}

// finish stops the clients and completes the remaining jobs.
func (l *soakLoad) finish() {
	l.cancel()
	l.running.Wait()
	for _, c := range l.workers {
		c.runAlone(l.c.nodes[0], (*soakClient).drain)
	}
	l.c.t.Logf("%d commands, of which %d were retried; %d reads had to hit the cache, and %d to miss it",
		l.commands.Load(), l.retries.Load(), l.hits.Load(), l.expired.Load())
	if l.hits.Load() == 0 || l.expired.Load() == 0 {
		l.c.t.Error("the cache has not been checked")
	}
}

// checkFinalState checks through one node that each job was completed once, that the index has exactly the newest
// documents, and that the cache and the abandoned connections have left nothing behind.
func (l *soakLoad) checkFinalState(n *node) {
	keys := 2 // the queue's totals and events
	for _, c := range l.producers {
		c.runAlone(n, (*soakClient).checkJobs)
		keys++
	}
	for _, c := range l.authors {
		c.runAlone(n, (*soakClient).search)
		keys += 1 + min(c.step, documentsPerAuthor)
	}
	n.c.await("the cache to expire and the abandoned connections to be cleaned up", func() string {
		if got := n.mustDo("DBSIZE"); got != strconv.Itoa(keys) {
			return fmt.Sprintf("%s reports %s keys, want %d", n.name, got, keys)
		}
		info := n.mustDo("INFO", "everything")
		for _, field := range []string{
			"blocked_clients", "tracking_clients", "watching_clients", "pubsub_channels", "pubsub_patterns",
		} {
			if !strings.Contains(info, "\n"+field+":0\r") {
				return fmt.Sprintf("%s is not 0 on %s", field, n.name)
			}
		}
		return ""
	})
}

// A soakClient sends idempotent commands, and retries them on a random node after a failure.
type soakClient struct {
	*soakLoad
	id     int
	step   int // the number of the current step, from 1
	rand   *rand.Rand
	nodes  []*node
	conn   *client.Conn // nil while the client is disconnected
	cached []cacheBatch // oldest first
}

// runAlone lets a client that has stopped run f against one node.
func (c *soakClient) runAlone(n *node, f func(*soakClient)) {
	c.nodes = []*node{n}
	c.running.Go(func() {
		defer c.disconnect()
		f(c)
	})
	c.running.Wait()
}

// fatalf fails the test and ends the client's goroutine.
func (c *soakClient) fatalf(format string, args ...any) {
	c.c.t.Errorf("%s: client %d, step %d: %s",
		time.Now().Format(time.StampMilli), c.id, c.step, fmt.Sprintf(format, args...))
	runtime.Goexit()
}

func (c *soakClient) disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

func (c *soakClient) do(args ...any) client.Value { return c.pipeline(args)[0] }

// pipeline repeats the commands until all of them succeed, and returns their replies.
func (c *soakClient) pipeline(commands ...[]any) []client.Value {
	var request []byte
	for _, command := range commands {
		args := make([]string, len(command))
		for i, arg := range command {
			args[i] = fmt.Sprint(arg)
		}
		request = client.AppendCommand(request, args...)
	}
	for deadline := time.Now().Add(clusterTimeout); ; time.Sleep(pollInterval) {
		replies, err := c.attempt(request, len(commands))
		if err == nil {
			c.commands.Add(int64(len(commands)))
			return replies
		}
		if errors.Is(err, os.ErrDeadlineExceeded) || time.Now().After(deadline) {
			c.fatalf("%.200q has not succeeded: %v", request, err)
		}
		c.retries.Add(int64(len(commands)))
		c.disconnect()
	}
}

// attempt sends a request once. It returns only the errors that docs/guarantees.md allows during the test's faults.
func (c *soakClient) attempt(request []byte, commands int) (replies []client.Value, err error) {
	if c.conn == nil {
		c.conn, err = client.Dial(c.nodes[c.rand.IntN(len(c.nodes))].addr(), waitTimeout)
		if err != nil {
			return nil, err
		}
	}
	if err := c.conn.SendRaw(request); err != nil {
		return nil, err
	}
	for range commands {
		v, err := c.conn.Read(waitTimeout)
		if err != nil {
			return nil, err
		}
		if v.Kind == client.Error {
			code, _, _ := strings.Cut(string(v.Text), " ")
			if !slices.Contains([]string{"CLUSTERDOWN", "LOADING", "UNKNOWN"}, code) {
				c.fatalf("%.200q: %s", request, v.Text)
			}
			return nil, errors.New(string(v.Text))
		}
		replies = append(replies, v)
	}
	return replies, nil
}

// once runs a script exactly once in the current step, however often it is sent. The script's arguments begin with
// ARGV[2]. It fails if the previous step, which was acknowledged, has been lost.
func (c *soakClient) once(script string, args ...any) {
	const guard = `local done, step = tonumber(redis.call('GET', KEYS[1]) or 0), tonumber(ARGV[1])
if done >= step then return end
if done + 1 ~= step then return redis.error_reply('ERR the last stored step is ' .. done) end
redis.call('INCR', KEYS[1])
`
	c.do(append([]any{"EVAL", guard + script, 1, fmt.Sprint("steps:", c.id), c.step}, args...)...)
}

// name returns a name that is unique to this client and step. It adds no punctuation, because a search index would
// split the name there.
func (c *soakClient) name(prefix string, step int) string {
	return fmt.Sprintf("%s%dx%d", prefix, c.id, step)
}
