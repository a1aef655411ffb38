package commands_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

const (
	endless  = "while true do end"
	busy     = "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
	notBusy  = "-NOTBUSY No scripts in execution right now."
	internal = "-ERR internal error: the command failed and may have been partially executed"
)

func oneShard(c *server.Config) { c.Shards, c.Loops = 1, 1 }

// until repeats a command until its reply starts with want.
func (c *client) until(line, want string) {
	c.t.Helper()
	for end := time.Now().Add(testTimeout); ; time.Sleep(time.Millisecond) {
		got := c.do(line)
		if strings.HasPrefix(got, want) {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("%s: timed out with reply %s, want %s", line, got, want)
		}
	}
}

func (c *client) expectKilled() {
	c.t.Helper()
	if got := c.read(); !strings.HasPrefix(got, "-ERR Script killed by user with SCRIPT KILL... script: ") {
		c.t.Errorf("the killed script replied %s", got)
	}
}

const unkillable = "-UNKILLABLE Sorry the script already executed write commands against the dataset. "

// startUnkillableScript makes writer run an endless script that has written. If SCRIPT KILL arrives before the script's
// write, the script is started again.
func (c *client) startUnkillableScript(writer *client) {
	c.t.Helper()
	begin := func() { writer.sendArgs("EVAL", "redis.call('set', 'x', '1') "+endless, "0") }
	begin()
	for end := time.Now().Add(testTimeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		switch got := c.do("SCRIPT KILL"); {
		case strings.HasPrefix(got, unkillable):
			return
		case got == "+OK":
			writer.expectKilled()
			begin()
		}
	}
	c.t.Fatal("timed out waiting for the script to write")
}

// An endless script does not block other clients, even with a single event loop and a single shard.
func TestEndlessScript(t *testing.T) {
	g := startNode(t, oneShard)
	script, other := dial(t, g), dial(t, g)
	other.expect("SCRIPT KILL", notBusy)
	script.sendArgs("EVAL", endless, "0")
	other.expect("SET k v", "+OK")
	other.expect("MSET a 1 b 2", "+OK")
	other.expect("EVAL return{KEYS[1]} 1 k", `["k"]`)
	other.until("SCRIPT KILL", "+OK")
	script.expectKilled()
	other.expect("SCRIPT KILL", notBusy)
	script.expect("GET k", `"v"`)

	script.sendArgs("EVAL", "while true do pcall(function() while true do redis.call('get', 'k') end end) end", "0")
	other.until("SCRIPT KILL", "+OK")
	script.expectKilled()
}

func TestKillScriptOfDisconnectedClient(t *testing.T) {
	g := startNode(t, oneShard)
	gone, killed, other := dial(t, g), dial(t, g), dial(t, g)
	gone.sendArgs("EVAL", endless, "0")
	gone.c.Close()
	other.until("SCRIPT KILL", "+OK")
	other.until("SCRIPT KILL", notBusy)
	id := killed.do("CLIENT ID")
	killed.sendArgs("EVAL", endless, "0")
	other.expect("CLIENT KILL ID "+id[1:], ":1")
	other.until("SCRIPT KILL", "+OK")
	other.until("SCRIPT KILL", notBusy)
}

func TestBusyReplies(t *testing.T) {
	g := startNode(t)
	script, other, queued := dial(t, g), dial(t, g), dial(t, g)
	other.expect("CONFIG SET lua-time-limit 1", "+OK")
	queued.expect("MULTI", "+OK")
	queued.expect("SET k v", "+QUEUED")
	script.sendArgs("EVAL", endless, "0")
	other.until("PING", busy)
	other.expect("GET k", busy)
	other.expect("EVAL return 0", busy)
	other.expect("SCRIPT EXISTS x", busy)
	other.expect("SHUTDOWN", busy)
	other.expect("MULTI", "+OK")
	other.expect("SET k v", busy)
	queued.expect("EXEC", "-EXECABORT Transaction discarded because of: "+busy[1:])
	queued.expect("SCRIPT KILL", "+OK")
	script.expectKilled()
	other.expect("SET k v", "+QUEUED")
	other.expect("EXEC", "-EXECABORT Transaction discarded because of previous errors.")
	other.expect("GET k", "nil")
	queued.expect("EXEC", "-ERR EXEC without MULTI")
}

