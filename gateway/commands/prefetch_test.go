package commands_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// encodeCommand encodes a space-separated command as a RESP array.
func encodeCommand(line string) string {
	var b strings.Builder
	args := strings.Fields(line)
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, arg := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return b.String()
}

// roundTrip writes the pieces, followed by an ECHO that serves as an end marker. It returns all raw replies, including
// the marker.
func roundTrip(c *servertest.Client, pieces []string) string {
	c.T.Helper()
	const endMarker = "$8\r\nend_mark\r\n"
	go func() { // write concurrently, because the node may stop reading until its output is consumed
		for _, p := range append(pieces, encodeCommand("DISCARD"), encodeCommand("CLIENT REPLY ON"),
			encodeCommand("ECHO end_mark")) {
			if _, err := io.WriteString(c.Conn, p); err != nil {
				return // the reader reports the failure
			}
		}
	}()
	var got []byte
	buf := make([]byte, 64<<10)
	for !strings.HasSuffix(string(got), endMarker) {
		c.Conn.SetReadDeadline(time.Now().Add(servertest.Timeout))
		n, err := c.Reader.Read(buf)
		if err != nil {
			c.T.Fatalf("%v after reading %q", err, got)
		}
		got = append(got, buf[:n]...)
	}
	return string(got)
}

// Prefetching does not change the replies, whatever the commands are and however the input is split.
func TestPrefetchDoesNotChangeReplies(t *testing.T) {
	plain := servertest.Dial(t, servertest.Start(t, func(cfg *server.Config) { cfg.ColdKeys = 0 }))
	prefetching := servertest.Dial(t, servertest.Start(t, func(cfg *server.Config) { cfg.ColdKeys = -1 }))
	lines := []string{
		"SET KEY " + strings.Repeat("v", 100), "GET KEY", "GET KEY", "APPEND KEY x", "DEL KEY", "INCR KEY",
		"LPUSH l:KEY a b",
		"LRANGE l:KEY 0 -1", "GETRANGE KEY 0", "GET", "NOSUCH KEY", "MGET KEY k1 k2", "MSET KEY 1 k3 2", "MULTI",
		"EXEC", "DISCARD",
		"WATCH KEY", "SELECT 1", "SELECT 0", "PING", "CLIENT REPLY SKIP", "CLIENT REPLY ON", "OBJECT ENCODING KEY",
		"ECHO KEY",
		"EVAL return{redis.call('incr',KEYS[1])} 1 n:KEY", "HELLO 3", "HELLO 2", "RESET",
	}
	rapid.Check(t, func(t *rapid.T) {
		var input strings.Builder
		for range rapid.IntRange(1, 60).Draw(t, "commands") {
			line := strings.ReplaceAll(rapid.SampledFrom(lines).Draw(t, "line"), "KEY",
				fmt.Sprint("k", rapid.IntRange(0, 9).Draw(t, "key")))
			if rapid.IntRange(0, 9).Draw(t, "form") == 0 && !strings.Contains(line, "'") {
				input.WriteString(line + "\r\n") // inline command format
			} else {
				input.WriteString(encodeCommand(line))
			}
		}
		var pieces []string
		for rest := input.String(); rest != ""; {
			n := rapid.IntRange(1, len(rest)).Draw(t, "piece")
			pieces, rest = append(pieces, rest[:n]), rest[n:]
		}
		for _, c := range []*servertest.Client{plain, prefetching} {
			roundTrip(c, []string{encodeCommand("RESET"), encodeCommand("FLUSHALL")})
		}
		if want, got := roundTrip(plain, pieces), roundTrip(prefetching, pieces); got != want {
			t.Fatalf("input %q\ngot  %q\nwant %q", pieces, got, want)
		}
	})
}

// When a command such as AUTH or RESET changes the parser's limits, the new limits apply to the following commands even
// with prefetching.
func TestPrefetchHonorsParserLimitChanges(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t, func(cfg *server.Config) { cfg.RequirePass = "sesame" }))
	long := strings.Repeat("x", 20000) // exceeds the limit for unauthenticated clients
	input := encodeCommand("GET a") + encodeCommand("AUTH sesame") + encodeCommand("SET a "+long) +
		encodeCommand("STRLEN a") + encodeCommand("GET b") + encodeCommand("RESET") +
		encodeCommand("GET a") + encodeCommand("SET a "+long)
	if _, err := io.WriteString(c.Conn, input); err != nil {
		t.Fatal(err)
	}
	c.Conn.SetReadDeadline(time.Now().Add(servertest.Timeout))
	got, err := io.ReadAll(c.Reader)
	const noAuth = "-NOAUTH Authentication required.\r\n"
	want := noAuth + "+OK\r\n+OK\r\n:20000\r\n$-1\r\n+RESET\r\n" + noAuth +
		"-ERR Protocol error: unauthenticated bulk length\r\n"
	if string(got) != want {
		t.Errorf("got %q, want %q (error: %v)", got, want, err)
	}
}
