package commands_test

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
)

// testTimeout is how long a test waits for an expected event.
const testTimeout = 20 * time.Second

// startNode starts a node on a free port, after applying the given changes to its configuration.
func startNode(t *testing.T, change ...func(*server.Config)) *server.Gateway {
	t.Helper()
	cfg := server.DefaultConfig()
	cfg.Port, cfg.PortExplicit, cfg.Shards, cfg.Loops = 0, true, 4, 2
	cfg.EnableDebug = "yes"
	cfg.ColdKeys = -1 // enables prefetching even with few keys
	cfg.Logger = slog.New(slog.DiscardHandler)
	for _, f := range change {
		f(&cfg)
	}
	g, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Stop)
	return g
}

// client is a test connection. It renders replies compactly, as in +OK, :1, "bulk", nil, -ERR ... and [array elements].
type client struct {
	t *testing.T
	c net.Conn
	r *bufio.Reader
}

// dial connects to the plain port.
func dial(t *testing.T, g *server.Gateway) *client {
	t.Helper()
	return dialAt(t, g.Addr())
}

func dialAt(t *testing.T, at net.Addr) *client {
	t.Helper()
	c, err := net.Dial("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &client{t, c, bufio.NewReader(c)}
}

// send sends a command given as space-separated arguments. A pair of single quotes stands for an empty argument.
func (c *client) send(line string) {
	c.t.Helper()
	args := strings.Fields(line)
	for i, w := range args {
		if w == "''" {
			args[i] = ""
		}
	}
	c.sendArgs(args...)
}

func (c *client) sendArgs(args ...string) {
	c.t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, w := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	if _, err := io.WriteString(c.c, b.String()); err != nil {
		c.t.Fatalf("send: %v", err)
	}
}

func (c *client) do(line string) string {
	c.t.Helper()
	c.send(line)
	return c.read()
}

// expect sends a command and checks that the reply equals want.
func (c *client) expect(line, want string) {
	c.t.Helper()
	if got := c.do(line); got != want {
		c.t.Errorf("%s: got %s, want %s", line, got, want)
	}
}

// match sends a command and checks the reply against a regular expression.
func (c *client) match(line, pattern string) {
	c.t.Helper()
	if got := c.do(line); !regexp.MustCompile(pattern).MatchString(got) {
		c.t.Errorf("%s: got %s, which does not match %s", line, got, pattern)
	}
}

// read reads one reply. It returns "closed" if the connection has closed.
func (c *client) read() string {
	c.t.Helper()
	c.c.SetReadDeadline(time.Now().Add(testTimeout))
	line, err := c.r.ReadString('\n')
	if err != nil {
		if ne, ok := err.(net.Error); ok && ne.Timeout() {
			c.t.Fatal("timed out waiting for a reply")
		}
		return "closed"
	}
	line = strings.TrimSuffix(line, "\r\n")
	switch n, _ := strconv.Atoi(line[1:]); line[0] {
	case '$', '=':
		if n < 0 {
			return "nil"
		}
		b := make([]byte, n+2)
		if _, err := io.ReadFull(c.r, b); err != nil {
			return "closed"
		}
		return strconv.Quote(string(b[:n]))
	case '*', '~', '>', '%':
		if n < 0 {
			return "nil"
		}
		if line[0] == '%' {
			n *= 2
		}
		parts := make([]string, n)
		for i := range parts {
			parts[i] = c.read()
		}
		return "[" + strings.Join(parts, " ") + "]"
	case '_':
		return "nil"
	}
	return line
}