// SCRIPT KILL kills the scripts of all clients, except for scripts that have written.
func TestKillManyScripts(t *testing.T) {
	g := startNode(t)
	a, b, writer, other := dial(t, g), dial(t, g), dial(t, g), dial(t, g)
	other.expect("CONFIG SET busy-reply-threshold 1", "+OK")
	for _, c := range []*client{a, b} {
		c.sendArgs("EVAL", endless, "0")
	}
	both := make(chan struct{}, 2)
	for _, c := range []*client{a, b} {
		go func() {
			c.expectKilled()
			both <- struct{}{}
		}()
	}
	for ended := 0; ended < 2; { // one script may start slightly later
		other.do("SCRIPT KILL")
		select {
		case <-both:
			ended++
		case <-time.After(time.Millisecond):
		}
	}
	other.until("SCRIPT KILL", notBusy)
	other.expect("CONFIG SET busy-reply-threshold 0", "+OK")
	other.startUnkillableScript(writer)
	other.expect("SET y 1", "+OK")
}

// Stopping a node kills all of its scripts, including those that have written.
func TestStopEndsScripts(t *testing.T) {
	g := startNode(t)
	c, other := dial(t, g), dial(t, g)
	other.startUnkillableScript(c)
	g.Node.Env.ScriptTracker.KillAll()
	c.expectKilled()
	if n, _ := g.Node.Env.ScriptTracker.Kill(saga.EvalScript); n != 0 {
		t.Errorf("%d scripts are still running", n)
	}
}

// A DEBUG subcommand that reads shards also works in a transaction that runs by messages.
func TestDebugInSlowTransaction(t *testing.T) {
	c := dial(t, startNode(t))
	c.expect("MULTI", "+OK")
	c.expect("SET k v", "+QUEUED")
	c.sendArgs("EVAL", "for i = 1, 1000000 do end return 1", "0")
	c.read()
	c.expect("DEBUG OBJECT k", "+QUEUED")
	c.expect("DEBUG OBJECT nokey", "+QUEUED")
	c.match("EXEC", `^\[\+OK :1 \+Value at:.* -ERR no such key\]$`)
}

func TestRandomNumbersDiffer(t *testing.T) {
	c := dial(t, startNode(t))
	seen := map[string]bool{}
	for range 20 {
		c.sendArgs("EVAL", "return tostring(math.random())", "0")
		seen[c.read()] = true
	}
	if len(seen) != 20 {
		t.Errorf("20 scripts produced only %d distinct numbers: %v", len(seen), seen)
	}
}

// nodeWithPanickingCommand starts a node that has a local command, STUMBLE, which panics.
func nodeWithPanickingCommand(t *testing.T) *server.Gateway {
	t.Helper()
	spec := command.Spec{Name: "stumble", Group: command.GroupConnection, Arity: -1, Route: command.RouteLocal}
	before := commands.Commands
	defer func() { commands.Commands = before }()
	commands.Commands = append(slices.Clone(before), session.Command{Spec: &spec, Run: func(_ *session.Session, r *session.LocalCall) {
		r.Out.Array(2)
		panic("stumbled")
	}})
	return startNode(t)
}

func TestPanicFailsOnlyOneCommand(t *testing.T) {
	g := nodeWithPanickingCommand(t)
	c := dial(t, g)
	for _, line := range []string{"SET k 1", "STUMBLE", "GET k", "STUMBLE", "PING"} {
		c.send(line)
	}
	for _, want := range []string{"+OK", internal, `"1"`, internal, "+PONG"} {
		if got := c.read(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	c.expect("MULTI", "+OK")
	c.expect("SET k 2", "+QUEUED")
	c.expect("STUMBLE", "+QUEUED")
	c.expect("GET k", "+QUEUED")
	c.expect("EXEC", "[+OK "+internal+` "2"]`)
	c.sendArgs("EVAL", "return redis.pcall('stumble')", "0")
	if got := c.read(); !strings.HasPrefix(got, internal) {
		t.Errorf("in an inline script: got %s", got)
	}
	c.sendArgs("EVAL", "for i = 1, 1000000 do end return redis.pcall('stumble')", "0")
	if got := c.read(); !strings.HasPrefix(got, internal) {
		t.Errorf("in a script that runs by messages: got %s", got)
	}
	if n := g.Server.Stats.Recovered.Load(); n != 5 {
		t.Errorf("counted %d panics, want 5", n)
	}
}

// When the node is out of memory, a script's commands that need memory are rejected, unless the script has already
// written.
func TestScriptsRespectMaxMemory(t *testing.T) {
	c := dial(t, startNode(t))
	c.expect("CONFIG SET maxmemory 1", "+OK")
	const oom = "OOM command not allowed"
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		if strings.Contains(c.do("SET k v"), "OOM") {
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
		c.sendArgs("EVAL", script, "1", "k")
		if got := c.read(); strings.Contains(got, oom) != refused {
			t.Errorf("%s: %s", script, got)
		}
	}
	c.expect("CONFIG SET maxmemory 0", "+OK")
}
