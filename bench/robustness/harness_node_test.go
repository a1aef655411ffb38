package robustness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

const (
	// waitTimeout is how long a test waits before it considers an operation stuck. Only a bug should reach it, even on
	// a heavily loaded machine.
	waitTimeout = 30 * time.Second
	slotCount   = 1 << 14
)

// startNode starts a node and stops it when the test ends. The test fails if the node does not exit cleanly, has
// recovered from a panic, or has logged an error.
func startNode(t testing.TB, args ...string) *target.Server {
	t.Helper()
	s := target.Start(t, target.Options{Args: args})
	t.Cleanup(func() {
		if n := infoField(t, s.Addr, "troupe_recovered_panics"); n != "0" {
			t.Errorf("the node recovered from %s panics", n)
		}
		if err := s.Stop(); err != nil {
			t.Errorf("the node exited with %v", err)
		}
		if out := s.Log(); strings.Contains(out, "panic") || strings.Contains(out, "level=ERROR") {
			t.Errorf("the node logged a panic or error:\n%s", out)
		}
	})
	return s
}

// infoField returns the value of an INFO field, or "" if it is missing.
func infoField(t testing.TB, addr, field string) string {
	t.Helper()
	c, err := client.Dial(addr, waitTimeout)
	if err != nil {
		t.Error(err)
		return ""
	}
	defer c.Close()
	v, err := c.Do(waitTimeout, "INFO", "everything")
	if err != nil {
		t.Error(err)
		return ""
	}
	_, rest, _ := strings.Cut(string(v.Text), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}

// onRedisAndTroupe runs a test against redis-server and against a Troupe node. The redis-server run validates the test
// itself.
func onRedisAndTroupe(t *testing.T, test func(t *testing.T, addr string)) {
	t.Run("redis", func(t *testing.T) { test(t, target.StartRedis8(t).Addr) })
	t.Run("troupe", func(t *testing.T) { test(t, startNode(t).Addr) })
}

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 4*waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

func dial(t testing.TB, addr string) *client.Conn {
	t.Helper()
	c, err := client.Dial(addr, waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// do sends a command and returns its formatted reply.
func do(t testing.TB, c *client.Conn, args ...string) string {
	t.Helper()
	v, err := c.Do(waitTimeout, args...)
	if err != nil {
		t.Fatalf("%v: %v", args, err)
	}
	return v.Format()
}

// keyInShard returns a key with the given prefix that belongs to shard i of n.
func keyInShard(prefix string, i, n int) string {
	for j := 0; ; j++ {
		key := fmt.Sprintf("%s%d", prefix, j)
		if int(slot.Of([]byte(key)))*n/slotCount == i {
			return key
		}
	}
}

// spreadKeys returns n keys spread over as many shards as possible. Key i is in shard i*shards/n, or in shard i%shards
// if there are fewer shards than keys. Keys in different shards stay so if the node has a multiple of that number.
func spreadKeys(prefix string, n, shards int) []string {
	keys := make([]string, n)
	for i := range keys {
		at := i % shards
		if shards >= n {
			at = i * shards / n
		}
		keys[i] = keyInShard(fmt.Sprintf("%s%c", prefix, 'a'+i), at, shards)
	}
	return keys
}

// A process is a running child process with its captured output.
type process struct {
	cmd    *exec.Cmd
	stdout lockedBuffer
	stderr lockedBuffer
	done   chan struct{}
}

// noSave stops a node from reading or writing dump.rdb in the package directory.
const noSave = `TROUPE_SAVE=""`

func launch(t testing.TB, env []string, args ...string) *process {
	t.Helper()
	bin, err := target.Build()
	if err != nil {
		t.Fatal(err)
	}
	p := &process{cmd: exec.Command(bin, args...), done: make(chan struct{})}
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "TROUPE_") {
			p.cmd.Env = append(p.cmd.Env, e)
		}
	}
	isolated := !slices.ContainsFunc(args, func(a string) bool {
		return a == "dev" || strings.HasPrefix(a, "--cluster")
	})
	p.cmd.Env = append(p.cmd.Env, target.NodeEnv(isolated)...)
	if isolated {
		p.cmd.Env = append(p.cmd.Env, "TROUPE_ISOLATED=true") // do not join other nodes on this machine
	}
	p.cmd.Env = append(append(p.cmd.Env, noSave), env...)
	p.cmd.Stdout, p.cmd.Stderr = &p.stdout, &p.stderr
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.done
	})
	return p
}

// exitCode waits for the process to exit and returns its exit code.
func (p *process) exitCode(t testing.TB) int {
	t.Helper()
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(waitTimeout):
		t.Fatalf("%v is still running; output:\n%s%s", p.cmd.Args, p.stdout.String(), p.stderr.String())
		return 0
	}
}

// addr waits until the process prints its listen address, and returns it.
func (p *process) addr(t testing.TB) string {
	t.Helper()
	const before, after = "is listening on ", " with"
	var found string
	eventually(t, "the node to print its listen address", func() bool {
		select {
		case <-p.done:
			t.Fatalf("%v exited:\n%s%s", p.cmd.Args, p.stdout.String(), p.stderr.String())
		default:
		}
		_, rest, ok := strings.Cut(p.stdout.String(), before)
		addr, _, complete := strings.Cut(rest, after)
		found = addr
		return ok && complete
	})
	return found
}

type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// eventually polls ok until it returns true, and fails the test after waitTimeout.
func eventually(t testing.TB, desc string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", desc)
		}
	}
}

// occupyPort listens on a loopback port until the test ends; port 0 picks a free one. It returns the port and reports
// whether another process was already using it.
func occupyPort(t testing.TB, port int) (taken int, inUse bool) {
	t.Helper()
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	var opErr *net.OpError
	if errors.As(err, &opErr) && port != 0 {
		return port, true
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().(*net.TCPAddr).Port, false
}
