package server_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// A message precedes everything that happens after its publisher's reply, on any node.
func TestMessagesDoNotFollowTheirReplies(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, portable bool) {
		c := newPubsubCluster(t, 3, 3, portable)
		sub, publishers := c.dial(0), []*respClient{c.dial(0), c.dial(1), c.dial(2)}
		sub.do("SUBSCRIBE ch", "subscribe ch :1")
		for i := range 900 {
			switch p := publishers[i%3]; i / 3 % 3 {
			case 0:
				p.do(fmt.Sprint("PUBLISH ch ", i), ":1")
			case 1:
				p.send("MULTI", fmt.Sprint("DEL a b ", i), fmt.Sprint("PUBLISH ch ", i), "EXEC")
				p.expect("+OK", "+QUEUED", "+QUEUED", ":0 :1")
			default:
				p.do(fmt.Sprint(`EVAL "return redis.call('PUBLISH', 'ch', KEYS[1])" 1 `, i), ":1")
			}
			sub.do("PING x", fmt.Sprint("message ch ", i), "pong x")
		}
	})
}

func TestSubscriptionChangesPrecedeExecAndReset(t *testing.T) {
	t.Parallel()
	c := newPubsubCluster(t, 3, 3, false)
	sub, p := c.dial(0), c.dial(1)
	for range 200 {
		sub.send("MULTI", "SUBSCRIBE ch", "EXEC")
		sub.expect("+OK", "+QUEUED", "subscribe ch :1")
		p.do("PUBLISH ch x", ":1")
		sub.do("RESET", "message ch x", "+RESET")
		p.do("PUBLISH ch x", ":0")
	}
}

func TestBurstOfLargeMessagesLosesNothing(t *testing.T) {
	slowtest.Skip(t)
	c := newPubsubCluster(t, 2, 2, false)
	c.dial(1).do("SUBSCRIBE large", "subscribe large :1")
	sub := c.dial(1)
	sub.do("SUBSCRIBE small", "subscribe small :1")
	expect(t, c.clients[0], "1", "EVAL", `local text = string.rep('x', 2 ^ 20)
		for i = 1, 80 do redis.call('PUBLISH', 'large', text) end
		return redis.call('PUBLISH', 'small', 'done')`, 0)
	sub.expect("message small done")
}

// If a node stalls for so long that messages for it are dropped, exactly their subscribers are disconnected.
func TestSubscriberThatMissesAMessageIsDisconnected(t *testing.T) {
	slowtest.Skip(t)
	c := newPubsubCluster(t, 2, 2, false)
	c.dial(1).do("SUBSCRIBE large", "subscribe large :1")
	missing, other, p := c.dial(1), c.dial(1), c.dial(0)
	missing.do("PSUBSCRIBE miss*", "psubscribe miss* :1")
	other.do("SUBSCRIBE other", "subscribe other :1")
	p.do("PUBLISH other before", ":1")
	resume, loops := make(chan struct{}), eventloop.Loops(c.nodes[1].Driver())
	if len(loops) == 0 {
		t.Skip("the portable driver has no event loops to stall")
	}
	for _, post := range loops {
		post(func() { <-resume })
	}
	for range 70 {
		c.clients[0].Publish(t.Context(), "large", strings.Repeat("x", 1<<20))
	}
	c.clients[0].Publish(t.Context(), "missed", "x")
	close(resume)
	if rest, err := io.ReadAll(missing.in); len(rest) > 0 || err != nil {
		t.Fatalf("got %q and error %v instead of a closed connection", rest, err)
	}
	p.do("PUBLISH other after", ":1")
	other.expect("message other before", "message other after")
}

func TestMessagesOfAScriptAreLimited(t *testing.T) {
	t.Parallel()
	c := newPubsubCluster(t, 1, 1, false).clients[0]
	expect(t, c, "OK", "CONFIG", "SET", "proto-max-reply-len", "2mb")
	got := do(t, c, "EVAL", "for i = 1, 100 do redis.call('PUBLISH', 'ch', string.rep('x', 1e5)) end", 0)
	if !strings.Contains(got, "(proto-max-reply-len); nothing was done") {
		t.Errorf("got %q", got)
	}
}
