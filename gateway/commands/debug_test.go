package commands_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/engine"
)

func TestDebugRequiresEnableDebugCommand(t *testing.T) {
	const refused = `-ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can ` +
		`run it from a local connection, ` +
		`otherwise you need to set this option in the configuration file, and then restart the server.`
	c := servertest.Dial(t, servertest.Start(t, func(c *server.Config) { c.EnableDebug = "no" }))
	c.Expect("DEBUG SLEEP 0", refused)
	c.Expect("MULTI", "+OK")
	c.Expect("DEBUG JMAP", refused)
	c.Match("EXEC", "^-EXECABORT")
	c = servertest.Dial(t, servertest.Start(t, func(c *server.Config) { c.EnableDebug = "local" }))
	c.Expect("DEBUG SLEEP 0", "+OK")
}

func TestDebugSleepDoesNotBlockOtherClients(t *testing.T) {
	node := servertest.Start(t, func(c *server.Config) { c.Loops = 1 })
	sleeper, c := servertest.Dial(t, node), servertest.Dial(t, node)
	sleeper.Expect("DEBUG SLEEP 0.001", "+OK")
	sleeper.Expect("DEBUG SLEEP -1", "+OK")
	sleeper.Expect("MULTI", "+OK")
	sleeper.Expect("DEBUG SLEEP 0.01", "+QUEUED")
	sleeper.Match("EXEC", `^\[\+OK\]$`)
	sleeper.Send("DEBUG SLEEP 1e9")
	c.Expect("PING", "+PONG")
}

// The expected digests were produced by Redis 7.0.15 for the same values.
func TestDebugDigestMatchesRedis(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	for _, line := range []string{
		"SET s hello", "SET n 12345 EX 1000", "RPUSH l a b 3", "SADD st a b c", "SADD is 1 2 3",
		"ZADD z 1 a 2.5 b -inf c", "HSET h f v g w",
	} {
		c.Do(line)
	}
	want := []string{
		"+36b23a1456b2dce2c3ed252c456761301dba8060", "+074a6e8892a0b0b4fcf085794cb69322c36c9d00",
		"+09eb1fc9381ee92790d59930ab462945f8cd948b", "+593c2414786d75446e97f4ea5d4b731f3313da72",
		"+2a462a3f51a1db89738ebbeef0c47ce1bbc85246", "+f2ad7cda97b68291b8199d655f83d19f6e41e93c",
		"+d127864ed50239662bf61bafc9bda63c17da5b37", "+" + strings.Repeat("0", 40),
	}
	c.Expect("DEBUG DIGEST-VALUE s n l st is z h no", "["+strings.Join(want, " ")+"]")
	c.Expect("MULTI", "+OK")
	c.Expect("DEBUG DIGEST-VALUE s", "+QUEUED")
	c.Expect("EXEC", "[["+want[0]+"]]")
}

func TestDebugObjectAndProtocol(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("DEBUG OBJECT k", "-ERR no such key")
	c.Expect("SET k 1", "+OK")
	before := c.Do("DEBUG OBJECT k")
	c.Match("DEBUG OBJECT k",
		`^\+Value at:0x[0-9a-f]+ refcount:\d+ encoding:int serializedlength:8 lru:\d+ lru_seconds_idle:\d+$`)
	c.Expect("INCR k", ":2")
	before, _, _ = strings.Cut(before, " lru:")
	if after, _, _ := strings.Cut(c.Do("DEBUG OBJECT k"), " lru:"); after != before {
		t.Errorf("INCR changed the value's address: got %s, was %s", after, before)
	}
	c.Expect("DEBUG PROTOCOL bignum", `"1234567999999999999999999999999999999"`)
	c.Expect("DEBUG PROTOCOL array", "[:0 :1 :2]")
	c.Expect("DEBUG PROTOCOL push", "-ERR RESP2 is not supported by this command")
	c.Match("DEBUG PROTOCOL x", "^-ERR Wrong protocol type name")
	c.Expect("DEBUG JMAP", "-ERR unknown subcommand or wrong number of arguments for 'JMAP'. Try DEBUG HELP.")
	c.Match("DEBUG HELP", "DEBUG <subcommand>")
}

func TestActiveExpiryCanBeSuspended(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Expect("DEBUG SET-ACTIVE-EXPIRE 0", "+OK")
	for _, h := range node.Coordinator.Shards.All() {
		var off bool
		h.TestingCall(func(e *engine.Engine) { off = e.KS.ActiveExpiryOff })
		if !off {
			t.Errorf("active expiry is still enabled on shard %d", h.Index)
		}
	}
	c.Expect("DEBUG SET-ACTIVE-EXPIRE 1", "+OK")
	c.Expect("SET k v PX 1", "+OK")
	for c.Do("DBSIZE") != ":0" { // wait for active expiry to remove the key
	}
}

func TestDebugLogTruncatesMessage(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(file, nil)))
	servertest.Dial(t, servertest.Start(t)).Expect("DEBUG LOG "+strings.Repeat("x", 100_000), "+OK")
	if text, err := os.ReadFile(file.Name()); err != nil || len(text) < 1024 || len(text) > 10_000 {
		t.Errorf("the log has %d bytes (error: %v)", len(text), err)
	}
}
