package commands_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestPingEchoSelectTime(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("PING", "+PONG")
	c.Expect("PING x", `"x"`)
	c.Expect("PING x y", "-ERR wrong number of arguments for 'ping' command")
	c.Expect("ECHO ''", `""`)
	c.Expect("SELECT 16", "-ERR DB index is out of range")
	c.Expect("SELECT x", "-ERR value is not an integer or out of range")
	c.Expect("SELECT 2147483648", "-ERR value is out of range, value must between -2147483648 and 2147483647")
	c.Expect("SELECT 1", "+OK")
	c.Expect("SET k one", "+OK")
	c.Expect("SELECT 0", "+OK")
	c.Expect("GET k", "nil")
	c.Match("TIME", `^\["\d{10}" "\d{1,6}"\]$`)
}

func TestQuitDiscardsRestOfPipeline(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Send("QUIT")
	c.Send("SET k v")
	if got := c.Read() + " " + c.Read(); got != "+OK closed" {
		t.Error(got)
	}
	servertest.Dial(t, node).Expect("EXISTS k", ":0")
}

func TestReset(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Do("HELLO 3")
	c.Expect("GET missing", "nil")
	c.Expect("SELECT 3", "+OK")
	c.Expect("CLIENT SETNAME me", "+OK")
	c.Expect("CLIENT NO-EVICT ON", "+OK")
	c.Expect("MULTI", "+OK")
	c.Expect("RESET", "+RESET")
	c.Expect("DISCARD", "-ERR DISCARD without MULTI")
	c.Match("CLIENT INFO", "name= .* flags=N db=0 .* resp=2")
}

func TestAuth(t *testing.T) {
	node := servertest.Start(t, func(c *server.Config) { c.RequirePass = "secret" })
	c := servertest.Dial(t, node)
	c.Expect("GET k", "-NOAUTH Authentication required.")
	c.Match("HELLO 3", "^-NOAUTH HELLO must be called with the client already authenticated")
	c.Expect("AUTH wrong", "-WRONGPASS invalid username-password pair or user is disabled.")
	c.Expect("AUTH somebody secret", "-WRONGPASS invalid username-password pair or user is disabled.")
	c.Expect("AUTH a b c", "-ERR syntax error")
	c.Expect("HELLO 3 AUTH default secret SETNAME ''",
		`["server" "redis" "version" "8.8.0" "proto" :3 "id" :1025 "mode" "standalone" "role" "master" `+
			`"modules" [["name" "vectorset" "ver" :1 "path" "" "args" []] `+
			`["name" "ReJSON" "ver" :80800 "path" "" "args" []] ["name" "bf" "ver" :80800 "path" "" "args" []] `+
			`["name" "timeseries" "ver" :80800 "path" "" "args" []] `+
			`["name" "search" "ver" :80800 "path" "" "args" []]]]`)
	c.Expect("GET k", "nil")
	c.Expect("RESET", "+RESET")
	c.Expect("GET k", "-NOAUTH Authentication required.")
	c.Expect("AUTH default secret", "+OK")
	c.Expect("CONFIG SET requirepass ''", "+OK")
	servertest.Dial(t, node).Expect("GET k", "nil")
	c.Match("AUTH secret", "^-ERR AUTH <password> called without any password configured")
	c.Expect("AUTH default anything", "+OK")
}

// A command that arrives in the same read as AUTH is parsed with the limits for authenticated clients.
func TestAuthLiftsParserLimitsImmediately(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t, func(c *server.Config) { c.RequirePass = "secret" }))
	big := strings.Repeat("x", 20000)
	fmt.Fprintf(c.Conn, "*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n",
		len(big), big)
	if got := c.Read() + " " + c.Read(); got != "+OK +OK" {
		t.Error(got)
	}
}

func TestHelloInTransactionSwitchesProtocol(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("HELLO 4", "-NOPROTO unsupported protocol version")
	c.Expect("HELLO x", "-ERR Protocol version is not an integer or out of range")
	c.Expect("HELLO 3 AUTH default", "-ERR Syntax error in HELLO option 'AUTH'")
	c.Expect("MULTI", "+OK")
	c.Expect("HELLO 3", "+QUEUED")
	c.Match("EXEC", `^\[\["server" .* "proto" :3 `)
	c.Match("CLIENT INFO", "resp=3")
}
