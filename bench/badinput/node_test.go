package badinput

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// waitTimeout is how long to wait for an expected event, allowing for a loaded machine.
	waitTimeout = 30 * time.Second
	// maxGrowth is the number of bytes by which the attacks may increase the node's memory. A script may hold 256 MB,
	// and Go's garbage collector lets the heap grow to twice the live size. If the node enforced no limits, these
	// attacks would use gigabytes.
	maxGrowth = 640 << 20
)

// node is the process under attack.
type node struct {
	*target.Server
	observer   *client.Conn // a well-behaved client that must be unaffected
	initialRSS int64        // resident bytes before any attack
}

func startNode(t *testing.T) *node {
	t.Helper()
	n := &node{Server: target.Start(t, target.Options{})}
	c, err := client.Dial(n.Addr, waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	n.observer = c
	n.initialRSS = n.residentBytes(t)
	return n
}

// checkHealthy verifies that the node still responds after an attack, has not panicked, and has not grown by more than
// maxGrowth.
func (n *node) checkHealthy(t *testing.T) {
	t.Helper()
	if v := n.do(t, "PING"); v.Kind != client.Simple {
		t.Errorf("PING replied %s", v.Format())
		n.do(t, "SCRIPT", "KILL") // free the node for the remaining attacks
	}
	if got := n.info(t, "troupe_recovered_panics"); got != "0" {
		t.Errorf("the node recovered from %s panics:\n%s", got, n.panicLog())
	}
	if rss := n.residentBytes(t); rss-n.initialRSS > maxGrowth {
		t.Errorf("resident memory grew to %d MB from %d MB", rss>>20, n.initialRSS>>20)
	}
	n.do(t, "FLUSHALL")
}

// panicLog returns the log lines that mention a panic, including the start of each stack trace.
func (n *node) panicLog() string {
	var out strings.Builder
	for line := range strings.Lines(n.Log()) {
		if strings.Contains(line, "panic") {
			fmt.Fprintf(&out, "%.3000s\n", line)
		}
	}
	return out.String()
}

func (n *node) do(t *testing.T, args ...string) client.Value {
	t.Helper()
	v, err := n.observer.Do(waitTimeout, args...)
	if err != nil {
		t.Fatalf("%s: %v", args[0], err)
	}
	return v
}

// info returns one field of INFO.
func (n *node) info(t *testing.T, field string) string {
	t.Helper()
	for line := range bytes.Lines(n.do(t, "INFO", "everything").Text) {
		if value, ok := bytes.CutPrefix(line, []byte(field+":")); ok {
			return string(bytes.TrimSpace(value))
		}
	}
	t.Fatalf("INFO has no field %s", field)
	return ""
}

// residentBytes returns the resident memory of the process, or 0 if /proc is unavailable.
func (n *node) residentBytes(t *testing.T) int64 {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.PID))
	if err != nil {
		return 0
	}
	pages, err := strconv.ParseInt(strings.Fields(string(b))[1], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return pages * int64(os.Getpagesize())
}

// await waits until ok returns true.
func await(t *testing.T, desc string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for: %s", desc)
		}
	}
}

// attacker is a misbehaving client.
type attacker struct {
	*net.TCPConn
	t      *testing.T
	in     *bufio.Reader
	closed bool // the connection is closed, which is not a failure
}

func (n *node) newAttacker(t *testing.T) *attacker {
	t.Helper()
	c, err := net.Dial("tcp", n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waitTimeout))
	return &attacker{TCPConn: c.(*net.TCPConn), t: t, in: bufio.NewReader(c)}
}

// send writes b. It does nothing once the node has closed the connection.
func (a *attacker) send(b []byte) {
	if a.closed {
		return
	}
	if _, err := a.Write(b); err != nil {
		if ne, ok := err.(net.Error); ok && ne.Timeout() {
			a.t.Error("the node neither read the request nor closed the connection")
		}
		a.closed = true
	}
}

// drain discards replies until the node closes the connection. If marker is not empty, it also stops at the first line
// that contains marker.
func (a *attacker) drain(marker string) {
	a.t.Helper()
	for {
		line, err := a.in.ReadSlice('\n')
		switch {
		case err == nil && marker != "" && bytes.Contains(line, []byte(marker)):
			return
		case err == nil, err == bufio.ErrBufferFull:
			continue
		}
		if ne, ok := err.(net.Error); ok && ne.Timeout() {
			a.t.Error("the node neither replied nor closed the connection")
		}
		a.closed = true
		return
	}
}

// reset aborts the connection with a TCP reset.
func (a *attacker) reset() {
	a.SetLinger(0)
	a.Close()
	a.closed = true
}
