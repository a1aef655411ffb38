package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// connect returns an authenticated connection without TLS.
func connect(ctx context.Context, addr string) (net.Conn, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return c, nodeauth.Secret{}.Connect(ctx, c, nodeauth.Control, addr)
}

// sendRaw authenticates to a port, writes b, and reads until the other side closes the connection.
func sendRaw(t testing.TB, addr string, b []byte) {
	t.Helper()
	c, err := connect(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	sendRawOn(c, b)
}

func sendRawOn(c net.Conn, b []byte) {
	defer c.Close()
	if _, err := c.Write(b); err != nil {
		return
	}
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		return
	}
	_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
	_, _ = io.Copy(io.Discard, c)
}

// checkHealthy checks that a node has not panicked and still serves its peers.
func checkHealthy(t testing.TB, n, peer *node) {
	t.Helper()
	peer.echo(t, n.Addr())
	n.echo(t, peer.Addr())
	if n.Panics() != 0 {
		t.Errorf("%d panics: %s", n.Panics(), n.log)
	}
	lines := strings.Count(n.log.String(), "input refused on control port")
	if n.Refused() > 0 && lines == 0 {
		t.Error("refusals were not logged")
	}
	if seconds := int(time.Since(n.startedAt)/time.Second) + 1; lines > seconds {
		t.Errorf("%d log lines in %d seconds", lines, seconds)
	}
}

func TestRandomBytes(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.echo(t, b.Addr())
	random := rand.New(rand.NewPCG(5, 6))
	const count = 300
	for i := range count {
		junk := make([]byte, 1+random.IntN(2000))
		for j := range junk {
			junk[j] = byte(random.Uint32())
		}
		size := len(junk)
		if i%3 == 0 {
			size = maxFrame + 1 + random.IntN(1<<30)
		}
		junk = append(binary.AppendUvarint(nil, uint64(size)), junk...)
		sendRaw(t, b.Addr(), junk)
	}
	eventually(t, "all input is counted as refused", func() bool { return b.Refused() >= count })
	checkHealthy(t, b, a)
}

// TestRecordedBytes replays a peer's traffic intact, truncated and corrupted.
func TestRecordedBytes(t *testing.T) {
	a, b, c := start(t, "a", nil), start(t, "b", nil), start(t, "c", nil)
	p := newProxy(t, b.Addr())
	for i := range 5 {
		a.Send(p.Addr().String(), kindNote, []byte{byte(i)})
		b.awaitNote(t)
	}
	p.mu.Lock()
	recorded := bytes.Clone(p.recorded[0])
	p.mu.Unlock()
	for i := range uint64(3) {
		conn, err := connect(t.Context(), b.Addr())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(recorded); err != nil {
			t.Fatal(err)
		}
		eventually(t, "duplicates are refused", func() bool { return b.Refused() >= 5*(i+1) })
		conn.Close()
	}
	for cut := 1; cut < len(recorded); cut += 7 {
		sendRaw(t, b.Addr(), recorded[:cut])
	}
	if len(b.notes) != 0 {
		t.Errorf("%d duplicates were delivered", len(b.notes))
	}
	checkHealthy(t, b, a)
	random := rand.New(rand.NewPCG(7, 8))
	for range 300 {
		corrupted := bytes.Clone(recorded)
		for range 1 + random.IntN(4) {
			corrupted[random.IntN(len(corrupted))] = byte(random.Uint32())
		}
		sendRaw(t, b.Addr(), corrupted)
	}
	checkHealthy(t, b, c) // Use c, because the corrupted replays may have advanced a's sequence numbers.
}

