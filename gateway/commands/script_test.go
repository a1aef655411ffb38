package commands_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

const (
	endlessScript      = "while true do end"
	busyReply          = "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
	notBusyReply       = "-NOTBUSY No scripts in execution right now."
	internalErrorReply = "-ERR internal error: the command failed and may have been partially executed"
)

func oneShard(c *server.Config) { c.Shards, c.Loops = 1, 1 }

// awaitReply repeats a command until its reply starts with want.
func awaitReply(c *servertest.Client, line, want string) {
	c.T.Helper()
	for end := time.Now().Add(servertest.Timeout); ; time.Sleep(time.Millisecond) {
		got := c.Do(line)
		if strings.HasPrefix(got, want) {
			return
		}
		if time.Now().After(end) {
			c.T.Fatalf("%s: timed out with reply %s, want %s", line, got, want)
		}
	}
}

func expectKilled(c *servertest.Client) {
	c.T.Helper()
	if got := c.Read(); !strings.HasPrefix(got, "-ERR Script killed by user with SCRIPT KILL... script: ") {
		c.T.Errorf("the killed script replied %s", got)
	}
}

const unkillableReply = "-UNKILLABLE Sorry the script already executed write commands against the dataset. "

// startUnkillableScript runs a script on writer that performs a write and then loops forever. It sends SCRIPT KILL on c
// until the reply is UNKILLABLE. If the kill arrives before the write, the script is restarted.
func startUnkillableScript(c *servertest.Client, writer *servertest.Client) {
	c.T.Helper()
	begin := func() { writer.SendArgs("EVAL", "redis.call('set', 'x', '1') "+endlessScript, "0") }
	begin()
	for end := time.Now().Add(servertest.Timeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		switch got := c.Do("SCRIPT KILL"); {
		case strings.HasPrefix(got, unkillableReply):
			return
		case got == "+OK":
			expectKilled(writer)
			begin()
		}
	}
	c.T.Fatal("timed out waiting for the script to write")
}

// An endless script does not block other clients, even with a single event loop and a single shard.
func TestEndlessScript(t *testing.T) {
	node := servertest.Start(t, oneShard)
	script, other := servertest.Dial(t, node), servertest.Dial(t, node)
	other.Expect("SCRIPT KILL", notBusyReply)
	script.SendArgs("EVAL", endlessScript, "0")
	other.Expect("SET k v", "+OK")
	other.Expect("MSET a 1 b 2", "+OK")
	other.Expect("EVAL return{KEYS[1]} 1 k", `["k"]`)
	awaitReply(other, "SCRIPT KILL", "+OK")
	expectKilled(script)
	other.Expect("SCRIPT KILL", notBusyReply)
	script.Expect("GET k", `"v"`)

	script.SendArgs("EVAL", "while true do pcall(function() while true do redis.call('get', 'k') end end) end", "0")
	awaitReply(other, "SCRIPT KILL", "+OK")
	expectKilled(script)
}

func TestKillScriptOfDisconnectedClient(t *testing.T) {
	node := servertest.Start(t, oneShard)
	disconnected, killed, other := servertest.Dial(t, node), servertest.Dial(t, node), servertest.Dial(t, node)
	disconnected.SendArgs("EVAL", endlessScript, "0")
	disconnected.Conn.Close()
	awaitReply(other, "SCRIPT KILL", "+OK")
	awaitReply(other, "SCRIPT KILL", notBusyReply)
	id := killed.Do("CLIENT ID")
	killed.SendArgs("EVAL", endlessScript, "0")
	other.Expect("CLIENT KILL ID "+id[1:], ":1")
	awaitReply(other, "SCRIPT KILL", "+OK")
	awaitReply(other, "SCRIPT KILL", notBusyReply)
}

func TestBusyReplies(t *testing.T) {
	node := servertest.Start(t)
	script, other, queued := servertest.Dial(t, node), servertest.Dial(t, node), servertest.Dial(t, node)
	other.Expect("CONFIG SET lua-time-limit 1", "+OK")
	queued.Expect("MULTI", "+OK")
	queued.Expect("SET k v", "+QUEUED")
	script.SendArgs("EVAL", endlessScript, "0")
	awaitReply(other, "PING", busyReply)
	other.Expect("GET k", busyReply)
	other.Expect("EVAL return 0", busyReply)
	other.Expect("SCRIPT EXISTS x", busyReply)
	other.Expect("SHUTDOWN", busyReply)
	other.Expect("MULTI", "+OK")
	other.Expect("SET k v", busyReply)
	queued.Expect("EXEC", "-EXECABORT Transaction discarded because of: "+busyReply[1:])
	queued.Expect("SCRIPT KILL", "+OK")
	expectKilled(script)
	other.Expect("SET k v", "+QUEUED")
	other.Expect("EXEC", "-EXECABORT Transaction discarded because of previous errors.")
	other.Expect("GET k", "nil")
	queued.Expect("EXEC", "-ERR EXEC without MULTI")
}

