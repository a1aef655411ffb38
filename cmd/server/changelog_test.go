package server_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// rawClient is a client connection that reads raw replies with a timeout.
type rawClient struct {
	net.Conn
	t *testing.T
}

func dialRaw(t *testing.T, node *server.Node) *rawClient {
	c, err := net.Dial("tcp", node.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &rawClient{c, t}
}

func (c *rawClient) send(commands string) {
	if _, err := c.Write([]byte(strings.ReplaceAll(commands, "; ", "\r\n") + "\r\n")); err != nil {
		c.t.Fatal(err)
	}
}

// read appends input to got until got has the suffix end or the timeout expires, and returns the result.
func (c *rawClient) read(got, end string, timeout time.Duration) string {
	b := make([]byte, 4096)
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	for !strings.HasSuffix(got, end) {
		n, err := c.Read(b)
		if got += strings.ReplaceAll(string(b[:n]), "\r\n", " "); err != nil {
			break
		}
	}
	return got
}

const (
	// quietPeriod is how long to wait for something that must not happen. A longer wait would only make the test
	// stricter.
	quietPeriod = 30 * time.Millisecond
	longTimeout = 20 * time.Second
)

// commitDelay gives a node a log in which each change commits after d.
func commitDelay(d time.Duration) func(*server.Config) {
	return func(c *server.Config) { c.Test.CommitDelay = &d }
}

// TestOutputGate verifies that a reply is held until the changes it depends on are committed, and that unrelated
// replies are not held.
func TestOutputGate(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, portable := range []bool{false, true} {
		nodes, _ := startStaticCluster(t, 2, 2, portable, commitDelay(0))
		for _, c := range []struct {
			change, probe string // k and other are keys on the first node, and far is a key on the second
			waits         bool
			want          string
		}{
			{"SET k 1", "GET k", true, "$1 1 "},
			{"SET k 1", "GET other", false, "$-1 "},
			{"SET k 1", "PING", false, "+PONG "},
			{"SET k 1", "SETNX k 2", true, ":0 "},
			{"SET k 1", "GET other; GET k", true, "$-1 $1 1 "},
			{"SET k 1", "MGET other {k}3", false, "*2 $-1 $-1 "},
			{"SET k 1", "MGET k far", true, "*2 $1 1 $-1 "},
			{"SET k 1", "DBSIZE", true, ":1 "},
			{"SET k 1", "MULTI; GET k; EXEC", true, "+OK +QUEUED *1 $1 1 "},
			{"SET k 1", "EVAL \"return{redis.call('exists',KEYS[1])}\" 1 k", true, "*1 :1 "},
			{"SET k 1", "EVAL \"return{redis.call('exists',KEYS[1])}\" 1 other", false, "*1 :0 "},
			{"MSET k 1 other 2", "GET other", true, "$1 2 "},
			{"MULTI; SET k 1; EXEC", "GET k", true, "$1 1 "},
			{"EVAL \"redis.call('set',KEYS[1],1)\" 1 k", "GET k", true, "$1 1 "},
			{"SET k 1; PUBLISH ch x", "", true, "*3 $7 message $2 ch $1 x "},
			{"RPUSH k 1", "", true, "*2 $1 k $1 1 "},
		} {
			for from, node := range nodes {
				name := fmt.Sprintf("portable=%v/%s/%s/node %d", portable, c.change, c.probe, from+1)
				t.Run(name, func(t *testing.T) {
					const tries = 10 // on a busy shard, a reply may be held unnecessarily
					for try := 1; ; try++ {
						got := observeGated(t, nodes, node, expandKeys(c.change), expandKeys(c.probe), c.waits,
							expandKeys(c.want))
						if strings.HasSuffix(got, expandKeys(c.want)) {
							return
						}
						if c.waits || try == tries {
							t.Fatalf("got %q, want %q", got, expandKeys(c.want))
						}
					}
				})
			}
		}
	}
}

// expandKeys replaces the placeholders other and far with keys on the intended nodes.
func expandKeys(commands string) string {
	return strings.NewReplacer("other", "{k}2", "far", "{a}1").Replace(commands)
}

// observeGated makes a change on the first node while commits are blocked, sends probe to the selected node, and
// returns the reply.
func observeGated(
	t *testing.T, nodes []*server.Node, probeNode *server.Node, change, probe string, waits bool, want string,
) string {
	writer, reader := dialRaw(t, nodes[0]), dialRaw(t, probeNode)
	writer.send("FLUSHALL")
	writer.read("", "+OK ", longTimeout)
	awaitSagas(t, nodes) // otherwise the sagas' final records would stay uncommitted
	switch {
	case strings.Contains(change, "PUBLISH"):
		reader.send("SUBSCRIBE ch")
		reader.read("", ":1 ", longTimeout)
	case probe == "":
		reader.send("BLPOP k 0")
	}
	r := nodes[0].Log().AddReader(func(*changelog.Reader, []byte, uint64) {}) // this reader never commits anything
	defer r.Close()
	writer.send(change)
	for end := time.Now().Add(longTimeout); nodes[0].Log().Last() == r.From() &&
		time.Now().Before(end); time.Sleep(time.Millisecond) {
	}
	if got := writer.read("", "never", quietPeriod); strings.Contains(strings.ReplaceAll(got, "+OK +QUEUED ", ""),
		" ") {
		t.Errorf("write was acknowledged before it was committed: %q", got)
	}
	if probe != "" {
		reader.send(probe)
	}
	if !waits {
		return reader.read("", want, longTimeout/10)
	}
	got := reader.read("", "never", quietPeriod)
	if strings.HasSuffix(got, want) {
		t.Errorf("%q was sent before the change was committed", got)
	}
	r.Close() // commits everything
	return reader.read(got, want, longTimeout)
}

// TestUncommittedLogAppliesBackpressure verifies that the node stops reading from writing clients while too much of the
// log is uncommitted, and resumes afterwards.
func TestUncommittedLogAppliesBackpressure(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	const values, limit = 160, 64 << 20
	for _, portable := range []bool{false, true} {
		nodes, _ := startStaticCluster(t, 1, 1, portable, commitDelay(0))
		node, c := nodes[0], dialRaw(t, nodes[0])
		r := node.Log().AddReader(func(*changelog.Reader, []byte, uint64) {})
		defer r.Close()
		go func() {
			value := strings.Repeat("x", 1<<20)
			for range values {
				if _, err := fmt.Fprintf(c, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n",
					len(value), value); err != nil {
					return
				}
			}
		}()
		for end := time.Now().Add(longTimeout); node.Log().Last() < limit; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("timed out waiting for the log to reach the limit")
			}
		}
		time.Sleep(quietPeriod)
		if last := node.Log().Last(); last > limit+8<<20 {
			t.Errorf("portable=%v: %d bytes of uncommitted records exceed the limit", portable, last)
		}
		r.Close()
		if got := c.read("", strings.Repeat("+OK ", values), longTimeout); got != strings.Repeat("+OK ", values) {
			t.Errorf("portable=%v: got %d replies", portable, strings.Count(got, "+OK"))
		}
	}
}

