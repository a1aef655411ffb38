package commands_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/reply"
)

// testTimeout is how long a test waits for an expected event.
const testTimeout = 20 * time.Second

// startNode starts a node. If portable is true, it uses the portable network driver instead of epoll.
func startNode(t *testing.T, portable bool) *server.Node {
	t.Helper()
	cfg := servertest.Config(t)
	cfg.Portable, cfg.Shards = portable, 4
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return node
}

// eachDriver runs f once with each network driver: the native event loops and the portable fallback.
func eachDriver(t *testing.T, f func(t *testing.T, node *server.Node)) {
	for name, portable := range map[string]bool{"native": false, "portable": true} {
		t.Run(name, func(t *testing.T) {
			node := startNode(t, portable)
			t.Cleanup(node.Stop)
			f(t, node)
		})
	}
}

// rawClient is a test client that reads RESP directly.
type rawClient struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

func dial(t *testing.T, node *server.Node) *rawClient {
	t.Helper()
	c, err := net.Dial("tcp", node.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(testTimeout))
	return &rawClient{c, t, bufio.NewReader(c)}
}

// resp3 switches the client to RESP3.
func (c *rawClient) resp3() *rawClient {
	c.t.Helper()
	c.send("HELLO 3")
	c.read()
	return c
}

func (c *rawClient) send(lines ...string) {
	c.t.Helper()
	if _, err := io.WriteString(c, strings.Join(lines, "\r\n")+"\r\n"); err != nil {
		c.t.Fatal(err)
	}
}

// read reads one reply and flattens its elements into a single space-separated string.
func (c *rawClient) read() string {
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
	count := v.Len
	if v.Kind == '%' {
		count /= 2
	}
	elements := []string{string(v.Kind) + strconv.Itoa(count)}
	for range v.Len {
		elements = append(elements, c.read())
	}
	return strings.Join(elements, " ")
}

func (c *rawClient) expect(want ...string) {
	c.t.Helper()
	for _, w := range want {
		if got := c.read(); got != w {
			c.t.Fatalf("got %q, want %q", got, w)
		}
	}
}

// do sends a command and checks its reply.
func (c *rawClient) do(command, want string) {
	c.t.Helper()
	c.send(command)
	c.expect(want)
}

func TestOneReplyPerChannelOrPattern(t *testing.T) {
	eachDriver(t, func(t *testing.T, node *server.Node) {
		c := dial(t, node)
		c.send("SUBSCRIBE a b a", "PSUBSCRIBE a* b*", "SSUBSCRIBE s", "UNSUBSCRIBE b x", "UNSUBSCRIBE", "UNSUBSCRIBE",
			"PUNSUBSCRIBE", "SUNSUBSCRIBE", "PING")
		c.expect("*3 subscribe a :1", "*3 subscribe b :2", "*3 subscribe a :2",
			"*3 psubscribe a* :3", "*3 psubscribe b* :4", "*3 ssubscribe s :1",
			"*3 unsubscribe b :3", "*3 unsubscribe x :3", "*3 unsubscribe a :2", "*3 unsubscribe nil :2",
			"*3 punsubscribe a* :1", "*3 punsubscribe b* :0", "*3 sunsubscribe s :0", "+PONG")
	})
}

func TestMessages(t *testing.T) {
	eachDriver(t, func(t *testing.T, node *server.Node) {
		resp2, resp3, p := dial(t, node), dial(t, node).resp3(), dial(t, node)
		resp2.do("SUBSCRIBE ch", "*3 subscribe ch :1")
		resp3.do("SUBSCRIBE ch", ">3 subscribe ch :1")
		resp3.do("PSUBSCRIBE c?", ">3 psubscribe c? :2")
		resp3.do("PSUBSCRIBE *", ">3 psubscribe * :3")
		resp3.do("SSUBSCRIBE ch", ">3 ssubscribe ch :1")
		p.do("PUBLISH ch hi", ":4")
		resp2.expect("*3 message ch hi")
		resp3.expect(">3 message ch hi", ">4 pmessage c? ch hi", ">4 pmessage * ch hi")
		p.do("SPUBLISH ch hi", ":1")
		resp3.expect(">3 smessage ch hi")
		p.do("PUBLISH none hi", ":1")
		resp3.expect(">4 pmessage * none hi")
		p.do("PUBSUB NUMSUB ch none", "*4 ch :2 none :0")
		p.do("PUBSUB NUMPAT", ":2")
		p.do("PUBSUB SHARDNUMSUB ch", "*2 ch :1")
	})
}

