package robustness

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// populate stores enough data that shard moves take some time.
func populate(t *testing.T, n *node, keys int) {
	t.Helper()
	const batch = 500
	client, ctx := n.client(1), testContext(t)
	value := fmt.Sprintf("%0100d", 0)
	for i := 0; i < keys; i += batch {
		_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for j := i; j < i+batch; j++ {
				p.Set(ctx, "fill:"+strconv.Itoa(j), value, 0)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestClusterGrowsAndShrinks checks that clients see no errors and no data is lost while nodes join, drain and leave,
// and shards move between them.
func TestClusterGrowsAndShrinks(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	seed := testSeed(t)
	c := startCluster(t, 3)
	first, second, drained := c.nodes[0], c.nodes[1], c.nodes[2]
	const filled = 20000
	populate(t, first, filled)
	staying := startTraffic(t, seed, 2, first, second)
	leaving := startTraffic(t, seed+1, 2, drained)

	joined := c.addNode()
	c.start(joined)
	joining := startTraffic(t, seed+2, 1, joined)
	c.awaitBalanced(c.nodes...)
	first.mustDo("TROUPE", "DRAIN", drained.name)
	c.awaitDrained(first, drained)
	leaving.verify(drained) // a drained node keeps serving its clients
	drained.terminate()
	c.awaitBalanced(first, second, joined)
	joining.stop()
	joined.terminate()
	c.awaitBalanced(first, second)

	staying.verify(second)
	leaving.verify(first)
	joining.verify(first)
	want := filled + int64(len(staying.storedKeys())+len(leaving.storedKeys())+len(joining.storedKeys()))
	if got, err := first.client(1).DBSize(testContext(t)).Result(); err != nil || got != want {
		t.Errorf("DBSIZE is %d %v, want %d", got, err, want)
	}
}

var (
	churn   = flag.Duration("churn", 3*time.Second, "how long cluster tests keep moving shards")
	crashes = flag.Int("crashes", 2, "number of crash rounds in cluster tests")
)

// checkPipelineOrder checks that pipelined commands take effect in order, even if their shard moves between them.
func checkPipelineOrder(t *testing.T, c *cluster, until time.Time) {
	const clients, keys, depth = 6, 32, 24
	var wg sync.WaitGroup
	for i := range clients {
		via := c.nodes[i%3]
		client, ctx := via.client(1), context.Background()
		wg.Go(func() {
			for round := 0; time.Now().Before(until) && !t.Failed(); round++ {
				key := fmt.Sprintf("order:%d.%d", i, round%keys)
				var got []*redis.IntCmd
				_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
					p.Set(ctx, key, 0, 0)
					for range depth {
						got = append(got, p.Incr(ctx, key))
					}
					return nil
				})
				for j, r := range got {
					if err != nil || r.Val() != int64(j+1) {
						t.Errorf("pipeline of SET 0 and INCRs through %s: INCR number %d replied %d %v",
							via.name, j+1, r.Val(), err)
						return
					}
				}
				time.Sleep(trafficPause)
			}
		})
	}
	wg.Wait()
}

// TestClusterServesDuringBootstrap checks that a node serves all keys as soon as it reports that it is listening, while
// the other initial nodes are still joining and receiving their first shards.
func TestClusterServesDuringBootstrap(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	seed := testSeed(t)
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		n.start()
	}
	var all []*traffic
	for i, n := range c.nodes {
		n.awaitStart()
		all = append(all, startTraffic(t, seed+uint64(i), 2, n))
	}
	c.awaitBalanced(c.nodes...)
	for _, tr := range all {
		tr.verify(c.nodes[1])
	}
}

// awaitDrained waits until a draining node is empty and can be stopped.
func (c *cluster) awaitDrained(from, drained *node) {
	c.t.Helper()
	c.await(drained.name+" to be drained", func() string {
		st := from.mustStatus()
		m := memberOf(st, drained.name)
		if m == nil || m.State != "leaving" || !st.Drained(m) {
			return fmt.Sprintf("%+v", m)
		}
		return ""
	})
}

// A shardMover moves random shards to random nodes until it is stopped.
type shardMover struct {
	done  chan struct{}
	wg    sync.WaitGroup
	moves int
}

const moverPause = 30 * time.Millisecond

func startShardMover(c *cluster, seed uint64) *shardMover {
	m := &shardMover{done: make(chan struct{})}
	r := rand.New(rand.NewPCG(seed, 0))
	shards := len(c.nodes[0].mustStatus().Shards)
	m.wg.Go(func() {
		for {
			select {
			case <-m.done:
				return
			case <-time.After(moverPause):
			}
			via, to := c.nodes[r.IntN(len(c.nodes))], c.nodes[r.IntN(len(c.nodes))]
			// This fails if the shard is already moving or already on that node.
			v, err := via.do("TROUPE", "MOVE", strconv.Itoa(r.IntN(shards)), to.name)
			if err == nil && v.Kind != client.Error {
				m.moves++
			}
		}
	})
	c.t.Cleanup(m.stop)
	return m
}