// TestReplayingLogReproducesShards verifies that applying only the log records yields exact copies of the shards,
// however the commands were routed.
func TestReplayingLogReproducesShards(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	const shards = 6
	nodes, clients := startStaticCluster(t, 2, shards, false, commitDelay(time.Millisecond))
	logs := make([]struct {
		mu      sync.Mutex
		records []byte
	}, len(nodes))
	for i, node := range nodes {
		r := node.Log().AddReader(func(r *changelog.Reader, records []byte, end uint64) {
			logs[i].mu.Lock()
			defer logs[i].mu.Unlock()
			logs[i].records = append(logs[i].records, records...)
			r.Commit(end)
		})
		defer r.Close()
	}
	var writers sync.WaitGroup
	for i := range 8 {
		writers.Go(func() {
			writeRandom(t.Context(), clients[i%len(clients)], rand.New(rand.NewPCG(1, uint64(i))))
		})
	}
	writers.Wait()
	awaitSagas(t, nodes)
	for i, node := range nodes {
		node.Log().Flush()
		copies := make([]*keyspace.Keyspace, shards)
		for n, h := range node.Coordinator.Shards.All() {
			h.TestingCall(func(e *engine.Engine) {
				_, _, seed := e.KS.Params()
				copies[n] = e.KS.NewReplacement(seed)
			})
			defer copies[n].Close()
		}
		apply := func(p *changelog.Part) error {
			in := keyspace.NewImport(copies[p.Shard], shard.Makers())
			defer in.Finish()
			return in.Apply(p.Operations)
		}
		err := changelog.Each(logs[i].records, func(r *changelog.Record) error {
			if r.Kind != changelog.Changes {
				return nil
			}
			return r.Parts(apply)
		})
		if err != nil {
			t.Fatal(err)
		}
		for n, h := range node.Coordinator.Shards.All() {
			done := make(chan string)
			h.TestingSend(func(e *engine.Engine) { done <- e.KS.FirstDifference(copies[n], 1<<20) })
			if diff := <-done; diff != "" {
				t.Errorf("node %d, shard %d: %s", i+1, n, diff)
			}
		}
	}
}

