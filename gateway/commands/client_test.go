package commands_test

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestClientNames(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("CLIENT GETNAME", "nil")
	c.Expect("CLIENT SETNAME me", "+OK")
	c.Expect("CLIENT GETNAME", `"me"`)
	c.SendArgs("CLIENT", "SETNAME", "not me")
	if got := c.Read(); got != "-ERR Client names cannot contain spaces, newlines or special characters." {
		t.Error(got)
	}
	c.Expect("CLIENT SETNAME ''", "+OK")
	c.Expect("CLIENT GETNAME", "nil")
}

func TestClientListAndInfo(t *testing.T) {
	node := servertest.Start(t)
	c, other := servertest.Dial(t, node), servertest.Dial(t, node)
	c.Expect("SELECT 3", "+OK")
	c.Match("CLIENT INFO",
		`^"id=\d+ addr=127.0.0.1:\d+ laddr=127.0.0.1:\d+ fd=\d+ name= age=0 idle=0 flags=N db=3 sub=0 psub=0 ssub=0 `+
			`multi=-1 watch=0 qbuf=\d+ qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 `+
			`omem-shared=0 omem-unshared=0 tot-mem=\d+ events=r cmd=client\|info user=default redir=-1 resp=2 `+
			`lib-name= lib-ver= io-thread=\d+ tot-net-in=23 tot-net-out=5 tot-cmds=1 read-events=2 `+
			`avg-pipeline-len-sum=1 avg-pipeline-len-cnt=1\\n"$`)
	other.Expect("MULTI", "+OK")
	other.Expect("SET key value", "+QUEUED")
	c.Match("CLIENT LIST ID "+lookupID(other, c),
		`flags=x db=0 .* multi=1 .* multi-mem=11 .* obl=0 .* events=r cmd=set `)
	c.Match("CLIENT LIST", `^"id=.*cmd=client\|list.*\\nid=.*\\n"$|^"id=.*\\nid=.*cmd=client\|list.*\\n"$`)
	c.Expect("CLIENT LIST TYPE pubsub", `""`)
	c.Expect("CLIENT LIST ID 0", `""`)
	c.Expect("CLIENT LIST ID x", "-ERR Invalid client ID")
	c.Expect("CLIENT LIST TYPE x", "-ERR Unknown client type 'x'")
	c.Expect("CLIENT LIST x", "-ERR syntax error")
}

// lookupID returns the client ID of c. It runs CLIENT LIST on observer, so that nothing is sent on c.
func lookupID(c *servertest.Client, observer *servertest.Client) string {
	c.T.Helper()
	for _, line := range strings.Split(observer.Do("CLIENT LIST"), `\n`) {
		if strings.Contains(line, "addr="+c.Conn.LocalAddr().String()+" ") {
			return strings.TrimPrefix(strings.Trim(strings.Fields(line)[0], `"`), "id=")
		}
	}
	c.T.Fatal("client not found in CLIENT LIST")
	return ""
}

func TestClientKill(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	for range 4 { // repeat so that several event loops get a victim
		victim := servertest.Dial(t, node)
		id := victim.ID()
		c.Expect("CLIENT KILL ID "+id, ":1")
		c.Expect("CLIENT LIST ID "+id, `""`)
		c.Expect("CLIENT KILL ID "+id, ":0")
		if got := victim.Read(); got != "closed" {
			t.Error(got)
		}
	}
	victim := servertest.Dial(t, node)
	victim.Do("PING")
	c.Expect("CLIENT KILL "+victim.Conn.LocalAddr().String(), "+OK")
	c.Expect("CLIENT KILL 127.0.0.1:1", "-ERR No such client")
	c.Expect("CLIENT KILL ID 0", "-ERR client-id should be greater than 0")
	c.Expect("CLIENT KILL USER nobody", "-ERR No such user 'nobody'")
	c.Expect("CLIENT KILL TYPE x", "-ERR Unknown client type 'x'")
	c.Expect("CLIENT KILL ID", "-ERR No such client") // parsed as the legacy form, with "ID" as the address
	c.Expect("CLIENT KILL ID 1 SKIPME", "-ERR syntax error")
	selfID := c.ID()
	c.Expect("CLIENT KILL ID "+selfID, ":0")
	c.Expect("CLIENT KILL ID "+selfID+" SKIPME no", ":1")
	if got := c.Read(); got != "closed" {
		t.Error(got)
	}
	for node.Server.Clients.Count() > 0 { // the last client is removed just after its connection closes
		time.Sleep(time.Millisecond)
	}
}

func TestClientReply(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	for _, line := range []string{
		// The commands on the next line get no reply.
		"CLIENT REPLY OFF", "SET k v", "BOGUS", "CLIENT REPLY SKIP", "DEBUG SLEEP 0.001", "EXEC",
		"CLIENT REPLY ON", "GET k",
		"CLIENT REPLY SKIP", "DEBUG SLEEP 0.001", "GET k",
		"CLIENT REPLY SKIP", "CLIENT REPLY SKIP", "ECHO no", "ECHO yes",
		"CLIENT REPLY SKIP", "CLIENT REPLY ON",
	} {
		c.Send(line)
	}
	for i, want := range []string{"+OK", `"v"`, `"v"`, `"yes"`, "+OK"} {
		if got := c.Read(); got != want {
			t.Errorf("reply %d: %s, want %s", i, got, want)
		}
	}
	c.Expect("CLIENT REPLY x", "-ERR syntax error")
}

