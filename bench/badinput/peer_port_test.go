package badinput

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
	streamwire "github.com/troupedb/troupe/shard/wire"
)

// peerTarget is a two-node cluster, along with everything that an attacker can learn about the cluster through the
// client port.
type peerTarget struct {
	*node    // the node under attack
	status   control.ClusterStatus
	peerPort int
	table    *command.Table
}

func startPeerTarget(t *testing.T) *peerTarget {
	t.Helper()
	name := fmt.Sprintf("badinput-%x", rand.Uint64())
	ports, err := freeport.Find(6)
	if err != nil {
		t.Fatal(err)
	}
	port := func(i int) string { return strconv.Itoa(ports[i]) }
	flags := func(i int) []string {
		return []string{
			"--isolated=false", "--cluster", name, "--name", fmt.Sprint("n", i), "--gossip-port", port(3 * i),
			"--actor-port", port(3*i + 1),
			"--peer-port", port(3*i + 2), "--join", "127.0.0.1:" + port(0), "--shards", "8",
		}
	}
	first := target.Start(t, target.Options{Args: append(flags(0), "--bootstrap-expect", "1")})
	t.Cleanup(first.Kill) // skip the graceful handoff
	n := &node{Server: target.Start(t, target.Options{Args: flags(1)})}
	t.Cleanup(n.Kill)
	c, err := client.Dial(n.Addr, waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	n.observer = c
	s := &peerTarget{node: n}
	await(t, "two nodes with shards", func() bool {
		s.status = control.ClusterStatus{}
		if json.Unmarshal(n.do(t, "TROUPE", "STATUS").Text, &s.status) != nil || len(s.status.Nodes) != 2 ||
			len(s.status.Moves) > 0 {
			return false
		}
		return s.status.Nodes[0].Shards > 0 && s.status.Nodes[1].Shards > 0
	})
	s.peerPort = s.status.Node(s.status.Self).PeerPort
	s.table = commandTable(t)
	n.initialRSS = n.residentBytes(t)
	return s
}

// commandTable returns the command table of this build, because an attacker can be assumed to have the binary.
func commandTable(t *testing.T) *command.Table {
	t.Helper()
	g, err := server.Start(servertest.Config(t))
	if err != nil {
		t.Fatal(err)
	}
	defer g.Stop()
	return g.Coordinator.Table
}

// Frame kinds of the peer protocol.
const (
	frameHello = iota + 1
	frameWelcome
	frameRequest
	frameSagaRequest
	frameSagaResponse
	frameRemoveWaiter
	frameUnwatch
	frameMessage
	frameQuery
	frameReply
	frameRefused
	frameQueryResponse
)

// protocolVersion is the version of the peer protocol.
const protocolVersion = 1

func peerFrame(kind byte, id uint64, content []byte) []byte {
	body := append(binary.AppendUvarint([]byte{kind}, id), content...)
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// helloFrame returns the hello frame that the other node would send.
func (s *peerTarget) helloFrame() []byte {
	var other control.NodeStatus
	for _, n := range s.status.Nodes {
		if n.Number != s.status.Self {
			other = n
		}
	}
	var b []byte
	for _, text := range []string{s.status.ID, other.ID} {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	for _, v := range []uint64{uint64(other.Number), other.Incarnation, uint64(s.status.Self), protocolVersion,
		s.status.Node(s.status.Self).Incarnation, 1} {
		b = binary.AppendUvarint(b, v)
	}
	return peerFrame(frameHello, protocolVersion, b)
}

// dialPeerPort connects to the node's peer port.
func (s *peerTarget) dialPeerPort(t *testing.T) *attacker {
	t.Helper()
	c, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.peerPort)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waitTimeout))
	a := &attacker{TCPConn: c.(*net.TCPConn), t: t}
	return a
}