// A publisher that is subscribed to the channel receives its own message after the reply to PUBLISH, and any message
// published earlier before it.
func TestOwnMessageFollowsTheReply(t *testing.T) {
	eachDriver(t, func(t *testing.T, node *server.Node) {
		c, p := dial(t, node).resp3(), dial(t, node)
		c.do("SUBSCRIBE ch", ">3 subscribe ch :1")
		for i := range 50 {
			p.do(fmt.Sprintf("PUBLISH ch other%d", i), ":1")
			c.send("PUBLISH ch own")
			c.expect(fmt.Sprintf(">3 message ch other%d", i), ":1", ">3 message ch own")
		}
	})
}

func TestMessageIsDeliveredBeforeUnsubscribeReply(t *testing.T) {
	eachDriver(t, func(t *testing.T, node *server.Node) {
		c, p := dial(t, node), dial(t, node)
		for _, end := range []struct{ command, reply string }{
			{"UNSUBSCRIBE ch", "*3 unsubscribe ch :0"}, {"UNSUBSCRIBE", "*3 unsubscribe ch :0"}, {"RESET", "+RESET"},
		} {
			for range 30 {
				c.do("SUBSCRIBE ch", "*3 subscribe ch :1")
				p.do("PUBLISH ch x", ":1")
				c.send(end.command)
				c.expect("*3 message ch x", end.reply)
				p.do("PUBLISH ch x", ":0")
			}
		}
	})
}

func TestMessagesAreDeliveredWithClientReplyOff(t *testing.T) {
	node := startNode(t, false)
	defer node.Stop()
	c, p := dial(t, node).resp3(), dial(t, node)
	c.send("CLIENT REPLY OFF", "SUBSCRIBE ch", "PUBLISH ch own", "GET k")
	c.expect(">3 subscribe ch :1", ">3 message ch own")
	p.do("PUBLISH ch other", ":1")
	c.expect(">3 message ch other")
}

func TestPublishInTransactionsAndScripts(t *testing.T) {
	eachDriver(t, func(t *testing.T, node *server.Node) {
		c, p := dial(t, node), dial(t, node)
		c.do("SUBSCRIBE ch", "*3 subscribe ch :1")
		p.send("MULTI", "PUBLISH ch one", "SET k v", "PUBLISH ch two", "EXEC")
		p.expect("+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3 :1 +OK :1")
		c.expect("*3 message ch one", "*3 message ch two")
		p.send("MULTI", "PUBLISH ch never", "DISCARD", "PUBLISH ch after")
		p.expect("+OK", "+QUEUED", "+OK", ":1")
		c.expect("*3 message ch after")
		subscribedPublisher := dial(t, node).resp3()
		subscribedPublisher.send("SUBSCRIBE ch", "MULTI", "PUBLISH ch in", "EXEC", "PING")
		subscribedPublisher.expect(">3 subscribe ch :1", "+OK", "+QUEUED", "*1 :2")
		got := subscribedPublisher.read() + " " + subscribedPublisher.read()
		if got != ">3 message ch in +PONG" && got != "+PONG >3 message ch in" {
			t.Errorf("got %q", got)
		}
	})
}

// Each subscriber receives every publisher's messages, complete and in order.
func TestPerPublisherOrdering(t *testing.T) {
	eachDriver(t, func(t *testing.T, node *server.Node) {
		const publishers, messages, listeners = 6, 400, 6
		var wg sync.WaitGroup
		for i := range listeners {
			client := redis.NewClient(&redis.Options{
				Addr: node.Addr().String(), Protocol: 2 + i%2, ReadTimeout: testTimeout,
			})
			t.Cleanup(func() { client.Close() })
			sub := client.Subscribe(t.Context(), "ch")
			if i%3 == 0 {
				sub = client.PSubscribe(t.Context(), "c*")
			}
			if _, err := sub.Receive(t.Context()); err != nil {
				t.Fatal(err)
			}
			wg.Go(func() { checkMessageOrder(t, sub, publishers, messages) })
		}
		for p := range publishers {
			wg.Go(func() { publishAll(t, node, p, messages) })
		}
		wg.Wait()
	})
}

