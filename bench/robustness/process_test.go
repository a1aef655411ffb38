package robustness

import (
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestStopsCleanly checks that a node that shuts down closes its connections in every state, releases its port, and
// exits with code 0.
func TestStopsCleanly(t *testing.T) {
	for _, method := range []struct {
		name string
		stop func(t *testing.T, p *process)
	}{
		{"SIGTERM", func(t *testing.T, p *process) { sendSignal(t, p, syscall.SIGTERM) }},
		{"SIGINT", func(t *testing.T, p *process) { sendSignal(t, p, syscall.SIGINT) }},
		{"SHUTDOWN", func(t *testing.T, p *process) {
			c := dial(t, p.addr(t))
			if err := c.Send([]byte("SHUTDOWN"), []byte("NOSAVE")); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(method.name, func(t *testing.T) {
			p := launch(t, nil, "--port", "0")
			addr := p.addr(t)
			open := clientsInEveryState(t, addr)
			method.stop(t, p)
			if code := p.exitCode(t); code != 0 {
				t.Errorf("exit code %d:\n%s", code, p.stderr.String())
			}
			for state, c := range open {
				expectClosed(t, state, c)
			}
			if c, err := net.DialTimeout("tcp", addr, time.Second); err == nil {
				_ = c.Close()
				t.Error("the port still accepts connections")
			}
			if out := p.stderr.String(); out != "" {
				t.Errorf("standard error: %s", out)
			}
		})
	}
}

func sendSignal(t *testing.T, p *process, s syscall.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

func clientsInEveryState(t *testing.T, addr string) map[string]*client.Conn {
	t.Helper()
	open := map[string]*client.Conn{}
	for _, state := range []string{"idle", "in MULTI", "subscribed", "blocked", "partial command"} {
		open[state] = dial(t, addr)
		do(t, open[state], "PING")
	}
	do(t, open["in MULTI"], "MULTI")
	if got := do(t, open["subscribed"], "SUBSCRIBE", "news"); got[0] == client.Error {
		t.Errorf("SUBSCRIBE: %s", got)
	}
	send(t, open["blocked"], "BLPOP", "nothing-here", "0")
	if err := open["partial command"].SendRaw([]byte("*2\r\n$3\r\nGE")); err != nil {
		t.Fatal(err)
	}
	awaitBlocked(t, addr, 1)
	return open
}

func expectClosed(t *testing.T, state string, c *client.Conn) {
	t.Helper()
	v, err := c.Read(waitTimeout)
	if err == nil && state == "blocked" && v.Kind == client.Error && strings.HasPrefix(string(v.Text), "UNBLOCKED") {
		_, err = c.Read(waitTimeout)
	}
	if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("%s: the connection was not closed: %s %v", state, v.Format(), err)
	}
}

// TestStopsCleanlyUnderLoad checks that a shutdown never truncates a reply: each connection closes between two replies.
func TestStopsCleanlyUnderLoad(t *testing.T) {
	p := launch(t, nil, "--port", "0")
	addr := p.addr(t)
	var wg sync.WaitGroup
	started := make(chan struct{}, 8)
	for i := range cap(started) {
		c := dial(t, addr)
		wg.Go(func() {
			for n := 0; ; n++ {
				v, err := c.Do(waitTimeout, "INCR", "load"+strconv.Itoa(i))
				if err != nil {
					if !endOfStream(err) {
						t.Errorf("after %d replies: %v", n, err)
					}
					return
				}
				if v.Kind != client.Int || string(v.Text) != strconv.Itoa(n+1) {
					t.Errorf("reply %d is %s", n+1, v.Format())
				}
				if n == 100 {
					started <- struct{}{}
				}
			}
		})
	}
	for range cap(started) {
		<-started
	}
	sendSignal(t, p, syscall.SIGTERM)
	if code := p.exitCode(t); code != 0 {
		t.Errorf("exit code %d:\n%s", code, p.stderr.String())
	}
	wg.Wait()
}

// endOfStream reports whether err means that the connection closed between replies, as opposed to in the middle of one
// (io.ErrUnexpectedEOF).
func endOfStream(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// expectStartupError runs troupe with invalid settings. It expects exit code 1, no standard output, and one error line
// that contains every string in mentions. A usage message may follow that line.
func expectStartupError(t *testing.T, env, args []string, mentions ...string) {
	t.Helper()
	p := launch(t, env, args...)
	code := p.exitCode(t)
	out, errs := p.stdout.String(), p.stderr.String()
	errs, usage, _ := strings.Cut(errs, "\nUsage:  ")
	if lines := strings.Count(strings.TrimSuffix(errs, "\n"), "\n") + 1; code != 1 || out != "" || lines != 1 ||
		strings.Count(usage, "\n") > 2 {
		t.Errorf("%v %v: exit code %d, standard output %q, standard error %q; want 1, nothing, and one line",
			env, args, code, out, errs)
	}
	for _, m := range mentions {
		if !strings.Contains(errs, m) {
			t.Errorf("%v %v: the error does not mention %q: %s", env, args, m, errs)
		}
	}
}

func TestPortInUse(t *testing.T) {
	first := launch(t, nil, "--port", "0")
	_, port, err := net.SplitHostPort(first.addr(t))
	if err != nil {
		t.Fatal(err)
	}
	expectStartupError(t, nil, []string{"--port", port}, port)
	expectStartupError(t, nil, []string{"node", "--port", port}, port)
	expectStartupError(t, []string{"TROUPE_PORT=" + port}, nil, port)

	c := dial(t, first.addr(t))
	if got := do(t, c, "PING"); got != "+PONG" {
		t.Errorf("the first node replied %s", got)
	}
}

func TestNextFreePort(t *testing.T) {
	const defaultPort = 6379
	occupyPort(t, defaultPort)
	p := launch(t, nil)
	addr := p.addr(t)
	_, text, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(text)
	if err != nil || port <= defaultPort || port > defaultPort+100 {
		t.Errorf("listening on port %s, want a port just above %d", text, defaultPort)
	}
	eventually(t, "the node to report the port that was in use", func() bool {
		return strings.Contains(p.stdout.String(), strconv.Itoa(defaultPort))
	})
	do(t, dial(t, addr), "PING")
}

func TestSettingsFromEnvironment(t *testing.T) {
	occupied, _ := occupyPort(t, 0)
	p := launch(t, []string{"TROUPE_PORT=0", "TROUPE_SHARDS=3", "TROUPE_REQUIREPASS=secret", "TROUPE_MAXCLIENTS=7"})
	c := dial(t, p.addr(t))
	if got := do(t, c, "GET", "x"); !strings.Contains(got, "NOAUTH") {
		t.Errorf("TROUPE_REQUIREPASS: GET replied %s", got)
	}
	do(t, c, "AUTH", "secret")
	if got := do(t, c, "CONFIG", "GET", "maxclients"); !strings.Contains(got, "7") {
		t.Errorf("TROUPE_MAXCLIENTS: %s", got)
	}
	if !strings.Contains(p.stdout.String(), "3 shards") {
		t.Errorf("TROUPE_SHARDS:\n%s", p.stdout.String())
	}
	// A flag overrides the environment, so the occupied port is not tried.
	second := launch(t, []string{"TROUPE_PORT=" + strconv.Itoa(occupied)}, "--port", "0")
	do(t, dial(t, second.addr(t)), "PING")
}

func TestHelp(t *testing.T) {
	first := []string{"--bind", "--port", "--requirepass", "--dir", "--join", "node --help"}
	for _, c := range []struct{ args, flags []string }{
		{[]string{"--help"}, first},
		{[]string{"node", "--help"}, append(first[:5:5], "--maxclients", "--log-level", "--shards",
			"--enable-debug-command")},
	} {
		args, flags := c.args, c.flags
		p := launch(t, nil, args...)
		if code := p.exitCode(t); code != 0 {
			t.Errorf("%v: exit code %d", args, code)
		}
		out := p.stdout.String()
		for _, want := range flags {
			if !strings.Contains(out, want) {
				t.Errorf("%v does not mention %s:\n%s", args, want, out)
			}
		}
	}
}

func TestBadSettings(t *testing.T) {
	for _, bad := range []struct{ flag, value string }{
		{"port", "65536"},
		{"port", "-1"},
		{"port", "http"},
		{"port", "99999999999999999999"},
		{"shards", "0"},
		{"shards", "-3"},
		{"shards", "1000000"},
		{"shards", "many"},
		{"maxclients", "0"},
		{"maxclients", "1e9"},
		{"log-level", "loud"},
		{"bind", "192.0.2.1"}, // reserved for documentation, so no machine has it
		{"enable-debug-command", "maybe"},
	} {
		t.Run(bad.flag+"="+bad.value, func(t *testing.T) {
			t.Parallel()
			args := []string{"--" + bad.flag + "=" + bad.value}
			if bad.flag != "port" {
				args = append(args, "--port=0")
			}
			expectStartupError(t, nil, args, bad.value)
			variable := "TROUPE_" + strings.ToUpper(strings.ReplaceAll(bad.flag, "-", "_"))
			expectStartupError(t, []string{variable + "=" + bad.value}, args[1:], bad.value)
		})
	}
	t.Run("arguments", func(t *testing.T) {
		expectStartupError(t, nil, []string{"--nosuch"}, "--nosuch")
		expectStartupError(t, nil, []string{"nosuch"}, "nosuch")
		expectStartupError(t, nil, []string{"node", "extra"}, "extra")
		expectStartupError(t, nil, []string{"--port"}, "--port")
	})
}
