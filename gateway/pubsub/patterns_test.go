package pubsub_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
)

// psubscribe subscribes to n patterns, each made from the format and its number.
func (c *rawClient) psubscribe(format string, n int) {
	c.t.Helper()
	for i := range n {
		c.do("PSUBSCRIBE "+fmt.Sprintf(format, i), fmt.Sprintf("*3 psubscribe "+format+" :%d", i, i+1))
	}
}

func TestHeavyUserDoesNotHarmOthers(t *testing.T) {
	eachDriver(t, func(t *testing.T, g *server.Gateway) {
		admin, victim, prefixes := dial(t, g), dial(t, g), dial(t, g)
		admin.do("ACL SETUSER attacker on >pw +psubscribe allchannels", "+OK")
		admin.do("CONFIG SET notify-keyspace-events KA", "+OK")
		attack := func(format string, n int) *rawClient {
			c := dial(t, g)
			c.do("AUTH attacker pw", "+OK")
			c.psubscribe(format, n)
			return c
		}
		full := attack("*a%d*", 1024)
		full.send("PSUBSCRIBE *more*")
		if got := full.read(); !strings.HasPrefix(got, "-ERR too many pattern subscriptions") {
			t.Fatalf("got %q beyond the quota", got)
		}
		full.do("PSUBSCRIBE cheap*", "*3 psubscribe cheap* :1025")
		victim.psubscribe("__keyspace@*__:order%d*", 1)
		prefixes.psubscribe("orders.%d.*", 2000)
		admin.do("SET "+strings.Repeat("k", 300)+" 1", "+OK")
		if _, err := io.Copy(io.Discard, full.in); err != nil {
			t.Fatalf("the heaviest subscriber was not disconnected: %v", err)
		}
		// Each of these connections has far fewer patterns than the application's.
		for i := range 20 {
			attack("*"+strings.Repeat("?", 100)+fmt.Sprint("b", i, "-%d*"), 2)
		}
		admin.do("PUBLISH orders.7."+strings.Repeat("a", 300)+" x", ":1")
		prefixes.expect("*4 pmessage orders.7.* orders.7." + strings.Repeat("a", 300) + " x")
		admin.do("SET order0 1", "+OK")
		victim.expect("*4 pmessage __keyspace@*__:order0* __keyspace@0__:order0 set")
	})
}

func TestPipelineOfExpensiveMessagesKeepsItsOrder(t *testing.T) {
	eachDriver(t, func(t *testing.T, g *server.Gateway) {
		p, publish := dial(t, g), "PUBLISH "+strings.Repeat("a", 1000)
		dial(t, g).psubscribe("*b%d*", 50)
		p.send(publish+" x", "PING", publish+"b7 x", "CLIENT REPLY SKIP", publish+" x", publish+"b17 x", "PING")
		p.expect(":0", "+PONG", ":1", ":2", "+PONG")
	})
}