func checkMessageOrder(t *testing.T, sub *redis.PubSub, publishers, messages int) {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	next := make([]int, publishers)
	for range publishers * messages {
		m, err := sub.ReceiveMessage(ctx)
		if err != nil {
			t.Error(err)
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
}

// publishAll publishes numbered messages in pipelines of 16.
func publishAll(t *testing.T, node *server.Node, p, messages int) {
	client := redis.NewClient(&redis.Options{Addr: node.Addr().String(), ReadTimeout: testTimeout})
	defer client.Close()
	for n := 0; n < messages; {
		pipe := client.Pipeline()
		for range 16 {
			if n < messages {
				pipe.Publish(t.Context(), "ch", fmt.Sprintf("%d:%d", p, n))
				n++
			}
		}
		if _, err := pipe.Exec(t.Context()); err != nil {
			t.Error(err)
			return
		}
	}
}

// A subscriber that does not read is disconnected, without affecting the publisher or other subscribers.
func TestSlowSubscriberIsDisconnected(t *testing.T) {
	slowtest.Skip(t)
	for name, limit := range map[string]string{"hard": "2mb 0 0", "soft": "0 1mb 0"} {
		t.Run(name, func(t *testing.T) {
			eachDriver(t, func(t *testing.T, node *server.Node) {
				slow, p := dial(t, node), dial(t, node)
				p.send("*4\r\n$6\r\nCONFIG\r\n$3\r\nSET\r\n$26\r\nclient-output-buffer-limit\r\n" +
					fmt.Sprintf("$%d\r\npubsub %s", len("pubsub "+limit), limit))
				p.expect("+OK")
				slow.do("SUBSCRIBE ch", "*3 subscribe ch :1")
				healthy := dial(t, node)
				healthy.do("SUBSCRIBE ch", "*3 subscribe ch :1")
				message := strings.Repeat("x", 60000)
				sent := 0
				for end := time.Now().Add(testTimeout / 2); node.Server.Stats.OutputDisconnects.Load() == 0; sent++ {
					if time.Now().After(end) {
						t.Fatalf("the slow subscriber was not disconnected after %d messages", sent)
					}
					p.send("PUBLISH ch " + message)
					p.read()
					healthy.expect("*3 message ch " + message)
				}
				if n := node.Server.Stats.OutputDisconnects.Load(); n != 1 {
					t.Errorf("%d subscribers were disconnected, want 1", n)
				}
				if got, _ := io.Copy(io.Discard, slow.in); got > int64(sent+1)*int64(len(message)+100) {
					t.Errorf("the slow subscriber received %d bytes", got)
				}
				for range 1000 {
					p.send("PUBLISH ch x")
					if p.read() == ":1" {
						return
					}
				}
				t.Error("the slow subscriber is still subscribed")
			})
		})
	}
}

func TestKeyspaceEvents(t *testing.T) {
	eachDriver(t, func(t *testing.T, node *server.Node) {
		c, p := dial(t, node), dial(t, node)
		p.do("SET k before", "+OK")
		c.do("PSUBSCRIBE __key*", "*3 psubscribe __key* :1")
		c.do("SUBSCRIBE ch", "*3 subscribe ch :2")
		p.do("SET k silent", "+OK")
		p.do("CONFIG SET notify-keyspace-events KEA", "+OK")
		for range 20 {
			p.send("SELECT 3", "SET k v", "PUBLISH ch next", "SELECT 0", "DEL k", "MSET a 1 b 2")
			p.expect("+OK", "+OK", ":1", "+OK")
			p.read()
			p.expect("+OK")
			c.expect("*4 pmessage __key* __keyspace@3__:k set", "*4 pmessage __key* __keyevent@3__:set k",
				"*3 message ch next")
			if line := c.read(); line == "*4 pmessage __key* __keyspace@0__:k del" { // k exists only in the first round
				c.expect("*4 pmessage __key* __keyevent@0__:del k", "*4 pmessage __key* __keyspace@0__:a set")
			} else if line != "*4 pmessage __key* __keyspace@0__:a set" {
				t.Fatalf("got %q", line)
			}
			c.expect("*4 pmessage __key* __keyevent@0__:set a",
				"*4 pmessage __key* __keyspace@0__:b set", "*4 pmessage __key* __keyevent@0__:set b")
		}
		p.do("CONFIG SET notify-keyspace-events Ex", "+OK")
		p.send("SET k v PX 1")
		p.expect("+OK")
		c.expect("*4 pmessage __key* __keyevent@0__:expired k")
	})
}

func TestNoSubscriptionOrGoroutineLeaks(t *testing.T) {
	before := runtime.NumGoroutine()
	for _, portable := range []bool{false, true} {
		node := startNode(t, portable)
		var clients []*rawClient
		for i := range 20 {
			c := dial(t, node)
			c.do("SUBSCRIBE ch", "*3 subscribe ch :1")
			c.do(fmt.Sprintf("PSUBSCRIBE p%d*", i), fmt.Sprintf("*3 psubscribe p%d* :2", i))
			clients = append(clients, c)
		}
		p := dial(t, node)
		p.do("PUBLISH ch x", ":20")
		for _, c := range clients {
			c.Close()
		}
		for end := time.Now().Add(testTimeout); ; {
			clients, channels, patterns, shards := node.Info.Hub.Counts()
			if clients+channels+patterns+shards == 0 {
				break
			}
			if time.Now().After(end) {
				t.Fatal("subscriptions remain after their clients have disconnected")
			}
		}
		p.do("PUBLISH ch x", ":0")
		p.Close()
		node.Stop()
	}
	for end := time.Now().Add(testTimeout); runtime.NumGoroutine() > before; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d goroutines are running, want at most %d", runtime.NumGoroutine(), before)
		}
	}
}
