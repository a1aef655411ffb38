package server_test

import (
	"errors"
	"log/slog"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/gateway/session"
)

const timeout = 30 * time.Second

func startGatewayNode(t *testing.T, loops int) *server.Node {
	t.Helper()
	cfg := server.DefaultConfig()
	cfg.Port, cfg.Shards, cfg.Loops, cfg.Logger = 0, 2, loops, slog.New(slog.DiscardHandler)
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	return node
}

// conn is a client connection and the node's session for it.
type conn struct {
	*client.Conn
	t       *testing.T
	session *session.Session
}

func dial(t *testing.T, node *server.Node) *conn {
	t.Helper()
	raw, err := client.Dial(node.Addr().String(), timeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { raw.Close() })
	c := &conn{Conn: raw, t: t}
	id, _ := strconv.ParseUint(c.do("CLIENT", "ID"), 10, 64)
	c.session = node.Server.Clients.Find(id)
	return c
}

func (c *conn) do(args ...string) string {
	c.t.Helper()
	v, err := c.Do(timeout, args...)
	if err != nil {
		c.t.Fatalf("%s: %v", args, err)
	}
	return string(v.Text)
}

func (c *conn) want(want string, args ...string) {
	c.t.Helper()
	if got := c.do(args...); !strings.Contains(got, want) {
		c.t.Errorf("%s: got %q, want %q", args, got, want)
	}
}

func (c *conn) waitForInfo(line string) {
	c.t.Helper()
	for end := time.Now().Add(timeout); !strings.Contains(c.do("INFO"), line+"\r\n"); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("INFO never reported %s", line)
		}
	}
}

// failLoop panics in the connection's session, outside any command.
func (c *conn) failLoop() { c.session.Conn.Post(func() { panic("injected") }) }

func (c *conn) wantDisconnect() {
	c.t.Helper()
	if v, err := c.Read(timeout); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatalf("got %v (error %v), want a disconnect", v, err)
	}
}

// TestCommandsRunInReceive makes ECHO reply with its own stack trace, and reads that before and after a restart.
func TestCommandsRunInReceive(t *testing.T) {
	node := startGatewayNode(t, 1)
	echo := session.Command{
		Spec: node.Server.Table.Lookup([]byte("echo")).Spec,
		Run:  func(_ *session.Session, r *session.LocalCall) { r.Out.Bulk(debug.Stack()) },
	}
	c := dial(t, node)
	c.session.Conn.Post(func() { node.Server.Register([]session.Command{echo}) }) // runs before the next command
	c.want("gateway.(*gatewayActor).Receive(", "ECHO", "")
	c.failLoop()
	c.wantDisconnect()
	dial(t, node).want("gateway.(*gatewayActor).Receive(", "ECHO", "")
}

func TestRestartReleasesClients(t *testing.T) {
	node := startGatewayNode(t, 1)
	subscriber, watcher, blocked := dial(t, node), dial(t, node), dial(t, node)
	subscriber.do("SUBSCRIBE", "channel")
	watcher.do("SET", "key", "kept")
	watcher.do("CLIENT", "TRACKING", "ON")
	watcher.do("WATCH", "key")
	if err := blocked.Send([]byte("BLPOP"), []byte("list"), []byte("0")); err != nil {
		t.Fatal(err)
	}
	watcher.waitForInfo("blocked_clients:1")
	watcher.do("MULTI")
	watcher.do("SET", "key", "never executed")

	watcher.failLoop()
	for _, c := range []*conn{subscriber, watcher, blocked} {
		c.wantDisconnect()
	}

	c := dial(t, node)
	for _, line := range []string{
		"troupe_recovered_panics:1", "connected_clients:1", "blocked_clients:0", "tracking_clients:0",
		"pubsub_channels:0",
	} {
		c.waitForInfo(line)
	}
	c.want("kept", "GET", "key")
	c.want("0", "PUBLISH", "channel", "message")
	c.do("RPUSH", "list", "element")
	c.want("element", "LPOP", "list")
	if err := node.Err(); err != nil {
		t.Errorf("one failure stopped the node: %v", err)
	}
}

func TestRestartSparesOtherLoops(t *testing.T) {
	node := startGatewayNode(t, 2)
	failing, other := dial(t, node), dial(t, node) // connections are assigned round-robin
	failing.failLoop()
	failing.wantDisconnect()
	other.want("PONG", "PING")
	dial(t, node).want("PONG", "PING")
	dial(t, node).want("PONG", "PING")
}

func TestStopDuringRestart(t *testing.T) {
	for range 5 {
		t.Run("", func(t *testing.T) { dial(t, startGatewayNode(t, 1)).failLoop() })
	}
}

func TestRepeatedFailuresStopNode(t *testing.T) {
	node := startGatewayNode(t, 1)
	for range 5 {
		c := dial(t, node)
		if err := node.Err(); err != nil {
			t.Fatalf("the node stopped early: %v", err)
		}
		c.failLoop()
		c.wantDisconnect()
	}
	select {
	case <-node.Done():
	case <-time.After(timeout):
		t.Fatal("the node did not stop")
	}
	if err := node.Err(); err == nil || !strings.Contains(err.Error(), "injected") {
		t.Errorf("got error %v, want one that names the panic", err)
	}
}
