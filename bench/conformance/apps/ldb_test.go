package apps

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// debuggedScript uses keys on all nodes, and a function that captures a local variable.
const debuggedScript = `local n = tonumber(ARGV[1])
local t = {1, "two\n", {x = true}, 0.5}
redis.call('MSET', 'a', n, 'b', 2, 'c', 3, 'd', 4)
local add = function(key) n = redis.call('INCRBY', key, n) return n end
redis.debug(t, nil, n)
local sum = add('b')
redis.breakpoint()
redis.pcall('LPUSH', 'c', 1)
local all = redis.call('MGET', KEYS[1], 'b', 'nothing')
return {sum, all}`

// debugSessions are sequences of debugger commands, separated by semicolons.
var debugSessions = []string{
	"c;c",
	"p;s;p;s;p t;p KEYS;p ARGV;p nothing;s;l;w;l 9 1;t;s;s;c;p n;p sum;s;s;s",
	"b;b 3 9 99 x;b;b -3 -4;c;c;r GET b;r HSET h f 1;r HGETALL h;b 0;c",
	"m;m 1;e string.rep('x', 100);m 0;e KEYS[1] .. 1;e local x = 1;e redis.call('INCR', 'e');r GET e;nonsense;r;c;c",
	"s;s;s;a",
}

func connect(t *testing.T, port string) *client.Conn {
	c, err := client.Dial("127.0.0.1:"+port, waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// sendCommand returns the formatted reply to a command, or the connection error.
func sendCommand(c *client.Conn, args ...string) string {
	v, err := c.Do(waitTimeout, args...)
	if err != nil {
		return err.Error()
	}
	return v.Format() + "\n"
}

// runDebugSession returns the transcript of a debugging session, followed by the values of the keys afterward.
func runDebugSession(t *testing.T, port, mode, session string) string {
	c, other := connect(t, port), connect(t, port)
	transcript := sendCommand(other, "FLUSHALL") + sendCommand(c, "SCRIPT", "DEBUG", mode) +
		sendCommand(c, "EVALSHA", strings.Repeat("0", 40), "0") +
		sendCommand(c, "EVAL", debuggedScript, "1", "a", "5")
	for command := range strings.SplitSeq(session, ";") {
		transcript += "> " + command + "\n" + sendCommand(c, strings.Fields(command)...)
		if mode == "YES" { // a YES session must neither block other clients nor expose its writes to them
			transcript += sendCommand(other, "EXISTS", "a", "b", "c", "d", "e", "h")
		}
	}
	for range 2 { // read the script's reply, then EOF
		v, err := c.Read(waitTimeout)
		if err != nil {
			break
		}
		transcript += v.Format() + "\n"
	}
	return transcript + sendCommand(other, "MGET", "a", "b", "c", "d", "e")
}

func TestDebugger(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	redis, troupe := startServers(t)
	for _, mode := range []string{"YES", "SYNC"} {
		for _, session := range debugSessions {
			if want, got :=
				runDebugSession(t, redis, mode, session), runDebugSession(t, troupe, mode, session); got != want {
				t.Errorf("%s %s: Troupe replied\n%s\nredis-server replied\n%s", mode, session, got, want)
			}
		}
	}
	t.Run("redis-cli", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "script.lua")
		if err := os.WriteFile(file, []byte(debuggedScript), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "redis-cli", "-p", troupe, "--ldb", "--eval", file, "a", ",", "5")
		cmd.Stdin = strings.NewReader("help\nc\np sum\nc\n")
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "<value> 7") ||
			!strings.Contains(string(out), "session ended") {
			t.Errorf("%v\n%s", err, out)
		}
	})
	t.Run("disconnect discards the session's writes", func(t *testing.T) {
		for _, last := range []string{"redis.breakpoint() return 1", "while true do end"} {
			c := connect(t, troupe)
			sendCommand(c, "SCRIPT", "DEBUG", "SYNC")
			sendCommand(c, "EVAL", "redis.call('MSET', 'x', 1, 'y', 1, 'z', 1) "+last, "0")
			if got := sendCommand(c, "c"); !strings.Contains(got, "Stopped at 1") {
				t.Error(got)
			}
			c.Close()
			if got := sendCommand(connect(t, troupe), "DEL", "x", "y", "z"); got != ":0\n" {
				t.Error(got)
			}
		}
	})
}
