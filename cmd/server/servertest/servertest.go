package servertest

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// Timeout is how long a test waits for an expected event.
const Timeout = 20 * time.Second

// Config returns the configuration of a node that takes a free port and logs nothing. The node has target.Loops event
// loops in a test, and one in a benchmark, whose result would otherwise depend on the number of idle cores.
func Config(t testing.TB) server.Config {
	cfg := server.DefaultConfig()
	cfg.Port, cfg.PortExplicit, cfg.Loops, cfg.Logger = 0, true, target.Loops(), slog.New(slog.DiscardHandler)
	if _, benchmark := t.(*testing.B); benchmark {
		cfg.Loops = 1
	}
	return cfg
}

// Start starts a cluster of one with four shards, after applying the given changes to the result of Config.
func Start(t *testing.T, change ...func(*server.Config)) *server.Node {
	t.Helper()
	cfg := Config(t)
	cfg.Shards, cfg.EnableDebug = 4, "yes"
	cfg.ColdKeys = -1 // enables prefetching even with few keys
	for _, f := range change {
		f(&cfg)
	}
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	return node
}

// Client is a test connection. It renders replies compactly, as in +OK, :1, "bulk", nil, -ERR ... and [array elements].
type Client struct {
	T      *testing.T
	Conn   net.Conn
	Reader *bufio.Reader
}

// Dial connects to the node's plaintext client port.
func Dial(t *testing.T, node *server.Node) *Client {
	t.Helper()
	return DialAt(t, node.Addr())
}

func DialAt(t *testing.T, addr net.Addr) *Client {
	t.Helper()
	c, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &Client{t, c, bufio.NewReader(c)}
}

// Send sends a command given as space-separated arguments. A pair of single quotes stands for an empty argument.
func (c *Client) Send(line string) {
	c.T.Helper()
	args := strings.Fields(line)
	for i, arg := range args {
		if arg == "''" {
			args[i] = ""
		}
	}
	c.SendArgs(args...)
}

func (c *Client) SendArgs(args ...string) {
	c.T.Helper()
	if _, err := c.Conn.Write(client.AppendCommand(nil, args...)); err != nil {
		c.T.Fatalf("send: %v", err)
	}
}

func (c *Client) Do(line string) string {
	c.T.Helper()
	c.Send(line)
	return c.Read()
}

// Expect sends a command and checks that the reply equals want.
func (c *Client) Expect(line, want string) {
	c.T.Helper()
	if got := c.Do(line); got != want {
		c.T.Errorf("%s: got %s, want %s", line, got, want)
	}
}

// Match sends a command and checks the reply against a regular expression.
func (c *Client) Match(line, pattern string) {
	c.T.Helper()
	if got := c.Do(line); !regexp.MustCompile(pattern).MatchString(got) {
		c.T.Errorf("%s: got %s, which does not match %s", line, got, pattern)
	}
}

// Read reads one reply. It returns "closed" if the connection has closed.
func (c *Client) Read() string {
	c.T.Helper()
	c.Conn.SetReadDeadline(time.Now().Add(Timeout))
	line, err := c.Reader.ReadString('\n')
	if err != nil {
		if ne, ok := err.(net.Error); ok && ne.Timeout() {
			c.T.Fatal("timed out waiting for a reply")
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
		if _, err := io.ReadFull(c.Reader, b); err != nil {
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
			parts[i] = c.Read()
		}
		return "[" + strings.Join(parts, " ") + "]"
	case '_':
		return "nil"
	}
	return line
}

func (c *Client) ID() string {
	c.T.Helper()
	return strings.TrimPrefix(c.Do("CLIENT ID"), ":")
}

// Info returns the value of an INFO field.
func (c *Client) Info(field string) string {
	c.T.Helper()
	// Read quotes the reply, so its line breaks are escaped.
	for _, line := range strings.Split(c.Do("INFO everything"), `\r\n`) {
		if value, ok := strings.CutPrefix(line, field+":"); ok {
			return value
		}
	}
	return ""
}

func (c *Client) ExpectInfo(field, want string) {
	c.T.Helper()
	if got := c.Info(field); got != want {
		c.T.Errorf("INFO %s: %q, want %q", field, got, want)
	}
}