// dialAuthenticated connects to the peer port and authenticates with the cluster secret.
func (s *peerTarget) dialAuthenticated(t *testing.T) *attacker {
	t.Helper()
	a, self := s.dialPeerPort(t), s.status.Node(s.status.Self)
	secret, err := nodeauth.Parse(target.ClusterSecret)
	if err == nil {
		err = secret.Connect(t.Context(), a.TCPConn, nodeauth.Peer, fmt.Sprintf("%s/%d", self.ID, self.Incarnation))
	}
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// readFrame reads one frame.
func (a *attacker) readFrame() (kind byte, id uint64, content []byte) {
	a.t.Helper()
	var head [4]byte
	if _, err := io.ReadFull(a.TCPConn, head[:]); err != nil {
		a.t.Fatal("read frame header: ", err)
	}
	body := make([]byte, binary.LittleEndian.Uint32(head[:]))
	if _, err := io.ReadFull(a.TCPConn, body); err != nil {
		a.t.Fatal("read frame body: ", err)
	}
	id, n := binary.Uvarint(body[1:])
	return body[0], id, body[1+n:]
}

// impersonatePeer completes the handshake as the other node.
func (s *peerTarget) impersonatePeer(t *testing.T) *attacker {
	t.Helper()
	a := s.dialAuthenticated(t)
	a.send(s.helloFrame())
	if kind, _, reason := a.readFrame(); kind != frameWelcome || len(reason) > 0 {
		t.Fatalf("handshake got frame kind %d: %s", kind, reason)
	}
	return a
}

// sendAndAwaitClose sends b, closes the write side, and waits for the node to close the connection.
func (a *attacker) sendAndAwaitClose(b []byte) {
	a.t.Helper()
	a.send(b)
	_ = a.CloseWrite() // the node may have closed the connection already
	if _, err := io.Copy(io.Discard, a.TCPConn); err != nil && strings.Contains(err.Error(), "timeout") {
		a.t.Error("the node neither replied nor closed the connection")
	}
	a.Close()
}

// localKey returns a key whose primary is the node under attack, and the epoch of the key's shard.
func (s *peerTarget) localKey(seq int) (key string, epoch uint64) {
	slots := topology.EvenSlots(len(s.status.Shards))
	for i := 0; ; i++ {
		key = fmt.Sprintf("k%d.%d", seq, i)
		if sh := s.status.Shards[slots.Shard(slot.Of([]byte(key)))]; sh.Primary == s.status.Self {
			return key, sh.Epoch
		}
	}
}

// requestFrame encodes a single-key command as a frame.
func (s *peerTarget) requestFrame(id, epoch uint64, args ...string) []byte {
	r := streamwire.Request{Cmd: s.table.Lookup([]byte(args[0])), Proto: 2, Epoch: epoch}
	for _, w := range args {
		r.Args = append(r.Args, []byte(w))
	}
	r.Slot = slot.Of(r.Args[r.Cmd.KeyPos])
	return peerFrame(frameRequest, id, streamwire.AppendRequest([]byte{0}, &r))
}

// checkCluster runs checkHealthy and verifies that the nodes can still communicate. DBSIZE queries every node.
func (s *peerTarget) checkCluster(t *testing.T) {
	t.Helper()
	if v := s.do(t, "MSET", "a", "1", "b", "2", "c", "3", "d", "4"); v.Kind != client.Simple {
		t.Errorf("MSET replied %s", v.Format())
	}
	if v := s.do(t, "DBSIZE"); v.Kind != client.Int {
		t.Errorf("DBSIZE replied %s", v.Format())
	}
	s.checkHealthy(t)
}

// TestPeerPortAttacks attacks the port used for peer connections.
func TestPeerPortAttacks(t *testing.T) {
	slowtest.Nightly(t)
	s := startPeerTarget(t)
	t.Run("bad handshakes", s.testBadHandshakes)
	t.Run("wrong epochs", s.testWrongEpochs)
	t.Run("malformed frames", s.testMalformedFrames)
	t.Run("oversized lengths", s.testOversizedLengths)
	t.Run("log rate limit", s.testLogRateLimit)
}

func (s *peerTarget) testBadHandshakes(t *testing.T) {
	defer s.checkCluster(t)
	r := rand.New(rand.NewPCG(1, 2))
	hello := s.helloFrame()
	attacks := [][]byte{
		[]byte("*1\r\n$4\r\nPING\r\n"), []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), make([]byte, 1<<20),
		bytes.Repeat([]byte{0xff}, 1<<16),
		peerFrame(frameRequest, 1, nil), peerFrame(frameHello, 2, hello[6:]), append(bytes.Clone(hello), hello...),
	}
	for i := range hello {
		attacks = append(attacks, hello[:i])
		changed := bytes.Clone(hello)
		changed[i] ^= byte(1 + r.IntN(255))
		attacks = append(attacks, changed)
	}
	for range 200 {
		b := make([]byte, r.IntN(200))
		for i := range b {
			b[i] = byte(r.Uint32()) >> r.IntN(8)
		}
		attacks = append(attacks, b)
	}
	for _, b := range attacks {
		s.dialPeerPort(t).sendAndAwaitClose(b)
		s.dialAuthenticated(t).sendAndAwaitClose(b)
	}
	// A connection that stalls during the handshake must be closed.
	stalled := s.dialAuthenticated(t)
	stalled.send(hello[:10])
	if _, err := io.Copy(io.Discard, stalled.TCPConn); err != nil && strings.Contains(err.Error(), "timeout") {
		t.Error("the node did not close a connection with a stalled handshake")
	}
}

