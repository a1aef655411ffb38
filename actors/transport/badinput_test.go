package transport

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/troupedb/troupe/actors/nodeauth"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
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
	if strings.Contains(n.log.String(), "Endpoint") {
		t.Errorf("Proto.Actor logged the invalid input: %s", n.log)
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
		switch i % 3 {
		case 1:
			junk = append([]byte(preface), junk...)
		case 2:
			junk = append([]byte(preface+"\x00\x00\x00\x04\x00\x00\x00\x00\x00"), junk...)
		}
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
			corrupted[len(preface)+random.IntN(len(corrupted)-len(preface))] = byte(random.Uint32())
		}
		sendRaw(t, b.Addr(), corrupted)
	}
	checkHealthy(t, b, c) // Use c, because the corrupted replays may have advanced a's sequence numbers.
}

// openRawStream opens a stream on which the test can send arbitrary Proto.Actor messages.
func openRawStream(t testing.TB, addr string) (remote.RemotingClient, remote.Remoting_ReceiveClient) {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithContextDialer(connect),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	client := remote.NewRemotingClient(conn)
	stream, err := client.Receive(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	return client, stream
}

func connectRequest() *remote.RemoteMessage {
	return &remote.RemoteMessage{
		MessageType: &remote.RemoteMessage_ConnectRequest{ConnectRequest: &remote.ConnectRequest{
			ConnectionType: &remote.ConnectRequest_ServerConnection{
				ServerConnection: &remote.ServerConnection{SystemId: "x", Address: "x:1"},
			}}}}
}

// newBatch builds a valid batch with one envelope, and then applies change to it if change is not nil.
func newBatch(t testing.TB, e *troupev1.Envelope, change func(*remote.MessageBatch)) *remote.RemoteMessage {
	data, err := proto.Marshal(e)
	if err != nil {
		t.Fatal(err)
	}
	b := &remote.MessageBatch{
		TypeNames: []string{troupev1.EnvelopeName},
		Targets:   []*actor.PID{{Address: "any:1", Id: controlName}},
		Envelopes: []*remote.MessageEnvelope{{MessageData: data}},
	}
	if change != nil {
		change(b)
	}
	return &remote.RemoteMessage{MessageType: &remote.RemoteMessage_MessageBatch{MessageBatch: b}}
}

var sequences atomic.Uint64

func newEnvelope() *troupev1.Envelope {
	return &troupev1.Envelope{ClusterId: "one", FromId: "x", FromAddress: "127.0.0.1:1", Kind: uint32(kindNote),
		Sequence: sequences.Add(1), Payload: []byte("x")}
}

// TestInvalidBatches sends batches that Proto.Actor would otherwise execute or crash on.
func TestInvalidBatches(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	shard, err := b.system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(string); ok {
			c.Respond("alive")
		}
	}), "shard-1")
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]func(*remote.MessageBatch){
		"another actor":             func(b *remote.MessageBatch) { b.Targets[0].Id = "shard-1" },
		"the activator":             func(b *remote.MessageBatch) { b.Targets[0].Id = "activator" },
		"no target":                 func(b *remote.MessageBatch) { b.Targets = nil },
		"two targets":               func(b *remote.MessageBatch) { b.Targets = append(b.Targets, b.Targets[0]) },
		"target index out of range": func(b *remote.MessageBatch) { b.Envelopes[0].Target = 9 },
		"negative target index":     func(b *remote.MessageBatch) { b.Envelopes[0].Target = -1 },
		"target request ID":         func(b *remote.MessageBatch) { b.Envelopes[0].TargetRequestId = 1 },
		"type index out of range":   func(b *remote.MessageBatch) { b.Envelopes[0].TypeId = 5 },
		"an unknown type":           func(b *remote.MessageBatch) { b.TypeNames[0] = "no.Such" },
		"Stop message":              func(b *remote.MessageBatch) { b.TypeNames[0] = "actor.Stop" },
		"PoisonPill message":        func(b *remote.MessageBatch) { b.TypeNames[0] = "actor.PoisonPill" },
		"Watch message":             func(b *remote.MessageBatch) { b.TypeNames[0] = "actor.Watch" },
		"no type":                   func(b *remote.MessageBatch) { b.TypeNames = nil },
		"another serializer":        func(b *remote.MessageBatch) { b.Envelopes[0].SerializerId = 1 },
		"unknown serializer":        func(b *remote.MessageBatch) { b.Envelopes[0].SerializerId = 99 },
		"sender index out of range": func(b *remote.MessageBatch) { b.Envelopes[0].Sender = 3 },
		"a sender": func(b *remote.MessageBatch) {
			b.Senders = []*actor.PID{{Address: "x:1", Id: "x"}}
		},
		"a header": func(b *remote.MessageBatch) {
			b.Envelopes[0].MessageHeader = &remote.MessageHeader{}
		},
		"malformed envelope": func(b *remote.MessageBatch) { b.Envelopes[0].MessageData = []byte{0xff, 0xff} },
		"invalid UTF-8": func(b *remote.MessageBatch) {
			b.Envelopes[0].MessageData = []byte{0x0a, 1, 0xff}
		},
		"oversized frame": func(b *remote.MessageBatch) {
			b.Envelopes[0].MessageData = make([]byte, maxFrame+1)
		},
	}
	for name, change := range cases {
		before := b.Refused()
		_, stream := openRawStream(t, b.Addr())
		_ = stream.Send(connectRequest())
		_ = stream.Send(newBatch(t, newEnvelope(), change))
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); err == nil {
			t.Errorf("%s: the stream was not closed", name)
		}
		eventually(t, name+" is counted", func() bool { return b.Refused() > before })
	}
	if got, err := b.system.Root.RequestFuture(shard, "are you there", 20*time.Second).Result(); err != nil ||
		got != "alive" {
		t.Errorf("the other actor: %v, %v", got, err)
	}
	if len(b.notes) != 0 {
		t.Errorf("%d messages were delivered", len(b.notes))
	}
	checkHealthy(t, b, a)
}

