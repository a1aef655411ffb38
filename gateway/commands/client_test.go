package commands_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
)

func (c *client) id() string {
	c.t.Helper()
	return strings.TrimPrefix(c.do("CLIENT ID"), ":")
}

func TestClientNames(t *testing.T) {
	c := dial(t, startNode(t))
	c.expect("CLIENT GETNAME", "nil")
	c.expect("CLIENT SETNAME me", "+OK")
	c.expect("CLIENT GETNAME", `"me"`)
	c.sendArgs("CLIENT", "SETNAME", "not me")
	if got := c.read(); got != "-ERR Client names cannot contain spaces, newlines or special characters." {
		t.Error(got)
	}
	c.expect("CLIENT SETNAME ''", "+OK")
	c.expect("CLIENT GETNAME", "nil")
}

func TestClientListAndInfo(t *testing.T) {
	g := startNode(t)
	c, other := dial(t, g), dial(t, g)
	c.expect("SELECT 3", "+OK")
	c.match("CLIENT INFO", `^"id=\d+ addr=127.0.0.1:\d+ laddr=127.0.0.1:\d+ fd=\d+ name= age=0 idle=0 flags=N db=3 sub=0 psub=0 ssub=0 `+
		`multi=-1 qbuf=\d+ qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=\d+ events=r cmd=client\|info user=default redir=-1 resp=2\\n"$`)
	other.expect("MULTI", "+OK")
	other.expect("SET key value", "+QUEUED")
	c.match("CLIENT LIST ID "+other.lookupID(c), `flags=x db=0 .* multi=1 .* multi-mem=11 .* obl=0 .* events=r cmd=set `)
	c.match("CLIENT LIST", `^"id=.*cmd=client\|list.*\\nid=.*\\n"$|^"id=.*\\nid=.*cmd=client\|list.*\\n"$`)
	c.expect("CLIENT LIST TYPE pubsub", `""`)
	c.expect("CLIENT LIST ID 0", `""`)
	c.expect("CLIENT LIST ID x", "-ERR Invalid client ID")
	c.expect("CLIENT LIST TYPE x", "-ERR Unknown client type 'x'")
	c.expect("CLIENT LIST x", "-ERR syntax error")
}

// lookupID returns the client's ID by running CLIENT LIST on another connection, so that nothing is sent on this one.
func (c *client) lookupID(by *client) string {
	c.t.Helper()
	for _, line := range strings.Split(by.do("CLIENT LIST"), `\n`) {
		if strings.Contains(line, "addr="+c.c.LocalAddr().String()+" ") {
			return strings.TrimPrefix(strings.Trim(strings.Fields(line)[0], `"`), "id=")
		}
	}
	c.t.Fatal("client not found in CLIENT LIST")
	return ""
}

func TestClientKill(t *testing.T) {
	g := startNode(t)
	c := dial(t, g)
	for range 4 { // covers both event loops
		victim := dial(t, g)
		id := victim.id()
		c.expect("CLIENT KILL ID "+id, ":1")
		c.expect("CLIENT LIST ID "+id, `""`)
		c.expect("CLIENT KILL ID "+id, ":0")
		if got := victim.read(); got != "closed" {
			t.Error(got)
		}
	}
	victim := dial(t, g)
	victim.do("PING")
	c.expect("CLIENT KILL "+victim.c.LocalAddr().String(), "+OK")
	c.expect("CLIENT KILL 127.0.0.1:1", "-ERR No such client")
	c.expect("CLIENT KILL ID 0", "-ERR client-id should be greater than 0")
	c.expect("CLIENT KILL USER nobody", "-ERR No such user 'nobody'")
	c.expect("CLIENT KILL TYPE x", "-ERR Unknown client type 'x'")
	c.expect("CLIENT KILL ID", "-ERR No such client") // parsed as the legacy form, with "ID" as the address
	c.expect("CLIENT KILL ID 1 SKIPME", "-ERR syntax error")
	me := c.id()
	c.expect("CLIENT KILL ID "+me, ":0")
	c.expect("CLIENT KILL ID "+me+" SKIPME no", ":1")
	if got := c.read(); got != "closed" {
		t.Error(got)
	}
	for g.Server.ClientCount() > 0 { // the last client is removed just after its connection closes
		time.Sleep(time.Millisecond)
	}
}

func TestClientReply(t *testing.T) {
	c := dial(t, startNode(t))
	for _, line := range []string{
		// None of these gets a reply.
		"CLIENT REPLY OFF", "SET k v", "BOGUS", "CLIENT REPLY SKIP", "DEBUG SLEEP 0.001", "EXEC",
		"CLIENT REPLY ON", "GET k",
		"CLIENT REPLY SKIP", "DEBUG SLEEP 0.001", "GET k",
		"CLIENT REPLY SKIP", "CLIENT REPLY SKIP", "ECHO no", "ECHO yes",
		"CLIENT REPLY SKIP", "CLIENT REPLY ON",
	} {
		c.send(line)
	}
	for i, want := range []string{"+OK", `"v"`, `"v"`, `"yes"`, "+OK"} {
		if got := c.read(); got != want {
			t.Errorf("reply %d: %s, want %s", i, got, want)
		}
	}
	c.expect("CLIENT REPLY x", "-ERR syntax error")
}

