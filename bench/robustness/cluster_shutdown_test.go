package robustness

import (
	"os"
	"os/exec"
	ossignal "os/signal"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestClusterGracefulShutdownKeepsData checks that a node hands off its shards before it exits, regardless of how the
// shutdown is requested. Each method stops a different node, so the last node ends up with all the keys.
func TestClusterGracefulShutdownKeepsData(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	methods := []struct {
		name string
		stop func(n *node)
	}{
		{"SHUTDOWN", func(n *node) { _, _ = n.do("SHUTDOWN") }}, // the node closes the connection instead of replying
		{"repeated SIGTERM", func(n *node) {
			for range 20 {
				n.signal(syscall.SIGTERM)
				time.Sleep(time.Millisecond)
			}
		}},
		{"Ctrl-C delivered twice", func(n *node) {
			n.signal(syscall.SIGINT)
			n.signal(syscall.SIGINT)
		}},
		{"terminal closed", func(n *node) { n.signal(syscall.SIGHUP) }},
	}
	hangups := make(chan os.Signal, 1) // under nohup, the nodes would otherwise inherit an ignored SIGHUP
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
			t.Fatalf("%s: the node did not exit", method.name)
		}
		if errText := <-lastError; errText != "" {
			t.Errorf("%s: a client got an error before its connection closed: %s", method.name, errText)
		}
		if code := n.cmd.ProcessState.ExitCode(); code != 0 {
			t.Errorf("%s: exit code %d", method.name, code)
		}
		if got, err := last.client(1).DBSize(testContext(t)).Result(); err != nil || got != filled {
			t.Fatalf("%s: %d of %d keys remain (%v)", method.name, got, filled, err)
		}
	}
}

// readUntilClosed repeatedly reads keys from all nodes through conn until the connection closes. It then sends the last
// error reply on the returned channel, or "" if there was none.
func readUntilClosed(t *testing.T, conn *client.Conn) (lastError chan string) {
	lastError = make(chan string, 1)
	go func() {
		text := ""
		for {
			v, err := conn.Do(replyTimeout, "MGET", "a", "b", "c", "d", "e", "f", "g", "h")
			if err != nil {
				lastError <- text
				return
			}
			if v.Kind == client.Error {
				text = string(v.Text)
			}
		}
	}()
	return lastError
}

// redirectOutputToPipe redirects the node's stdout and stderr to a pipe and returns the read end.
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

// TestCleanStopLogsNoWarning restarts one node, and then drains and stops it.
func TestCleanStopLogsNoWarning(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startPersistentReplicated(t, 3, 0)
	n, others := c.nodes[2], c.nodes[:2]
	awaitLog := func(text string) {
		for _, other := range others {
			eventuallySlow(t, text, func() bool { return strings.Contains(other.stderr.String(), text) })
		}
	}
	n.terminate()
	awaitLog("node stopped after handing off its shards")
	c.start(n)
	awaitLog("node up")
	c.awaitBalanced(c.nodes...)
	out := outputOf(t, "cluster", "drain", "--yes", n.name, "--host", others[0].addr())
	if !strings.Contains(out, "is empty") {
		t.Fatalf("troupe cluster drain: %s", out)
	}
	n.terminate()
	awaitLog("node left the cluster")
	warning := regexp.MustCompile(`WARN msg="(node |removing replica).*`)
	for _, other := range others {
		if found := warning.FindAllString(other.stderr.String(), -1); found != nil {
			t.Errorf("%s logged %q", other.name, found)
		}
	}
}

// A node that SIGTERM forces to abandon its keys must not tell its supervisor that it has stopped cleanly.
func TestFailedHandoffExitsWithError(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3)
	last := c.nodes[0]
	populate(t, last, 100)
	c.nodes[1].kill()
	c.nodes[2].kill()
	last.signal(syscall.SIGTERM)
	if code := last.exitCode(t); code != 1 {
		t.Errorf("the exit code is %d, want 1", code)
	}
}