// activeSagas returns the number of saga branches and transaction table entries on a node's shards.
func activeSagas(node *server.Node) (n int) {
	for _, h := range node.Coordinator.Shards.All() {
		counts := make(chan int)
		h.TestingSend(func(e *engine.Engine) { counts <- e.SagaCount() + e.KS.Txns.Len() })
		n += <-counts
	}
	return n
}

// awaitSagas waits until no shard takes part in a saga and the transaction tables have drained. This is needed because
// participants apply a saga after its client has received the reply.
func awaitSagas(t *testing.T, nodes []*server.Node) {
	for _, node := range nodes {
		for end := time.Now().Add(longTimeout); activeSagas(node) > 0; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("timed out waiting for sagas to finish")
			}
		}
	}
}

// writeRandom sends a wide mix of write commands for a small set of keys. Some of them are expected to fail.
func writeRandom(ctx context.Context, c *redis.Client, r *rand.Rand) {
	commands := []string{
		"SET s%d %d", "INCR n%d", "APPEND s%d x%d", "SETRANGE s%d %d yy", "MSET s%d 1 s%d 2 n%d 3", "DEL s%d l%d h%d",
		"RENAME s%d s%d", "COPY s%d s%d",
		"RPUSH l%d a b", "LPUSH l%d %d", "LPOP l%d", "LMOVE l%d l%d LEFT RIGHT", "BLMOVE l%d l%d LEFT LEFT 0.001",
		"LREM l%d 1 a", "HSET h%d f%d %d",
		"HDEL h%d f%d", "SADD t%d %d %d", "SPOP t%d", "SMOVE t%d t%d 1", "SUNIONSTORE t%d t%d t%d", "ZADD z%d %d a",
		"ZUNIONSTORE z%d 2 z%d z%d",
		"PEXPIRE s%d %d000", "PERSIST s%d", "EVAL script 2 s%d s%d", "EVAL wrong 2 s%d l%d", "SORT l%d ALPHA STORE l%d",
		"FLUSHDB",
	}
	for i := range 1500 {
		text := commands[r.IntN(len(commands)-min(i%100, 1))]
		for strings.Contains(text, "%d") {
			text = strings.Replace(text, "%d", strconv.Itoa(r.IntN(5)), 1)
		}
		var args []any
		for _, w := range strings.Fields(text) {
			switch w {
			case "script":
				w = "redis.call('append',KEYS[1],'s') return redis.call('incr',KEYS[2])"
			case "wrong":
				w = "redis.call('set',KEYS[1],'w') redis.call('incr',KEYS[2])"
			}
			args = append(args, w)
		}
		c.Do(ctx, args...)
	}
}