// testWrongEpochs checks that a request with the wrong epoch is not executed, and is echoed back in a frameRefused.
func (s *peerTarget) testWrongEpochs(t *testing.T) {
	defer s.checkCluster(t)
	key, epoch := s.localKey(1)
	a := s.impersonatePeer(t)
	if epoch < 2 {
		t.Fatalf("a shard that moved from another node has epoch %d, want at least 2", epoch)
	}
	for _, wrong := range []uint64{epoch - 1, epoch + 1, 1 << 63} {
		sent := s.requestFrame(wrong, wrong, "SET", key, "x")
		a.send(sent)
		kind, id, content := a.readFrame()
		if kind != frameRefused || id != wrong || !bytes.HasSuffix(sent, content) || len(content) < 10 {
			t.Errorf("epoch %d: got frame kind %d, ID %d, content %q", wrong, kind, id, content)
		}
	}
	if v := s.do(t, "EXISTS", key); string(v.Text) != "0" {
		t.Errorf("EXISTS replied %s, want 0", v.Format())
	}
}

// testMalformedFrames sends garbage after a valid handshake, and checks that only that connection is affected.
func (s *peerTarget) testMalformedFrames(t *testing.T) {
	defer s.checkCluster(t)
	r := rand.New(rand.NewPCG(3, 4))
	key, epoch := s.localKey(2)
	good := s.requestFrame(1, epoch, "SET", key, "x")
	for i := 4; i < len(good); i++ {
		changed := bytes.Clone(good)
		changed[i] ^= byte(1 + r.IntN(255))
		s.impersonatePeer(t).sendAndAwaitClose(changed)
		s.impersonatePeer(t).sendAndAwaitClose(good[:i])
	}
	for kind := range byte(frameQueryResponse + 3) {
		for range 20 {
			b := make([]byte, r.IntN(100))
			for i := range b {
				b[i] = byte(r.Uint32()) >> r.IntN(8)
			}
			s.impersonatePeer(t).sendAndAwaitClose(peerFrame(kind, uint64(r.IntN(5)), b))
		}
	}
	// The node does not detect replayed frames, so it executes all of them, in order.
	s.do(t, "DEL", key)
	for range 3 {
		a := s.impersonatePeer(t)
		a.sendAndAwaitClose(bytes.Repeat(s.requestFrame(1, epoch, "INCR", key), 10))
	}
	if v := s.do(t, "GET", key); string(v.Text) != "30" {
		t.Errorf("GET replied %s, want 30", v.Format())
	}
}

// testOversizedLengths checks that memory is allocated for the bytes received, not for the announced frame length.
func (s *peerTarget) testOversizedLengths(t *testing.T) {
	defer s.checkCluster(t)
	var open []*attacker
	for range 200 {
		a := s.impersonatePeer(t)
		a.send(binary.LittleEndian.AppendUint32(nil, 1<<30))
		a.send(append([]byte{frameRequest, 1}, make([]byte, 1000)...))
		open = append(open, a)
	}
	s.checkCluster(t)
	for _, a := range open {
		a.reset()
	}
}

// testLogRateLimit checks that rejected connections are logged at most once per second.
func (s *peerTarget) testLogRateLimit(t *testing.T) {
	seconds := map[string]int{}
	for line := range strings.Lines(s.Log()) {
		if strings.Contains(line, "refused peer connection") {
			_, after, _ := strings.Cut(line, "time=")
			second, _, _ := strings.Cut(after, ".")
			seconds[second]++
		}
	}
	if len(seconds) == 0 {
		t.Error("no rejected connection was logged")
	}
	for second, n := range seconds {
		if n > 2 { // the rate limit's intervals are not aligned with wall-clock seconds
			t.Errorf("%d rejections were logged during second %s", n, second)
		}
	}
}
