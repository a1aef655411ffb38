package resp

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
)

var rewrite = flag.Bool("rewrite", false, "record testdata/redis-8.8.0.txt from a live redis-server")

const (
	recordedPath = "testdata/redis-8.8.0.txt"
	password     = "secret"
	// redisTimeout bounds waits for redis-server. Only a failing test reaches it.
	redisTimeout = 10 * time.Second
)

// exchange is a server's reply, and whether the server then closed the connection.
type exchange struct {
	reply  string
	closed bool
}

func (x exchange) String() string { return fmt.Sprintf("%+.300q closed=%v", x.reply, x.closed) }

// predictReply returns redis-server's reply to a command. known is false for commands whose reply the tests do not
// predict.
func predictReply(args []string, unauth bool) (reply string, closes, known bool) {
	name := strings.ToUpper(args[0])
	if IsCrossProtocol([]byte(args[0])) {
		return "", true, true
	}
	echo := name == "ECHO" && len(args) == 2
	eval := name == "EVAL" && len(args) >= 3 && args[1] == "return ARGV" && args[2] == "0"
	bare := name == "PING" && len(args) == 1
	switch {
	case name == "" || name == "$4":
		return "-ERR unknown command '" + args[0] + "'\r\n", false, len(args) == 1
	case unauth:
		return "-NOAUTH Authentication required.\r\n", false, echo || eval || bare
	case bare:
		return "+PONG\r\n", false, true
	case echo:
		return fmt.Sprintf("$%d\r\n%s\r\n", len(args[1]), args[1]), false, true
	case eval:
		return enc(args[3:]...), false, true
	}
	return "", false, false
}

// predictExchange returns the exchange that corresponds to the parser's outcome.
func predictExchange(o outcome, unauth bool) (x exchange, known bool) {
	for _, c := range o.commands {
		reply, closes, known := predictReply(c, unauth)
		if !known {
			return x, false
		}
		x.reply += reply
		if closes {
			x.closed = true
			return x, true
		}
	}
	if o.err != "" {
		x.reply += "-ERR " + o.err + "\r\n"
		x.closed = true
	}
	return x, true
}

func readRecorded(t *testing.T) map[string]exchange {
	t.Helper()
	b, err := os.ReadFile(recordedPath)
	if err != nil {
		t.Fatal(err)
	}
	recorded := map[string]exchange{}
	for line := range strings.Lines(string(b)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 3 {
			t.Fatalf("bad line %q", line)
		}
		reply, err := strconv.Unquote(f[2])
		if err != nil {
			t.Fatal(err)
		}
		recorded[f[0]] = exchange{unfold(reply), f[1] == "closed"}
	}
	return recorded
}

// fold abbreviates long runs of one letter as {letter*count} for recording.
func fold(s string) string {
	for _, letter := range []string{"x", "a"} {
		for _, n := range []int{300_000, MaxInlineSize - 5, UnauthMaxBulk} {
			s = strings.ReplaceAll(s, strings.Repeat(letter, n), fmt.Sprintf("{%s*%d}", letter, n))
		}
	}
	return strings.ReplaceAll(s, strings.Repeat("$2\r\nab\r\n", 3000), "{$2ab*3000}")
}

func unfold(s string) string {
	for _, letter := range []string{"x", "a"} {
		for _, n := range []int{300_000, MaxInlineSize - 5, UnauthMaxBulk} {
			s = strings.ReplaceAll(s, fmt.Sprintf("{%s*%d}", letter, n), strings.Repeat(letter, n))
		}
	}
	return strings.ReplaceAll(s, "{$2ab*3000}", strings.Repeat("$2\r\nab\r\n", 3000))
}

func TestRecorded(t *testing.T) {
	recorded := readRecorded(t)
	if len(recorded) != len(streamCases) {
		t.Errorf("%d cases recorded, %d cases exist: run with -rewrite", len(recorded), len(streamCases))
	}
	for _, c := range streamCases {
		t.Run(c.name, func(t *testing.T) {
			lim := c.limits()
			o := feed([]byte(c.in), &lim)
			got, known := predictExchange(o, c.unauth)
			if !known {
				t.Fatalf("no prediction for %v", o)
			}
			if want, ok := recorded[c.name]; !ok || got != want {
				t.Errorf("%v\n got %v\nwant %v (recorded %v)", c, got, want, ok)
			}
		})
	}
}