// openRaw returns an authenticated connection on which the test can write arbitrary frames.
func openRaw(t testing.TB, addr string) net.Conn {
	t.Helper()
	conn, err := connect(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

var sequences atomic.Uint64

func newEnvelope() *troupev1.Envelope {
	return &troupev1.Envelope{ClusterId: "one", FromId: "x", FromAddress: "127.0.0.1:1", Kind: uint32(kindNote),
		Sequence: sequences.Add(1), Payload: []byte("x")}
}

// TestInvalidFrames verifies that an invalid frame closes its connection, and that nothing after it is delivered. The
// oversized frames have no body, so they must be refused for their size alone.
func TestInvalidFrames(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	for name, frame := range map[string][]byte{
		"malformed envelope": {2, 0xff, 0xff},
		"invalid UTF-8":      {3, 0x0a, 1, 0xff},
		"oversized frame":    binary.AppendUvarint(nil, maxFrame+1),
		"negative size":      binary.AppendUvarint(nil, 1<<63),
		"overlong size":      bytes.Repeat([]byte{0xff}, 11),
	} {
		before := b.Refused()
		conn := openRaw(t, b.Addr())
		_, _ = conn.Write(frame)
		_ = newEnvelope().WriteFrame(conn)
		_, _ = io.Copy(io.Discard, conn)
		if b.Refused() != before+1 {
			t.Errorf("%s: %d refusals", name, b.Refused()-before)
		}
	}
	checkHealthy(t, b, a)
	if len(b.notes) != 0 {
		t.Errorf("%d messages were delivered", len(b.notes))
	}
}

// TestInvalidEnvelopes verifies that well-formed envelopes with invalid contents are refused without closing the
// connection.
func TestInvalidEnvelopes(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	conn := openRaw(t, b.Addr())
	send := func(e *troupev1.Envelope) {
		t.Helper()
		if err := e.WriteFrame(conn); err != nil {
			t.Fatal(err)
		}
	}
	cases := map[string]func(*troupev1.Envelope){
		"another cluster":                func(e *troupev1.Envelope) { e.ClusterId = "two" },
		"no cluster":                     func(e *troupev1.Envelope) { e.ClusterId = "" },
		"oversized cluster ID":           func(e *troupev1.Envelope) { e.ClusterId = strings.Repeat("c", 1000) },
		"no node ID":                     func(e *troupev1.Envelope) { e.FromId = "" },
		"oversized node ID":              func(e *troupev1.Envelope) { e.FromId = strings.Repeat("x", 1000) },
		"no sender address":              func(e *troupev1.Envelope) { e.FromAddress = "" },
		"invalid sender port":            func(e *troupev1.Envelope) { e.FromAddress = "host:http" },
		"unknown message kind":           func(e *troupev1.Envelope) { e.Kind = 77 },
		"unknown request kind":           func(e *troupev1.Envelope) { e.Kind, e.Correlation = 77, 1 },
		"reply without a correlation ID": func(e *troupev1.Envelope) { e.Reply = true },
		"duplicate":                      func(e *troupev1.Envelope) { e.Sequence = 1 },
		"oversized error":                func(e *troupev1.Envelope) { e.Error = strings.Repeat("e", 5000) },
		"oversized payload":              func(e *troupev1.Envelope) { e.Payload = make([]byte, MaxPayload+1) },
	}
	first := newEnvelope()
	first.Sequence = 1
	send(first)
	b.awaitNote(t)
	for name, change := range cases {
		before := b.Refused()
		e := newEnvelope()
		change(e)
		send(e)
		eventually(t, name+" is counted", func() bool { return b.Refused() == before+1 })
	}
	late := newEnvelope()
	late.Reply, late.Correlation = true, 12345
	send(late)                 // A late response is not counted as refused.
	send(&troupev1.Envelope{}) // Neither is a keepalive.
	send(newEnvelope())
	b.awaitNote(t)
	if b.Refused() != uint64(len(cases)) || len(b.notes) != 0 {
		t.Errorf("%d refused, %d delivered", b.Refused(), len(b.notes))
	}
	checkHealthy(t, b, a)
}

// TestInvalidPeers verifies that a request to a server that is not a Troupe node fails promptly instead of timing out.
func TestInvalidPeers(t *testing.T) {
	a := start(t, "a", nil)
	for name, serve := range map[string]func(net.Conn){
		"closes immediately":   func(c net.Conn) {},
		"Redis server":         func(c net.Conn) { _, _ = c.Write([]byte("-ERR unknown command\r\n")) },
		"closes after reading": func(c net.Conn) { _, _ = c.Read(make([]byte, 100)) },
		"echo server":          func(c net.Conn) { _, _ = io.CopyN(c, c, 100) },
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				serve(c)
				c.Close()
			}
		}()
		for range 3 {
			if _, err := a.Request(testContext(t), l.Addr().String(), kindEcho, nil); err == nil ||
				err == context.DeadlineExceeded {
				t.Errorf("%s: %v", name, err)
			}
		}
		l.Close()
	}
}

// TestTooManyConnections verifies that connections beyond the limit are closed, and that new connections are accepted
// once older ones end.
func TestTooManyConnections(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.echo(t, b.Addr())
	b.connections.Add(maxConnections - 4) // One of the remaining four is a's connection.
	var open []net.Conn
	for range 6 {
		c, err := net.Dial("tcp", b.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		open = append(open, c)
	}
	eventually(t, "three connections are refused", func() bool { return b.Refused() == 3 })
	a.echo(t, b.Addr())
	for _, c := range open {
		c.Close()
	}
	eventually(t, "the pending handshakes have ended", func() bool { return b.connections.Load() == maxConnections-3 })
	start(t, "c", nil).echo(t, b.Addr())
}
