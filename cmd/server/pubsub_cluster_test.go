package server_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/shard/reply"
)

// pubsubTimeout bounds waits in the pub/sub tests.
const pubsubTimeout = 20 * time.Second

// pubsubCluster is an in-process cluster whose topology the test controls.
type pubsubCluster struct {
	t       testing.TB
	nodes   []*server.Node
	clients []*redis.Client
	topo    topology.Topology
	members []topology.Member // includes nodes that have not joined yet
	loops   int
	refused [3]uint64 // per node: connections refused before the cluster was fully connected
}

// newPubsubCluster starts n nodes. The members parameter is how many of them initially form the cluster.
func newPubsubCluster(t testing.TB, n, members int, portable bool) *pubsubCluster {
	t.Helper()
	const shards = 8
	loops := servertest.Config(t).Loops
	if portable {
		loops = 1 // the portable driver has one connection per peer
	}
	c := &pubsubCluster{t: t, loops: loops, topo: topology.Topology{
		Slots: topology.EvenSlots(shards), Epoch: 2, ClusterID: strings.Repeat("01", 20), ClusterName: "pubsub",
		Assignments: make([]topology.Assignment, shards),
	}}
	for i := range c.topo.Assignments {
		c.topo.Assignments[i] = topology.Assignment{Primary: topology.MemberNumber(i%members + 1), Epoch: 1}
	}
	var catalog servertest.Catalog
	for i := range n {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		cfg := servertest.Config(t)
		catalog.Install(&cfg)
		cfg.Shards, cfg.Loops, cfg.PeerListener, cfg.Portable = shards, c.loops, l, portable
		node, err := server.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(node.Stop)
		c.nodes = append(c.nodes, node)
		client := redis.NewClient(&redis.Options{
			Addr: node.Addr().String(), MaxRetries: -1, Protocol: 2 + i%2, ReadTimeout: clusterTimeout,
		})
		t.Cleanup(func() { client.Close() })
		c.clients = append(c.clients, client)
		c.members = append(c.members, topology.Member{
			Number: topology.MemberNumber(i + 1), IncarnationID: topology.IncarnationID(i + 1),
			ID: fmt.Sprintf("%040d", i+1), Name: fmt.Sprint("node", i+1), Host: "127.0.0.1",
			ClientPort: node.Addr().Port, PeerPort: l.Addr().(*net.TCPAddr).Port, Incarnation: uint64(i + 1),
		})
	}
	c.applyTopology(func(topo *topology.Topology) { topo.Members = c.members[:members] })
	c.awaitConnected(members)
	t.Cleanup(func() {
		for i, node := range c.nodes {
			if n := node.Server.Stats.RecoveredPanics.Load(); n > 0 {
				t.Errorf("node %d recovered from %d panics", i+1, n)
			}
			if n := node.Server.PeerNet.Refused() - c.refused[i]; n > 0 {
				t.Errorf("node %d refused %d frames or connections", i+1, n)
			}
		}
	})
	return c
}

// applyTopology changes the topology on all members.
func (c *pubsubCluster) applyTopology(change func(topo *topology.Topology)) {
	c.topo.Epoch++
	c.topo.Members = slices.Clone(c.topo.Members)
	change(&c.topo)
	for i := range c.topo.Members {
		c.applyTopologyOn(i)
	}
}

func (c *pubsubCluster) applyTopologyOn(node int) {
	local := c.topo
	local.Self = topology.MemberNumber(node + 1)
	c.nodes[node].ApplyTopology(&local)
}

// awaitConnected waits until the nodes in c.nodes[:members] are fully connected to each other.
func (c *pubsubCluster) awaitConnected(members int) {
	c.t.Helper()
	for i, node := range c.nodes[:members] {
		loops := c.loops
		c.waitUntil(fmt.Sprintf("the peer connections of node %d", i+1), func() bool {
			up := 0
			for _, l := range node.Server.PeerNet.Links() {
				if l.Up {
					up++
				}
			}
			return up >= (members-1)*loops
		})
		c.refused[i] = node.Server.PeerNet.Refused()
	}
}