// TestInvalidStreams verifies that a stream must start with exactly one connect request, and that no other gRPC methods
// are served.
func TestInvalidStreams(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	for name, messages := range map[string][]*remote.RemoteMessage{
		"no connect request":   {newBatch(t, newEnvelope(), nil)},
		"two connect requests": {connectRequest(), connectRequest()},
		"disconnect request": {connectRequest(),
			{MessageType: &remote.RemoteMessage_DisconnectRequest{DisconnectRequest: &remote.DisconnectRequest{}}}},
		"empty message": {{}},
		"client connect request": {
			{MessageType: &remote.RemoteMessage_ConnectRequest{ConnectRequest: &remote.ConnectRequest{
				ConnectionType: &remote.ConnectRequest_ClientConnection{
					ClientConnection: &remote.ClientConnection{},
				}}}}},
	} {
		before := b.Refused()
		_, stream := openRawStream(t, b.Addr())
		for _, m := range messages {
			_ = stream.Send(m)
		}
		var err error
		for err == nil {
			_, err = stream.Recv()
		}
		eventually(t, name+" is counted", func() bool { return b.Refused() > before })
	}
	before := b.Refused()
	client, _ := openRawStream(t, b.Addr())
	if _, err := client.ListProcesses(testContext(t), &remote.ListProcessesRequest{}); err == nil {
		t.Error("ListProcesses succeeded")
	}
	if _, err := client.GetProcessDiagnostics(testContext(t), &remote.GetProcessDiagnosticsRequest{}); err == nil {
		t.Error("GetProcessDiagnostics succeeded")
	}
	conn, err := grpc.NewClient(b.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if conn.Invoke(testContext(t), "/no.Such/Method", &remote.DisconnectRequest{}, &remote.DisconnectRequest{}) == nil {
		t.Error("an unknown method succeeded")
	}
	eventually(t, "all three calls are counted", func() bool { return b.Refused() >= before+3 })
	checkHealthy(t, b, a)
}

// TestInvalidEnvelopes verifies that well-formed envelopes with invalid contents are refused without closing the
// stream.
func TestInvalidEnvelopes(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	_, stream := openRawStream(t, b.Addr())
	send := func(e *troupev1.Envelope) {
		t.Helper()
		if err := stream.Send(newBatch(t, e, nil)); err != nil {
			t.Fatal(err)
		}
	}
	if err := stream.Send(connectRequest()); err != nil {
		t.Fatal(err)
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
	send(late) // A late response is not counted as refused.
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
	eventually(t, "the handshake has finished", func() bool { return b.guard.open.Load() == 1 })
	b.guard.mu.Lock()
	b.guard.limit = 4
	b.guard.mu.Unlock()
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
	eventually(t, "the pending handshakes have ended", func() bool {
		b.guard.mu.Lock()
		defer b.guard.mu.Unlock()
		return len(b.guard.handshaking) == 0
	})
	start(t, "c", nil).echo(t, b.Addr())
}