// SCRIPT KILL kills every client's script, unless that script has performed a write.
func TestKillManyScripts(t *testing.T) {
	node := servertest.Start(t)
	first, second, writer, other :=
		servertest.Dial(t, node), servertest.Dial(t, node), servertest.Dial(t, node), servertest.Dial(t, node)
	other.Expect("CONFIG SET busy-reply-threshold 1", "+OK")
	for _, c := range []*servertest.Client{first, second} {
		c.SendArgs("EVAL", endlessScript, "0")
	}
	killed := make(chan struct{}, 2)
	for _, c := range []*servertest.Client{first, second} {
		go func() {
			expectKilled(c)
			killed <- struct{}{}
		}()
	}
	for ended := 0; ended < 2; { // one script may start slightly later
		other.Do("SCRIPT KILL")
		select {
		case <-killed:
			ended++
		case <-time.After(time.Millisecond):
		}
	}
	awaitReply(other, "SCRIPT KILL", notBusyReply)
	other.Expect("CONFIG SET busy-reply-threshold 0", "+OK")
	startUnkillableScript(other, writer)
	other.Expect("SET y 1", "+OK")
}

// Stopping a node kills all of its scripts, including those that have performed writes.
func TestStopKillsScripts(t *testing.T) {
	node := servertest.Start(t)
	c, other := servertest.Dial(t, node), servertest.Dial(t, node)
	startUnkillableScript(other, c)
	node.Coordinator.Env.ScriptTracker.KillAll()
	expectKilled(c)
	if n, _ := node.Coordinator.Env.ScriptTracker.Kill(saga.EvalScript); n != 0 {
		t.Errorf("%d scripts are still running", n)
	}
}

// A DEBUG subcommand that reads shards also works in a transaction that is too slow to run inline, and therefore runs
// as a message-driven saga.
func TestDebugInSlowTransaction(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("MULTI", "+OK")
	c.Expect("SET k v", "+QUEUED")
	c.SendArgs("EVAL", "for i = 1, 1000000 do end return 1", "0")
	c.Read()
	c.Expect("DEBUG OBJECT k", "+QUEUED")
	c.Expect("DEBUG OBJECT nokey", "+QUEUED")
	c.Match("EXEC", `^\[\+OK :1 \+Value at:.* -ERR no such key\]$`)
}

func TestRandomNumbersDiffer(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	seen := map[string]bool{}
	for range 20 {
		c.SendArgs("EVAL", "return tostring(math.random())", "0")
		seen[c.Read()] = true
	}
	if len(seen) != 20 {
		t.Errorf("20 scripts produced only %d distinct numbers: %v", len(seen), seen)
	}
}

// nodeWithPanickingCommand starts a node that has a local command, CRASHME, which panics.
func nodeWithPanickingCommand(t *testing.T) *server.Node {
	t.Helper()
	spec := command.Spec{Name: "crashme", Group: command.GroupConnection, Arity: -1, Route: command.RouteLocal}
	stumble := func(_ *session.Session, r *session.LocalCall) {
		r.Out.Array(2)
		panic("injected panic")
	}
	return servertest.Start(t, func(c *server.Config) {
		c.Test.Commands = []session.Command{{Spec: &spec, Run: stumble}}
	})
}

func TestPanicFailsOnlyOneCommand(t *testing.T) {
	node := nodeWithPanickingCommand(t)
	c := servertest.Dial(t, node)
	for _, line := range []string{"SET k 1", "CRASHME", "GET k", "CRASHME", "PING"} {
		c.Send(line)
	}
	for _, want := range []string{"+OK", internalErrorReply, `"1"`, internalErrorReply, "+PONG"} {
		if got := c.Read(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	c.Expect("MULTI", "+OK")
	c.Expect("SET k 2", "+QUEUED")
	c.Expect("CRASHME", "+QUEUED")
	c.Expect("GET k", "+QUEUED")
	c.Expect("EXEC", "[+OK "+internalErrorReply+` "2"]`)
	c.SendArgs("EVAL", "return redis.pcall('crashme')", "0")
	if got := c.Read(); !strings.HasPrefix(got, internalErrorReply) {
		t.Errorf("in an inline script: got %s", got)
	}
	c.SendArgs("EVAL", "for i = 1, 1000000 do end return redis.pcall('crashme')", "0")
	if got := c.Read(); !strings.HasPrefix(got, internalErrorReply) {
		t.Errorf("in a script that runs as a message-driven saga: got %s", got)
	}
	if n := node.Server.Stats.RecoveredPanics.Load(); n != 5 {
		t.Errorf("counted %d panics, want 5", n)
	}
}

// When the node is out of memory, a script's memory-consuming commands are rejected, unless the script has already
// performed a write.
func TestScriptsRespectMaxMemory(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("CONFIG SET maxmemory 1", "+OK")
	const oom = "OOM command not allowed"
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		if strings.Contains(c.Do("SET k v"), "OOM") {
			break // memory usage has been sampled
		}
		if time.Now().After(deadline) {
			t.Fatal("maxmemory was never enforced")
		}
	}
	for script, refused := range map[string]bool{
		"return redis.call('set',KEYS[1],'v')":                               true,
		"redis.call('get',KEYS[1]); return redis.call('set',KEYS[1],'v')":    true,
		"redis.call('del',KEYS[1]); return redis.call('set',KEYS[1],'v').ok": false,
	} {
		c.SendArgs("EVAL", script, "1", "k")
		if got := c.Read(); strings.Contains(got, oom) != refused {
			t.Errorf("%s: %s", script, got)
		}
	}
	c.Expect("CONFIG SET maxmemory 0", "+OK")
}

func TestLongKeyNamesOfAScriptAreLimited(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.SendArgs("EVAL", "return redis.call('get', ('x'):rep(2^26 + 1))", "0")
	if got := c.Read(); !strings.Contains(got, "64 MiB of names") {
		t.Errorf("got %.200s", got)
	}
}