func (c *pubsubCluster) waitUntil(desc string, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(pubsubTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("timed out waiting for %s", desc)
		}
	}
}

func (c *pubsubCluster) hub(node int) *pubsub.Hub { return c.nodes[node].Hub() }

// awaitSubscriptionSync waits until every node knows the others' subscriptions. It detects this by publishing to a
// channel without subscribers until the message is no longer forwarded.
func (c *pubsubCluster) awaitSubscriptionSync() {
	c.t.Helper()
	for i, from := range c.clients {
		c.waitUntil("subscription lists to propagate", func() bool {
			before, _ := c.hub(i).PeerMessageCounts()
			if err := from.Publish(c.t.Context(), "no subscribers", "").Err(); err != nil {
				c.t.Fatal(err)
			}
			after, _ := c.hub(i).PeerMessageCounts()
			return after == before
		})
	}
}

// respClient is a minimal client that exposes every reply.
type respClient struct {
	net.Conn
	t  testing.TB
	in *bufio.Reader
}

func (c *pubsubCluster) dial(node int) *respClient {
	c.t.Helper()
	return dialRESP(c.t, c.nodes[node])
}

func dialRESP(t testing.TB, node *server.Node) *respClient {
	t.Helper()
	conn, err := net.Dial("tcp", node.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(2 * pubsubTimeout))
	return &respClient{conn, t, bufio.NewReader(conn)}
}

func (c *respClient) send(lines ...string) {
	c.t.Helper()
	if _, err := io.WriteString(c, strings.Join(lines, "\r\n")+"\r\n"); err != nil {
		c.t.Fatal(err)
	}
}

// readReply reads one reply and returns its elements on a single line.
func (c *respClient) readReply() string {
	c.t.Helper()
	v, err := reply.Read(c.in, math.MaxInt)
	switch {
	case err != nil:
		c.t.Fatal(err)
	case v.Kind == '_':
		return "_"
	case v.Kind == '$' && v.Null():
		return "nil"
	case v.Kind == '$':
		return string(v.Bulk)
	case v.Bulk != nil:
		return string(v.Kind) + string(v.Bulk)
	}
	var elements []string
	for range v.Len {
		elements = append(elements, c.readReply())
	}
	return strings.Join(elements, " ")
}

func (c *respClient) do(command string, want ...string) {
	c.t.Helper()
	c.send(command)
	c.expect(want...)
}

func (c *respClient) expect(want ...string) {
	c.t.Helper()
	for _, s := range want {
		if got := c.readReply(); got != s {
			c.t.Fatalf("got %q, want %q", got, s)
		}
	}
}

func eachDriver(t *testing.T, f func(t *testing.T, portable bool)) {
	for _, portable := range []bool{false, true} {
		t.Run(fmt.Sprintf("portable=%v", portable), func(t *testing.T) { f(t, portable) })
	}
}

func TestPublishReachesSubscribersOnAllNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	eachDriver(t, func(t *testing.T, portable bool) {
		c := newPubsubCluster(t, 3, 3, portable)
		subs, pubs := make([]*respClient, 3), make([]*respClient, 3)
		for i := range 3 {
			subs[i], pubs[i] = c.dial(i), c.dial(i)
			subs[i].do("SUBSCRIBE news", "subscribe news :1")
			subs[i].do(fmt.Sprintf("PSUBSCRIBE n%d* ne*", i), fmt.Sprintf("psubscribe n%d* :2", i), "psubscribe ne* :3")
			subs[i].do("SSUBSCRIBE news", "ssubscribe news :1")
		}
		for i := range 3 {
			pubs[i].do("PUBLISH news hi", ":6")
			for _, s := range subs {
				s.expect("message news hi", "pmessage ne* news hi")
			}
			pubs[i].do("SPUBLISH news part", ":3")
			for _, s := range subs {
				s.expect("smessage news part")
			}
			for to := range 3 {
				pubs[i].do(fmt.Sprintf("PUBLISH n%dx own", to), ":1")
				subs[to].expect(fmt.Sprintf("pmessage n%d* n%dx own", to, to))
			}
			pubs[i].do("PUBLISH other x", ":0")
			pubs[i].do("PUBSUB NUMSUB news other", "news :3 other :0")
			pubs[i].do("PUBSUB SHARDNUMSUB news", "news :3")
			pubs[i].do("PUBSUB NUMPAT", ":4")
			pubs[i].do("PUBSUB CHANNELS", "news")
			pubs[i].do("PUBSUB SHARDCHANNELS n*", "news")
			pubs[i].do("PUBSUB SHARDCHANNELS x*", "")
		}
		// Once an unsubscribe is confirmed, it is also known on every node.
		subs[1].do("UNSUBSCRIBE", "unsubscribe news :2")
		pubs[0].do("PUBLISH news hi", ":5")
		subs[1].expect("pmessage ne* news hi")
		subs[1].send("PUNSUBSCRIBE", "SUNSUBSCRIBE news")
		subs[1].expect("punsubscribe n1* :1", "punsubscribe ne* :0", "sunsubscribe news :0")
		pubs[2].do("PUBLISH news hi", ":4")
		pubs[2].do("SPUBLISH news hi", ":2")
		pubs[2].do("PUBSUB NUMPAT", ":3")
		pubs[2].do("PUBLISH n1x own", ":0")
		subs[0].Close()
		subs[2].Close()
		for _, p := range pubs {
			c.waitUntil("the subscriptions of closed clients to be removed", func() bool {
				p.send("PUBLISH news x", "PUBSUB CHANNELS", "PUBSUB SHARDCHANNELS", "PUBSUB NUMPAT")
				return p.readReply()+p.readReply()+p.readReply()+p.readReply() == ":0:0"
			})
		}
	})
}

// A message is sent once to each node that has subscribers for it, and to no other node.
func TestMessagesGoOnlyToNodesWithSubscribers(t *testing.T) {
	t.Parallel()
	c := newPubsubCluster(t, 3, 3, false)
	c.awaitSubscriptionSync()
	var prev [3]uint64
	expectReceived := func(want ...uint64) {
		t.Helper()
		for i := range 3 {
			c.waitUntil(fmt.Sprintf("%d messages on node %d", want[i], i+1), func() bool {
				_, received := c.hub(i).PeerMessageCounts()
				return received-prev[i] >= want[i]
			})
			_, received := c.hub(i).PeerMessageCounts()
			if received-prev[i] != want[i] {
				t.Fatalf("node %d received %d messages, want %d", i+1, received-prev[i], want[i])
			}
			prev[i] = received
		}
	}
	// resetCounts waits for in-flight messages to arrive and then resets the baseline counts.
	resetCounts := func() {
		c.waitUntil("in-flight messages to arrive", func() bool {
			var inFlight uint64
			for i := range prev {
				sent, received := c.hub(i).PeerMessageCounts()
				prev[i], inFlight = received, inFlight+sent-received
			}
			return inFlight == 0
		})
	}
	resetCounts()
	p := c.dial(0)
	for range 10 {
		p.do("PUBLISH ch x", ":0")
	}
	expectReceived(0, 0, 0)
	a, b := c.dial(1), c.dial(1)
	a.do("SUBSCRIBE ch", "subscribe ch :1")
	b.do("SUBSCRIBE ch", "subscribe ch :1")
	b.do("PSUBSCRIBE c*", "psubscribe c* :2")
	for range 10 {
		p.do("PUBLISH ch x", ":3")
		p.do("PUBLISH d x", ":0")
		p.do("SPUBLISH ch x", ":0")
	}
	expectReceived(0, 10, 0)
	third := c.dial(2)
	third.do("PSUBSCRIBE c?", "psubscribe c? :1")
	p.do("PUBLISH ch x", ":4")
	p.do("PUBLISH chx x", ":1")
	expectReceived(0, 2, 1)
	b.Close()
	a.do("PING", "message ch x") // the reply is preceded by the messages that were already queued
	c.waitUntil("the subscriber count to drop", func() bool { p.send("PUBLISH chx x"); return p.readReply() == ":0" })
	resetCounts()
	p.do("PUBLISH chx x", ":0")
	p.do("PUBLISH ch x", ":2")
	expectReceived(0, 1, 1)
}

func TestPerPublisherOrderAcrossNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	eachDriver(t, func(t *testing.T, portable bool) {
		const publishers, messages = 6, 600
		c := newPubsubCluster(t, 3, 3, portable)
		ctx, cancel := context.WithTimeout(t.Context(), pubsubTimeout)
		defer cancel()
		var wg sync.WaitGroup
		for i := range 6 {
			var sub *redis.PubSub
			switch client := c.clients[i%3]; i / 3 {
			case 0:
				sub = client.Subscribe(ctx, "ch")
			default:
				sub = client.PSubscribe(ctx, "c*")
			}
			t.Cleanup(func() { sub.Close() })
			if _, err := sub.Receive(ctx); err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				var next [publishers]int
				for range publishers * messages {
					m, err := sub.ReceiveMessage(ctx)
					if err != nil {
						t.Errorf("subscriber %d, after %v: %v", i, next, err)
						return
					}
					var p, n int
					fmt.Sscanf(m.Payload, "%d:%d", &p, &n)
					if n != next[p] {
						t.Errorf("publisher %d: got message %d, want %d", p, n, next[p])
						return
					}
					next[p]++
				}
			})
		}
		for p := range publishers {
			wg.Go(func() { publishBursts(ctx, t, c.nodes[p%3], p, messages) })
		}
		wg.Wait()
	})
}

// publishBursts publishes numbered messages in pipelines, some of which are transactions.
func publishBursts(ctx context.Context, t *testing.T, node *server.Node, p, messages int) {
	client := redis.NewClient(&redis.Options{Addr: node.Addr().String(), MaxRetries: -1, ReadTimeout: clusterTimeout})
	defer client.Close()
	conn := client.Conn()
	defer conn.Close()
	for n := 0; n < messages; {
		pipe := conn.Pipeline()
		if n%3 == 1 {
			pipe = conn.TxPipeline()
			pipe.Incr(ctx, "{a}count") // these keys may be on another node
			pipe.Incr(ctx, "{b}count")
		}
		for range min(17, messages-n) {
			pipe.Publish(ctx, "ch", fmt.Sprintf("%d:%d", p, n))
			n++
		}
		replies, err := pipe.Exec(ctx)
		if err != nil {
			t.Error(err)
			return
		}
		if got := replies[len(replies)-1].(*redis.IntCmd).Val(); got != 6 {
			t.Errorf("published to %d subscribers, want 6", got)
		}
	}
}