// redisServer holds the addresses of two live redis-servers, one of which requires a password.
type redisServer struct{ noAuth, withAuth string }

func startRedis(t *testing.T) *redisServer {
	t.Helper()
	return &redisServer{
		noAuth: target.StartRedis8(t).Addr, withAuth: target.StartRedis8(t, "--requirepass", password).Addr,
	}
}

// send writes the stream to the server and collects its reply. If want.closed is set, the server must close the
// connection on its own. Otherwise the client half-closes it. It first waits for a reply of the expected length,
// because Redis drops its unsent output when the input ends.
func (r *redisServer) send(t *testing.T, in string, unauth bool, want exchange) (x exchange) {
	t.Helper()
	addr := r.noAuth
	if unauth {
		addr = r.withAuth
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(redisTimeout))
	written := make(chan struct{})
	go func() {
		defer close(written)
		// The write fails if the server closes early, which the reply reveals.
		_, _ = io.WriteString(conn, in)
	}()
	var b bytes.Buffer
	_, _ = io.CopyN(&b, conn, int64(len(want.reply))) // A shorter reply fails the comparison.
	<-written
	if !want.closed {
		_ = conn.(*net.TCPConn).CloseWrite()
	}
	_, err = b.ReadFrom(conn)
	timeout := errors.Is(err, os.ErrDeadlineExceeded)
	return exchange{b.String(), want.closed && !timeout}
}

func TestLiveRecorded(t *testing.T) {
	server := startRedis(t)
	var lines strings.Builder
	for _, c := range streamCases {
		lim := c.limits()
		want, known := predictExchange(feed([]byte(c.in), &lim), c.unauth)
		if !known {
			t.Errorf("%v: no prediction", c)
		}
		got := server.send(t, c.in, c.unauth, want)
		if got != want {
			t.Errorf("%v\nredis-server %v\n      parser %v", c, got, want)
		}
		state := map[bool]string{true: "closed", false: "open"}[got.closed]
		fmt.Fprintf(&lines, "%s\t%s\t%q\n", c.name, state, fold(got.reply))
	}
	if *rewrite {
		if err := os.WriteFile(recordedPath, []byte(lines.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLiveMutated compares the parser with redis-server on randomly corrupted streams.
func TestLiveMutated(t *testing.T) {
	const streams, minCompared = 400, 150
	server := startRedis(t)
	rng := rand.New(rand.NewSource(1))
	compared := 0
	for range streams {
		c := streamCase{name: "mutated", in: mutatedStream(rng)}
		lim := c.limits()
		want, known := predictExchange(feed([]byte(c.in), &lim), false)
		if !known {
			continue
		}
		compared++
		if got := server.send(t, c.in, false, want); got != want {
			t.Errorf("%q\nredis-server %v\n      parser %v", c.in, got, want)
		}
	}
	if compared < minCompared {
		t.Errorf("only %d of %d streams could be compared", compared, streams)
	}
}

// mutatedStream returns a slightly corrupted stream of commands that predictReply supports.
func mutatedStream(rng *rand.Rand) string {
	commands := []string{
		ping, "PING\r\n", "*0\r\n", "\r\n", enc("ECHO", "abc"), `ECHO "a\x41 \n"` + "\r\n",
		enc("EVAL", "return ARGV", "0", "a", "", "ccccccccccccc"), echoArgs + `"a b" 'c' d"e"` + "\n",
	}
	var b []byte
	for range 1 + rng.Intn(4) {
		b = append(b, commands[rng.Intn(len(commands))]...)
	}
	const damage = "*$\r\n\x00 '\"\\x-+019a\xff"
	for range rng.Intn(3) {
		i := rng.Intn(len(b))
		c := damage[rng.Intn(len(damage))]
		switch rng.Intn(3) {
		case 0:
			b[i] = c
		case 1:
			b = append(b[:i], append([]byte{c}, b[i:]...)...)
		case 2:
			b = append(b[:i], b[i+1:]...)
		}
		if len(b) == 0 {
			return "\n"
		}
	}
	return string(b)
}
