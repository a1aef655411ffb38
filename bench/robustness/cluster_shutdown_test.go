package robustness

import (
	"os"
	"os/exec"
	ossignal "os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/client"
)

// TestClusterLosesNothingAtStop: in whatever way a node is told to end, it hands over
// first. Each way has a node of its own; the last one has all keys in the end.
func TestClusterGracefulShutdownKeepsData(t *testing.T) {
	t.Parallel()
	methods := []struct {
		name string
		stop func(n *node)
	}{
		{"SHUTDOWN", func(n *node) { _, _ = n.do("SHUTDOWN") }}, // its reply is the end of the connection
		{"SIGTERM, again and again", func(n *node) {
			for range 20 {
				n.signal(syscall.SIGTERM)
				time.Sleep(time.Millisecond)
			}
		}},
		{"Ctrl-C that comes twice", func(n *node) {
			n.signal(syscall.SIGINT)
			n.signal(syscall.SIGINT)
		}},
		{"its terminal is closed", func(n *node) { n.signal(syscall.SIGHUP) }},
	}
	hangups := make(chan os.Signal, 1) // if nohup has started the tests, nodes would ignore them
	ossignal.Notify(hangups, syscall.SIGHUP)
	t.Cleanup(func() { ossignal.Stop(hangups) })
	c := newCluster(t, len(methods)+1)
	last := c.nodes[len(methods)]
	reader := redirectOutputToPipe(t, c.nodes[3])
	for _, n := range c.nodes {
		n.start()
	}
	c.awaitBalanced(c.nodes...)
	const filled = 10000
	populate(t, last, filled)
	reader.Close()
	for i, method := range methods {
		n := c.nodes[i]
		lastError := readUntilClosed(t, connect(t, n))
		method.stop(n)
		select {
		case <-n.done:
		case <-time.After(clusterTimeout):
			t.Fatalf("%s: the node has not ended", method.name)
		}
		if refused := <-lastError; refused != "" {
			t.Errorf("%s: a client was refused before its connection ended: %s", method.name, refused)
		}
		if code := n.cmd.ProcessState.ExitCode(); code != 0 {
			t.Errorf("%s: it ended with %d", method.name, code)
		}
		if got, err := last.client(1).DBSize(testContext(t)).Result(); err != nil || got != filled {
			t.Fatalf("%s: %d of %d keys are left (%v)", method.name, got, filled, err)
		}
	}
}

// askUntilClosed asks for keys on all nodes until the connection ends, and then tells what it
// was refused with, if it was.
func readUntilClosed(t *testing.T, conn *client.Conn) (refused chan string) {
	refused = make(chan string, 1)
	go func() {
		text := ""
		for {
			v, err := conn.Do(replyTimeout, "MGET", "a", "b", "c", "d", "e", "f", "g", "h")
			if err != nil {
				refused <- text
				return
			}
			if v.Kind == client.Error {
				text = string(v.Text)
			}
		}
	}()
	return refused
}

// mute has the node write what it writes into a pipe, whose reader it returns.
func redirectOutputToPipe(t *testing.T, n *node) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	n.wrap = func(cmd *exec.Cmd) {
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `exec "$0" "$@" >&3 2>&3`}, cmd.Args...)
		cmd.ExtraFiles = []*os.File{w}
	}
	return r
}