// Every message published on any node after a subscription is confirmed must be delivered. A message published earlier
// must not arrive before the confirmation.
func TestConfirmedSubscriptionMissesNothing(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	eachDriver(t, func(t *testing.T, portable bool) {
		c := newPubsubCluster(t, 3, 3, portable)
		stop := make(chan struct{})
		var wg, churn sync.WaitGroup
		churn.Go(func() { // constant churn keeps subscription updates in flight
			busy := c.dial(1)
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				busy.send(fmt.Sprintf("SUBSCRIBE busy%d", i), "UNSUBSCRIBE")
				busy.readReply()
				busy.readReply()
			}
		})
		for nodeIndex := range 3 {
			wg.Go(func() {
				sub, pubs := c.dial(nodeIndex), []*respClient{c.dial(0), c.dial(1), c.dial(2)}
				for i := range 120 {
					name := fmt.Sprintf("ch%d:%d", nodeIndex, i%40)
					kind := [...]string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"}[i%3]
					publish, message := "PUBLISH", [...]string{"message", "pmessage " + name, "smessage"}[i%3]
					if kind == "SSUBSCRIBE" {
						publish = "SPUBLISH"
					}
					pubs[i%2].send(publish + " " + name + " early")
					sub.do(kind+" "+name, fmt.Sprintf("%s %s :1", strings.ToLower(kind), name))
					early := pubs[i%2].readReply()
					for _, p := range pubs {
						p.do(publish+" "+name+" late", ":1")
					}
					want := map[string]int{fmt.Sprintf("%s %s late", message, name): len(pubs)}
					// The early message was delivered, possibly after the late messages of other publishers.
					if early == ":1" {
						want[fmt.Sprintf("%s %s early", message, name)]++
					}
					for len(want) > 0 {
						got := sub.readReply()
						if want[got] == 0 {
							t.Errorf("got %q, want %v", got, want)
							return
						}
						if want[got]--; want[got] == 0 {
							delete(want, got)
						}
					}
					unsubscribe := strings.Replace(kind, "SUB", "UNSUB", 1)
					sub.do(unsubscribe, fmt.Sprintf("%s %s :0", strings.ToLower(unsubscribe), name))
					pubs[(i+1)%3].do(publish+" "+name+" gone", ":0")
				}
			})
		}
		wg.Wait()
		close(stop)
		churn.Wait()
	})
}

