package target

import (
	"bytes"
	"errors"
	"net"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	startTimeout = 90 * time.Second // long enough for an emulator on a heavily loaded machine
	stopTimeout  = 5 * time.Second  // time between SIGTERM and SIGKILL
	pollInterval = 5 * time.Millisecond
	logTail      = 8 << 10 // bytes of server output to show when a test fails
)

// Server is a running server process.
type Server struct {
	Addr string // "127.0.0.1:port"
	PID  int

	cmd  *exec.Cmd
	log  syncBuffer
	done chan struct{} // closed when the process exits
	err  error         // exit status; valid once done is closed
}

// Log returns what the process has written to stdout and stderr so far.
func (s *Server) Log() string { return s.log.String() }

// Done returns a channel that is closed when the process exits.
func (s *Server) Done() <-chan struct{} { return s.done }

// Stop terminates the process, if it is still running, and waits for it to exit. It returns the exit status, which is
// nil for exit code 0. Stop may be called more than once.
func (s *Server) Stop() error {
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-s.done:
	case <-time.After(stopTimeout):
		_ = s.cmd.Process.Kill()
		<-s.done
	}
	return s.err
}

// Kill sends SIGKILL to the process and waits for it to exit.
func (s *Server) Kill() {
	_ = s.cmd.Process.Kill()
	<-s.done
}

func run(t testing.TB, cmd *exec.Cmd, port int) *Server {
	t.Helper()
	s := &Server{Addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), cmd: cmd, done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = &s.log, &s.log
	if err := cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", cmd.Path, err)
	}
	s.PID = cmd.Process.Pid
	go func() {
		s.err = cmd.Wait()
		close(s.done)
	}()
	t.Cleanup(func() {
		_ = s.Stop()
		if t.Failed() {
			t.Logf("output of %s:\n%s", cmd.Path, s.log.tail(logTail))
		}
	})
	if err := s.awaitPing(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd.Path, err, s.log.tail(logTail))
	}
	return s
}

func (s *Server) awaitPing() error {
	for end := time.Now().Add(startTimeout); time.Now().Before(end); time.Sleep(pollInterval) {
		select {
		case <-s.done:
			return errors.New("exited before responding to PING")
		default:
		}
		c, err := client.Dial(s.Addr, time.Second)
		if err != nil {
			continue
		}
		v, err := c.Do(time.Second, "PING")
		_ = c.Close()
		// An error reply such as NOAUTH also shows that the server is up.
		if err == nil && (v.Kind == client.Simple || v.Kind == client.Error) {
			return nil
		}
	}
	return errors.New("timed out waiting for a reply to PING")
}

func freePort(t testing.TB) int {
	t.Helper()
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	return ports[0]
}

// syncBuffer is a buffer for process output that is safe for concurrent use.
type syncBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func (b *syncBuffer) tail(n int) string {
	s := b.String()
	if len(s) > n {
		return "…" + s[len(s)-n:]
	}
	return s
}