func TestClientUnblock(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	for _, withError := range []bool{false, true, false, true} { // repeat so that several loops get a blocked client
		blocked := servertest.Dial(t, node)
		id := blocked.ID()
		blocked.Send("BLPOP nothing 0")
		for !strings.Contains(c.Do("CLIENT LIST ID "+id), "flags=b ") {
			time.Sleep(time.Millisecond)
		}
		if withError {
			c.Expect("CLIENT UNBLOCK "+id+" ERROR", ":1")
			if got := blocked.Read(); got != "-UNBLOCKED client unblocked via CLIENT UNBLOCK" {
				t.Error(got)
			}
		} else {
			c.Expect("CLIENT UNBLOCK "+id, ":1")
			if got := blocked.Read(); got != "nil" {
				t.Error(got)
			}
		}
		blocked.Expect("PING", "+PONG")
		c.Expect("CLIENT UNBLOCK "+id, ":0")
	}
	c.Expect("CLIENT UNBLOCK x", "-ERR value is not an integer or out of range")
	c.Expect("CLIENT UNBLOCK 1 x", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
}

func TestIdleClientsAreClosed(t *testing.T) {
	node := servertest.Start(t)
	idle, blocked, c := servertest.Dial(t, node), servertest.Dial(t, node), servertest.Dial(t, node)
	idle.Expect("PING", "+PONG")
	blocked.Send("BLPOP nothing 0")
	for !strings.Contains(c.Do("CLIENT LIST"), "flags=b ") {
		time.Sleep(time.Millisecond)
	}
	later := time.Now().Add(time.Hour).UnixMilli()
	node.Server.ReapIdle(later)
	idle.Expect("PING", "+PONG") // the default timeout of 0 disables reaping
	c.Expect("CONFIG SET timeout 600", "+OK")
	node.Server.ReapIdle(time.Now().UnixMilli())
	idle.Expect("PING", "+PONG")
	node.Server.ReapIdle(later)
	if got := idle.Read(); got != "closed" {
		t.Error(got)
	}
	servertest.Dial(t, node).Expect("LPUSH nothing x", ":1")
	if got := blocked.Read(); got != `["nothing" "x"]` {
		t.Error(got)
	}
}

func TestOutputLimitClosesClient(t *testing.T) {
	node := servertest.Start(t, func(c *server.Config) { c.Loops = 1 })
	c, greedy := servertest.Dial(t, node), servertest.Dial(t, node)
	c.SendArgs("SET", "big", strings.Repeat("x", 100_000))
	c.Read()
	c.SendArgs("CONFIG", "SET", "client-output-buffer-limit", "normal 50000 0 0")
	c.Read()
	greedy.Expect("GET big", "closed")
	c.Match("INFO stats", `client_output_buffer_limit_disconnections:1\\r`)
}

func TestClientSetinfo(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	if line := c.Do("CLIENT INFO"); !strings.Contains(line, " lib-name= lib-ver= ") {
		t.Errorf("CLIENT INFO shows a library before CLIENT SETINFO: %s", line)
	}
	c.Expect("CLIENT SETINFO lib-name redis-py(x)", "+OK")
	c.Expect("CLIENT SETINFO LIB-VER 5.0", "+OK")
	c.Expect("RESET", "+RESET")
	c.Match("CLIENT INFO", ` lib-name=redis-py\(x\) lib-ver=5.0 `)
	c.Expect("CLIENT SETINFO lib-x 1", "-ERR Unrecognized option 'lib-x'")
	c.SendArgs("CLIENT", "SETINFO", "lib-ver", "a b")
	if got := c.Read(); got != "-ERR lib-ver cannot contain spaces, newlines or special characters." {
		t.Error(got)
	}
}

// CLIENT PAUSE also holds a command with a large argument, even though large arguments are read by a separate code
// path. The arguments that follow the large one remain part of that command.
func TestPauseHoldsCommandWithLargeValue(t *testing.T) {
	node := servertest.Start(t)
	c, other := servertest.Dial(t, node), servertest.Dial(t, node)
	other.Expect("SET k 1", "+OK")
	c.Expect("CLIENT PAUSE 100000 WRITE", "+OK")
	other.Send("SET k " + strings.Repeat("x", 100000) + " EX 1000")
	other.Send("STRLEN k")
	for !strings.Contains(c.Do("INFO clients"), "blocked_clients:1") {
		time.Sleep(time.Millisecond)
	}
	c.Expect("GET k", `"1"`)
	c.Expect("CLIENT UNPAUSE", "+OK")
	for _, want := range []string{"+OK", ":100000"} {
		if got := other.Read(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestPauseLogsACLDenialOnce(t *testing.T) {
	node := servertest.Start(t)
	admin, limited := servertest.Dial(t, node), servertest.Dial(t, node)
	admin.Expect("ACL SETUSER limited on nopass +ping", "+OK")
	limited.Expect("AUTH limited any", "+OK")
	admin.Expect("CLIENT PAUSE 100000 WRITE", "+OK")
	limited.Expect("SET k 1", "-NOPERM User limited has no permissions to run the 'set' command")
	if log := admin.Do("ACL LOG"); !strings.Contains(log, `"count" :1 `) {
		t.Errorf("want one denial in ACL LOG, got %s", log)
	}
}

func TestBlockedCommandCountsOnceItEnds(t *testing.T) {
	node := servertest.Start(t)
	c, blocked := servertest.Dial(t, node), servertest.Dial(t, node)
	id := blocked.ID()
	blocked.Send("BLPOP queue 0")
	for !strings.Contains(c.Do("CLIENT LIST ID "+id), " flags=b ") {
		runtime.Gosched()
	}
	c.Match("CLIENT LIST ID "+id, " tot-cmds=1 ")
	c.Expect("RPUSH queue a", ":1")
	blocked.Read()
	blocked.Match("CLIENT INFO", " tot-cmds=2 ")
}