func TestKeyspaceEventsOfAllShards(t *testing.T) {
	t.Parallel()
	c := newPubsubCluster(t, 3, 3, false)
	ctx := t.Context()
	for _, client := range c.clients {
		if err := client.ConfigSet(ctx, "notify-keyspace-events", "KEA").Err(); err != nil {
			t.Fatal(err)
		}
	}
	subs := []*respClient{c.dial(0), c.dial(1), c.dial(2)}
	for _, s := range subs {
		s.do("PSUBSCRIBE __keyevent*:set", "psubscribe __keyevent*:set :1")
		s.do("SUBSCRIBE __keyspace@0__:k7", "subscribe __keyspace@0__:k7 :2")
	}
	const keys = 60
	for i := range keys {
		if err := c.clients[i%3].Set(ctx, fmt.Sprint("k", i), i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for nodeIndex, s := range subs {
		seen, k7Events := map[string]int{}, 0
		for range keys + 1 {
			switch m := strings.Fields(s.readReply()); {
			case m[0] == "message" && m[2] == "set":
				k7Events++
			case m[0] == "pmessage":
				seen[m[3]]++
			}
		}
		if len(seen) != keys || k7Events != 1 {
			t.Errorf("node %d: got events for %d keys, and %d keyspace events for k7",
				nodeIndex+1, len(seen), k7Events)
		}
	}
	// The events of one shard arrive in order.
	for i := range 30 {
		if err := c.clients[1].Set(ctx, "k7", i, 0).Err(); err != nil {
			t.Fatal(err)
		}
		if err := c.clients[2].Append(ctx, "k7", "x").Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range subs {
		for range 30 {
			s.expect("message __keyspace@0__:k7 set", "pmessage __keyevent*:set __keyevent@0__:set k7",
				"message __keyspace@0__:k7 append")
		}
	}
}

func TestPublishInTransactionsAndScriptsAcrossNodes(t *testing.T) {
	t.Parallel()
	c := newPubsubCluster(t, 3, 3, false)
	ctx := t.Context()
	sub := c.dial(0)
	sub.do("SUBSCRIBE ch", "subscribe ch :1")
	for i, client := range c.clients {
		// With keys on all nodes the transaction runs as a distributed saga. Without keys it runs inline.
		for _, keys := range []int{0, 6} {
			replies, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
				for k := range keys {
					p.Set(ctx, fmt.Sprint("k", k), "v", 0)
				}
				p.Publish(ctx, "ch", fmt.Sprint("one", i))
				p.Publish(ctx, "ch", fmt.Sprint("two", i))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			if n := replies[keys].(*redis.IntCmd).Val(); n != 1 {
				t.Errorf("PUBLISH in EXEC reached %d subscribers, want 1", n)
			}
			sub.expect(fmt.Sprint("message ch one", i), fmt.Sprint("message ch two", i))
			names := []string{}
			for k := range keys {
				names = append(names, fmt.Sprint("k", k))
			}
			script := `for _, k in ipairs(KEYS) do redis.call('SET', k, 'w') end return redis.call('PUBLISH', 'ch', ` +
				`ARGV[1]) + redis.call('PUBLISH', 'none', '')`
			if n, err := client.Eval(ctx, script, names, fmt.Sprint("lua", i)).Int(); err != nil || n != 1 {
				t.Errorf("EVAL: %d, %v", n, err)
			}
			sub.expect(fmt.Sprint("message ch lua", i))
		}
	}
	// A subscription made in a transaction eventually reaches all nodes.
	tx := c.dial(1)
	tx.send("MULTI", "SUBSCRIBE in", "EXEC")
	tx.expect("+OK", "+QUEUED")
	if got := tx.readReply(); got != "subscribe in :1" {
		t.Fatalf("got %q", got)
	}
	p := c.dial(2)
	c.waitUntil("the subscription to reach another node", func() bool {
		p.send("PUBLISH in x")
		return p.readReply() == ":1"
	})
	tx.expect("message in x")
}

// A joining node learns the existing subscriptions, and messages flow to and from it.
func TestJoiningNodeLearnsSubscriptions(t *testing.T) {
	t.Parallel()
	c := newPubsubCluster(t, 3, 2, false)
	sub := c.dial(0)
	const name = "a-channel-with-a-rather-long-name:" // long enough that the subscriptions span several messages
	for i := range 30 {
		names := make([]string, 100)
		for j := range names {
			names[j] = fmt.Sprint(name, 100*i+j)
		}
		sub.send("SUBSCRIBE " + strings.Join(names, " "))
		for range names {
			sub.readReply()
		}
	}
	c.applyTopology(func(topo *topology.Topology) { topo.Members = c.members })
	c.awaitConnected(3)
	p := c.dial(2)
	p.send("PUBLISH " + name + "7 hi")
	p.readReply() // the subscriber count may not be known yet
	sub.expect("message " + name + "7 hi")
	c.awaitSubscriptionSync()
	p.do("PUBLISH "+name+"2999 hi", ":1")
	sub.expect("message " + name + "2999 hi")
	late := c.dial(2)
	late.do("SUBSCRIBE late", "subscribe late :1")
	c.dial(0).do("PUBLISH late x", ":1")
	late.expect("message late x")
	c.dial(1).do("PUBLISH late y", ":1")
	late.expect("message late y")
}

// When a node goes down, its peers forget its subscriptions. They learn them again when it comes back up.
func TestSubscriptionsAreRelearnedAfterPeerReturns(t *testing.T) {
	t.Parallel()
	c := newPubsubCluster(t, 3, 3, false)
	sub, localSub, p := c.dial(2), c.dial(0), c.dial(0)
	sub.do("SUBSCRIBE ch", "subscribe ch :1")
	localSub.do("SUBSCRIBE ch", "subscribe ch :1")
	p.do("PUBLISH ch x", ":2")
	localSub.expect("message ch x")
	sub.expect("message ch x") // read it now, because in-flight messages may be lost when a connection closes
	for range 3 {
		for _, nodeIndex := range []int{0, 1} { // node 3 does not know that it is down
			c.setState(nodeIndex, 2, topology.Down)
		}
		p.do("PUBLISH ch x", ":1")
		localSub.expect("message ch x")
		p.do("PUBSUB NUMSUB ch", "ch :1")
		// SUBSCRIBE does not wait for the node that is down.
		localSub.do("SUBSCRIBE other", "subscribe other :2")
		c.dial(1).do("PUBLISH other x", ":1")
		localSub.expect("message other x")
		localSub.do("UNSUBSCRIBE other", "unsubscribe other :1")
		for _, nodeIndex := range []int{0, 1} {
			c.setState(nodeIndex, 2, topology.Up)
		}
		c.waitUntil("the subscriber on node 3", func() bool {
			p.send("PUBSUB NUMSUB ch")
			return p.readReply() == "ch :2"
		})
		c.awaitConnected(3)
		p.do("PUBLISH ch again", ":2")
		localSub.expect("message ch again")
		sub.expect("message ch again")
	}
}

// When peer connections break and recover, no message is lost, reordered or duplicated, and all nodes eventually know
// all subscriptions.
func TestPubSubOverBrokenConnections(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	c := newPubsubCluster(t, 3, 3, false)
	ctx, cancel := context.WithTimeout(t.Context(), pubsubTimeout)
	defer cancel()
	sub := c.clients[1].Subscribe(ctx, "ch", "end")
	defer sub.Close()
	for range 2 {
		if _, err := sub.Receive(ctx); err != nil {
			t.Fatal(err)
		}
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for _, from := range []int{0, 2} {
		wg.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
					c.clients[from].Publish(ctx, "ch", fmt.Sprintf("%d:%d", from, n))
				}
			}
		})
	}
	wg.Go(func() {
		defer close(stop)
		churn := c.dial(1)
		for i := range 12 {
			a := i % 3
			b := topology.MemberNumber((i+1)%3 + 1)
			c.nodes[a].Server.PeerNet.Suspect(b, true)
			churn.do(fmt.Sprintf("SUBSCRIBE churn%d", i), fmt.Sprintf("subscribe churn%d :%d", i, i+1))
			c.nodes[a].Server.PeerNet.Suspect(b, false)
			time.Sleep(5 * time.Millisecond)
		}
	})
	done := make(chan int)
	go func() {
		defer close(done)
		last := [3]int{-1, -1, -1}
		for {
			m, err := sub.ReceiveMessage(ctx)
			if err != nil {
				t.Error(err)
				return
			}
			if m.Channel == "end" {
				return
			}
			var p, n int
			fmt.Sscanf(m.Payload, "%d:%d", &p, &n)
			if n != last[p]+1 {
				t.Errorf("publisher %d: message %d after %d", p, n, last[p])
			}
			last[p] = n
		}
	}()
	wg.Wait()
	c.awaitConnected(3)
	c.awaitSubscriptionSync()
	for nodeIndex := range 3 {
		p := c.dial(nodeIndex)
		for i := range 12 {
			c.waitUntil("the new subscriptions to propagate", func() bool {
				p.send(fmt.Sprintf("PUBLISH churn%d x", i))
				return p.readReply() == ":1"
			})
		}
	}
	c.clients[0].Publish(ctx, "end", "")
	<-done
}

