package session_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
)

// noEffects discards keyspace events.
type noEffects struct{}

func (noEffects) Notify(engine.Event) {}

// client drives a session directly, without a socket.
type client struct {
	session eventloop.Session
	conn    *eventloop.Conn
	server  *session.Server
	worker  any
	tick    func()
}

func newClient(t testing.TB) *client { return newClientWithColdKeys(t, 0) }

// newClientWithColdKeys returns a client of a new node that enables prefetching once it holds coldKeys keys.
func newClientWithColdKeys(t testing.TB, coldKeys int) *client {
	t.Helper()
	node, err := coordinator.Start(coordinator.Options{
		Clock:  clock.System(),
		Shards: 16, Seed: 1, Locals: session.Specs(session.Commands),
		Observers: shardtable.Observers{Effects: noEffects{}},
		Config:    engine.DefaultConfig(), Logger: slog.New(slog.DiscardHandler),
		ColdKeys: coldKeys,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	for _, shard := range node.Shards.All() { // wait for the shards to finish starting
		for !shard.TryLock() {
			runtime.Gosched()
		}
		shard.Unlock()
	}
	server := session.NewServer(session.Options{
		Env: node.Env, Admission: admission.NewController(node.Env.Shards, node.Env.Clock),
		Lease:   admission.NewLease(node.Env.Clock),
		Loading: &admission.Loading{}, Membership: &control.Membership{}, Clients: &session.Clients{},
		Stats: &stats.Counters{},
	})
	server.Admission.SetLimits(&admission.Limits{
		Access: openAccess(), MaxClients: 1, MaxBulk: 1 << 20, MaxQuery: 1 << 20,
		Slow: stats.SlowLimits{Micros: 10000, ArgLimits: stats.DefaultArgLimits},
	})
	c := &client{conn: &eventloop.Conn{Remote: "127.0.0.1:1"}, server: server, worker: server.NewWorker()}
	c.tick = func() { node.Shards.Tick(time.Now().UnixMilli(), 0) }
	if c.session = server.Ports.Main.Open(c.conn, c.worker); c.session == nil {
		t.Fatalf("connection rejected: %s", c.conn.W.Buf)
	}
	return c
}

// run simulates one event loop iteration. It processes the input and returns the replies.
func (c *client) run(in []byte) []byte {
	c.conn.W.Buf = c.conn.W.Buf[:0]
	for len(in) > 0 {
		n := c.session.Data(in)
		if n == 0 {
			panic("no command was consumed: " + string(in))
		}
		in = in[n:]
	}
	c.server.EndIteration(c.worker)
	return c.conn.W.Buf
}

// hotRequests lists the performance-critical requests and their replies.
var hotRequests = []struct {
	name, request, reply string
}{
	{"SET", encodeLine("SET key:1 value"), "+OK\r\n"},
	{"GET", encodeLine("GET key:1"), "$5\r\nvalue\r\n"},
	{"INCR", encodeLine("INCR n"), ":"},
	{"HSET", encodeLine("HSET h f v"), ":0\r\n"},
	{"ZADD", encodeLine("ZADD z 1 a"), ":0\r\n"},
	{"SADD", encodeLine("SADD s a"), ":0\r\n"},
	{"MSET", encodeLine("MSET a 1 b 2 c 3 d 4"), "+OK\r\n"},
	{"MGET", encodeLine("MGET a b c d"), "*4\r\n$1\r\n1\r\n$1\r\n2\r\n"},
	{
		"EXEC", encodeLine("MULTI") + encodeLine("SET a 1") + encodeLine("INCR n") + encodeLine("GET b") +
			encodeLine("SET c 3") +
			encodeLine("EXEC"),
		"+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*4\r\n+OK\r\n:",
	},
}

func encodeLine(line string) string {
	args := strings.Fields(line)
	out := fmt.Sprintf("*%d\r\n", len(args))
	for _, arg := range args {
		out += fmt.Sprintf("$%d\r\n%s\r\n", len(arg), arg)
	}
	return out
}

func TestHotCommandsDoNotAllocate(t *testing.T) {
	c := newClient(t)
	for _, h := range hotRequests {
		in := []byte(h.request)
		c.run(in) // warm up; the first run may allocate
		if got := string(c.run(in)); !strings.HasPrefix(got, h.reply) {
			t.Fatalf("%s replied %q, want %q", h.name, got, h.reply)
		}
		if got := testing.AllocsPerRun(100, func() { c.run(in) }); got != 0 {
			t.Errorf("%s allocates %v times", h.name, got)
		}
	}
}

func TestPipelinesDoNotAllocate(t *testing.T) {
	c := newClientWithColdKeys(t, -1)
	in := []byte(strings.Repeat(encodeLine("SET key:1 value")+encodeLine("GET key:1")+encodeLine("INCR n"), 20))
	c.run(in)
	if got := testing.AllocsPerRun(100, func() { c.run(in) }); got != 0 {
		t.Errorf("a pipeline allocates %v times", got)
	}
}

func TestPrefetchAcrossClientsDoesNotAllocate(t *testing.T) {
	c := newClientWithColdKeys(t, -1)
	if !c.server.Shards.ShouldPrefetch.Load() {
		t.Fatal("prefetching is not enabled")
	}
	in := []byte(encodeLine("SET key:1 value"))
	list := []eventloop.Input{{Session: c.session, In: in}, {Session: c.session, In: []byte(encodeLine("GET key:2"))}}
	prefetchAndRun := func() {
		c.server.Prefetch(c.worker, list)
		c.run(in)
	}
	prefetchAndRun()
	if got := testing.AllocsPerRun(100, prefetchAndRun); got != 0 {
		t.Errorf("prefetching for two clients allocates %v times", got)
	}
}

func BenchmarkHot(b *testing.B) {
	for _, h := range hotRequests {
		b.Run(h.name, func(b *testing.B) {
			c := newClient(b)
			in := []byte(h.request)
			c.run(in)
			b.ReportAllocs()
			for b.Loop() {
				c.run(in)
			}
		})
	}
}

// openAccess returns access settings that contain only the default user.
func openAccess() admission.Access {
	users, _ := acl.Read(nil, acl.Stored{})
	return admission.Access{Users: users}
}

// BenchmarkUsers measures the cost of ACL rules on a pipeline of 16 GETs.
func BenchmarkUsers(b *testing.B) {
	for _, rules := range []string{"on", "-@dangerous", "-@dangerous resetkeys ~other:* ~app:*"} {
		b.Run(rules, func(b *testing.B) {
			c, in := newClient(b), []byte(strings.Repeat(encodeLine("GET app:1"), 16))
			applyACLRules(b, c, rules)
			for b.Loop() {
				c.run(in)
			}
		})
	}
}

func TestACLRulesDoNotAllocate(t *testing.T) {
	c, in := newClient(t), []byte(encodeLine("SET app:1 v")+encodeLine("MGET app:1 app:2"))
	applyACLRules(t, c, "-@dangerous resetkeys ~a-pattern-of-more-than-thirty-two-bytes:* ~app:*")
	if out := string(c.run(in)); !strings.HasPrefix(out, "+OK\r\n*2") {
		t.Fatal(out)
	}
	if n := testing.AllocsPerRun(200, func() { c.run(in) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// applyACLRules applies ACL rules to the default user.
func applyACLRules(t testing.TB, c *client, rules string) {
	l := *c.server.Admission.Limits()
	d := l.Users.Draft(acl.RuleContext{Table: c.server.Table})
	if err := d.Set(acl.DefaultName, strings.Fields(rules)); err != nil {
		t.Fatal(err)
	}
	l.Users, _ = acl.Read(c.server.Table, d.Store("secret"))
	c.server.Admission.SetLimits(&l)
}