func (m *shardMover) stop() {
	select {
	case <-m.done:
	default:
		close(m.done)
		m.wg.Wait()
	}
}

// TestClusterWhileShardsMove runs several kinds of client against all nodes, first during random shard moves and then
// while a node joins and is drained.
func TestClusterWhileShardsMove(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	seed := testSeed(t)
	c := startCluster(t, 3)
	mover := startShardMover(c, seed)
	until := time.Now().Add(*churn)
	var wg sync.WaitGroup
	wg.Go(func() { checkPipelineOrder(t, c, until) })
	wg.Go(func() { checkClusterModeDuringMoves(t, c, until) })
	recorded := checkHistoriesDuring(t, c, seed, func() { time.Sleep(time.Until(until)) })
	wg.Wait()
	mover.stop()
	t.Logf("%d histories, %d manual moves", recorded, mover.moves)
	if mover.moves == 0 {
		t.Error("no manual move succeeded")
	}
	checkHistoriesDuring(t, c, seed+1000, func() {
		c.start(c.addNode())
		c.awaitBalanced(c.nodes...)
		c.nodes[0].mustDo("TROUPE", "DRAIN", c.nodes[3].name)
		c.awaitDrained(c.nodes[0], c.nodes[3])
	})
}

// movingModel extends model for shard moves: EXEC may abort without a write, because a watched key counts as changed
// once its shard has moved.
func movingModel() porcupine.Model {
	m := model
	m.Step = func(s, input, output any) (bool, any) {
		next, o := s.(state), input.(operation)
		if o.kind == multiExec && output == null && next.watch[o.client] != 0 {
			next.watch[o.client] = 0
			return true, next
		}
		return model.Step(s, input, output)
	}
	return m
}

// checkHistoriesDuring records and checks histories on the first three nodes until action returns.
func checkHistoriesDuring(t *testing.T, c *cluster, seed uint64, action func()) (recorded int) {
	t.Helper()
	addrs := []string{c.nodes[0].addr(), c.nodes[1].addr(), c.nodes[2].addr()}
	done := make(chan struct{})
	go func() {
		defer close(done)
		action()
	}()
	for ; ; recorded++ {
		select {
		case <-done:
			if recorded > 0 {
				return recorded
			}
		default:
		}
		first := seed + uint64(recorded)
		h := recordClusterHistory(t, addrs, first)
		result, info := porcupine.CheckOperationsVerbose(movingModel(), h, checkerTimeout)
		if result != porcupine.Ok {
			t.Errorf("history of -seed %d: %s", first, result)
			explainFailure(t, withPending(movingModel(), func(s state, input any) state {
				s.run(input.(operation))
				return s
			}), h)
			if *visualize != "" {
				_ = porcupine.VisualizePath(movingModel(), info, *visualize)
			}
			<-done
			return recorded
		}
	}
}

// recordClusterHistory runs concurrent clients, spread over the nodes at addrs, and returns their history.
func recordClusterHistory(t *testing.T, addrs []string, seed uint64) []porcupine.Operation {
	t.Helper()
	ctx := testContext(t)
	loadHistoryLibrary(t, addrs[0])
	keys := spreadKeys(fmt.Sprintf("%x:", seed), historyKeys, 16)
	start := time.Now()
	var wg sync.WaitGroup
	clients := make([]*historyClient, historyClients)
	for i := range clients {
		clients[i] = &historyClient{
			ctx: ctx, id: i, keys: keys, start: start, rand: rand.New(rand.NewPCG(seed, uint64(i))),
			client: redis.NewClient(&redis.Options{
				Addr: addrs[i%len(addrs)], PoolSize: 1, Protocol: 2 + i%2, MaxRetries: -1, ReadTimeout: waitTimeout,
				ContextTimeoutEnabled: true,
			}),
		}
		defer clients[i].client.Close()
		if err := clients[i].client.Ping(ctx).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range clients {
		wg.Go(c.run)
	}
	wg.Wait()
	var all []porcupine.Operation
	for _, c := range clients {
		if c.err != nil {
			t.Fatalf("client %d: %v", c.id, c.err)
		}
		all = append(all, c.history...)
	}
	if err := clients[0].client.Del(ctx, keys...).Err(); err != nil {
		t.Fatal(err)
	}
	return all
}