// setState changes the state that one node's topology records for another node.
func (c *pubsubCluster) setState(observer, subject int, state topology.State) {
	c.topo.Epoch++
	c.topo.Members = slices.Clone(c.topo.Members)
	c.topo.Members[subject].State = state
	c.applyTopologyOn(observer)
}

// A member that is marked up but does not respond delays SUBSCRIBE, but not indefinitely.
func TestSubscribeDoesNotWaitForUnresponsiveNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	c := newPubsubCluster(t, 2, 2, false)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })
	third := topology.Member{
		Number: 3, ID: fmt.Sprintf("%040d", 3), Name: "silent", Host: "127.0.0.1",
		PeerPort: silent.Addr().(*net.TCPAddr).Port, Incarnation: 3,
	}
	c.topo.Epoch++
	c.topo.Members = append(slices.Clone(c.topo.Members), third)
	c.applyTopologyOn(0)
	c.applyTopologyOn(1)
	sub, p := c.dial(0), c.dial(1)
	sub.do("SUBSCRIBE a", "subscribe a :1")
	for i := range 50 {
		sub.do(fmt.Sprintf("SUBSCRIBE a%d", i), fmt.Sprintf("subscribe a%d :%d", i, i+2))
		p.do(fmt.Sprintf("PUBLISH a%d x", i), ":1")
		sub.expect(fmt.Sprintf("message a%d x", i))
	}
}