func TestClientUnblock(t *testing.T) {
	g := startNode(t)
	c := dial(t, g)
	for _, withError := range []bool{false, true, false, true} { // covers both event loops
		blocked := dial(t, g)
		id := blocked.id()
		blocked.send("BLPOP nothing 0")
		for !strings.Contains(c.do("CLIENT LIST ID "+id), "flags=b ") {
			time.Sleep(time.Millisecond)
		}
		if withError {
			c.expect("CLIENT UNBLOCK "+id+" ERROR", ":1")
			if got := blocked.read(); got != "-UNBLOCKED client unblocked via CLIENT UNBLOCK" {
				t.Error(got)
			}
		} else {
			c.expect("CLIENT UNBLOCK "+id, ":1")
			if got := blocked.read(); got != "nil" {
				t.Error(got)
			}
		}
		blocked.expect("PING", "+PONG")
		c.expect("CLIENT UNBLOCK "+id, ":0")
	}
	c.expect("CLIENT UNBLOCK x", "-ERR value is not an integer or out of range")
	c.expect("CLIENT UNBLOCK 1 x", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
}

func TestIdleClientsAreClosed(t *testing.T) {
	g := startNode(t)
	idle, blocked, c := dial(t, g), dial(t, g), dial(t, g)
	idle.expect("PING", "+PONG")
	blocked.send("BLPOP nothing 0")
	for !strings.Contains(c.do("CLIENT LIST"), "flags=b ") {
		time.Sleep(time.Millisecond)
	}
	later := time.Now().Add(time.Hour).UnixMilli()
	g.Server.ReapIdle(later)
	idle.expect("PING", "+PONG") // the default timeout of 0 disables reaping
	c.expect("CONFIG SET timeout 600", "+OK")
	g.Server.ReapIdle(time.Now().UnixMilli())
	idle.expect("PING", "+PONG")
	g.Server.ReapIdle(later)
	if got := idle.read(); got != "closed" {
		t.Error(got)
	}
	dial(t, g).expect("LPUSH nothing x", ":1")
	if got := blocked.read(); got != `["nothing" "x"]` {
		t.Error(got)
	}
}

func TestOutputLimitClosesAClient(t *testing.T) {
	g := startNode(t, func(c *server.Config) { c.Loops = 1 })
	c, greedy := dial(t, g), dial(t, g)
	c.sendArgs("SET", "big", strings.Repeat("x", 100_000))
	c.read()
	c.sendArgs("CONFIG", "SET", "client-output-buffer-limit", "normal 50000 0 0")
	c.read()
	greedy.expect("GET big", "closed")
	c.match("INFO stats", `client_output_buffer_limit_disconnections:1\\r`)
}

func TestClientSetinfo(t *testing.T) {
	c := dial(t, startNode(t))
	if line := c.do("CLIENT INFO"); strings.Contains(line, "lib-name") {
		t.Errorf("CLIENT INFO shows a library before CLIENT SETINFO: %s", line)
	}
	c.expect("CLIENT SETINFO lib-name redis-py(x)", "+OK")
	c.expect("CLIENT SETINFO LIB-VER 5.0", "+OK")
	c.expect("RESET", "+RESET")
	c.match("CLIENT INFO", ` lib-name=redis-py\(x\) lib-ver=5.0\\n`)
	c.expect("CLIENT SETINFO lib-x 1", "-ERR Unrecognized option 'lib-x'")
	c.sendArgs("CLIENT", "SETINFO", "lib-ver", "a b")
	if got := c.read(); got != "-ERR lib-ver cannot contain spaces, newlines or special characters." {
		t.Error(got)
	}
}

// CLIENT PAUSE also holds a command with a large argument, which is read by a separate code path.
func TestPauseHoldsCommandWithLargeValue(t *testing.T) {
	g := startNode(t)
	c, other := dial(t, g), dial(t, g)
	other.expect("SET k 1", "+OK")
	c.expect("CLIENT PAUSE 100000 WRITE", "+OK")
	other.send("SET k " + strings.Repeat("x", 100000))
	other.send("STRLEN k")
	for !strings.Contains(c.do("INFO clients"), "blocked_clients:1") {
		time.Sleep(time.Millisecond)
	}
	c.expect("GET k", `"1"`)
	c.expect("CLIENT UNPAUSE", "+OK")
	for _, want := range []string{"+OK", ":100000"} {
		if got := other.read(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
