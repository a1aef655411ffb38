package badinput

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/client"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
	streamwire "github.com/troupedb/troupe/shard/wire"
)

// streams are two nodes of a cluster, and what somebody knows who has read all that
// they say of it to clients.
type peerTarget struct {
	*node    // the one under attack
	status   session.ClusterStatus
	peerPort int // of the node's streams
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
			"--isolated=false", "--cluster", name, "--name", fmt.Sprint("n", i), "--gossip-port", port(3 * i), "--actor-port", port(3*i + 1),
			"--peer-port", port(3*i + 2), "--join", "127.0.0.1:" + port(0), "--shards", "8",
		}
	}
	first := target.Start(t, target.Options{Args: append(flags(0), "--bootstrap-expect", "1")})
	t.Cleanup(first.Kill) // what it would hand over is of no use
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
		s.status = session.ClusterStatus{}
		if json.Unmarshal(n.do(t, "TROUPE", "STATUS").Text, &s.status) != nil || len(s.status.Nodes) != 2 || len(s.status.Moves) > 0 {
			return false
		}
		return s.status.Nodes[0].Shards > 0 && s.status.Nodes[1].Shards > 0
	})
	s.peerPort = s.status.Node(s.status.Self).PeerPort
	s.table = commandTable(t)
	n.initialRSS = n.residentBytes(t)
	return s
}

// tableOf returns the commands of a node of this source: who attacks has the program.
func commandTable(t *testing.T) *command.Table {
	t.Helper()
	cfg := server.DefaultConfig()
	cfg.Port, cfg.Logger = 0, slog.New(slog.DiscardHandler)
	g, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Stop()
	return g.Node.Table
}

// Kinds of frames, as a node reads them.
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

// protocol is the version of the streams.
const protocolVersion = 1

func peerFrame(kind byte, id uint64, content []byte) []byte {
	body := append(binary.AppendUvarint([]byte{kind}, id), content...)
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// hello is what the other node says first.
func (s *peerTarget) helloFrame() []byte {
	var other session.NodeStatus
	for _, n := range s.status.Nodes {
		if n.Number != s.status.Self {
			other = n
		}
	}
	var b []byte
	for _, text := range []string{s.status.ID, other.ID} {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	for _, v := range []uint64{uint64(other.Number), other.Incarnation, uint64(s.status.Self), protocolVersion, s.status.Node(s.status.Self).Incarnation} {
		b = binary.AppendUvarint(b, v)
	}
	return peerFrame(frameHello, protocolVersion, b)
}

// attack connects to the port for streams.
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

// authenticated connects to the port for streams, and proves the cluster secret.
func (s *peerTarget) dialAuthenticated(t *testing.T) *attacker {
	t.Helper()
	a, self := s.dialPeerPort(t), s.status.Node(s.status.Self)
	secret, err := auth.Parse(target.ClusterSecret)
	if err == nil {
		err = secret.Connect(t.Context(), a.TCPConn, auth.Peer, fmt.Sprintf("%s/%d", self.ID, self.Incarnation))
	}
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// frame reads a frame.
func (a *attacker) readFrame() (kind byte, id uint64, content []byte) {
	a.t.Helper()
	var head [4]byte
	if _, err := io.ReadFull(a.TCPConn, head[:]); err != nil {
		a.t.Fatal("no frame: ", err)
	}
	body := make([]byte, binary.LittleEndian.Uint32(head[:]))
	if _, err := io.ReadFull(a.TCPConn, body); err != nil {
		a.t.Fatal("half a frame: ", err)
	}
	id, n := binary.Uvarint(body[1:])
	return body[0], id, body[1+n:]
}

// intrude says hello as the other node.
func (s *peerTarget) impersonatePeer(t *testing.T) *attacker {
	t.Helper()
	a := s.dialAuthenticated(t)
	a.send(s.helloFrame())
	if kind, _, reason := a.readFrame(); kind != frameWelcome || len(reason) > 0 {
		t.Fatalf("frame %d: %s", kind, reason)
	}
	return a
}

// ended sends the last bytes and waits for the node to close the connection.
func (a *attacker) sendAndAwaitClose(b []byte) {
	a.t.Helper()
	a.send(b)
	_ = a.CloseWrite() // the node may have closed it already
	if _, err := io.Copy(io.Discard, a.TCPConn); err != nil && strings.Contains(err.Error(), "timeout") {
		a.t.Error("the node neither answers nor closes")
	}
	a.Close()
}

// own returns a key of the node under attack, and its shard's epoch.
func (s *peerTarget) localKey(seq int) (key string, epoch uint64) {
	slots := topology.EvenSlots(len(s.status.Shards))
	for i := 0; ; i++ {
		key = fmt.Sprintf("k%d.%d", seq, i)
		if sh := s.status.Shards[slots.Shard(slot.Of([]byte(key)))]; sh.Primary == s.status.Self {
			return key, sh.Epoch
		}
	}
}

// request is a command on one key as a frame.
func (s *peerTarget) requestFrame(id, epoch uint64, args ...string) []byte {
	r := streamwire.Request{Cmd: s.table.Lookup([]byte(args[0])), Proto: 2, Epoch: epoch}
	for _, w := range args {
		r.Args = append(r.Args, []byte(w))
	}
	r.Slot = slot.Of(r.Args[r.Cmd.KeyPos])
	return peerFrame(frameRequest, id, streamwire.AppendRequest([]byte{0}, &r))
}

// checkStreams is check, and that the nodes still speak to each other: DBSIZE asks all.
func (s *peerTarget) checkCluster(t *testing.T) {
	t.Helper()
	if v := s.do(t, "MSET", "a", "1", "b", "2", "c", "3", "d", "4"); v.Kind != client.Simple {
		t.Errorf("MSET was answered with %s", v.Format())
	}
	if v := s.do(t, "DBSIZE"); v.Kind != client.Int {
		t.Errorf("DBSIZE was answered with %s", v.Format())
	}
	s.checkHealthy(t)
}

// TestStreams attacks the port on which nodes speak to each other.
func TestPeerPortAttacks(t *testing.T) {
	s := startPeerTarget(t)
	t.Run("strangers", s.testBadHandshakes)
	t.Run("old epochs", s.testWrongEpochs)
	t.Run("intruders", s.testMalformedFrames)
	t.Run("announcements", s.testOversizedLengths)
	t.Run("log", s.testLogRateLimit)
}

func (s *peerTarget) testBadHandshakes(t *testing.T) {
	defer s.checkCluster(t)
	r := rand.New(rand.NewPCG(1, 2))
	hello := s.helloFrame()
	attacks := [][]byte{
		[]byte("*1\r\n$4\r\nPING\r\n"), []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), make([]byte, 1<<20), bytes.Repeat([]byte{0xff}, 1<<16),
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
	// Who says nothing is not waited for.
	silent := s.dialAuthenticated(t)
	silent.send(hello[:10])
	if _, err := io.Copy(io.Discard, silent.TCPConn); err != nil && strings.Contains(err.Error(), "timeout") {
		t.Error("a silent stranger is waited for")
	}
}

// A request under an old epoch comes back as it was, and nothing is done.
func (s *peerTarget) testWrongEpochs(t *testing.T) {
	defer s.checkCluster(t)
	key, epoch := s.localKey(1)
	a := s.impersonatePeer(t)
	if epoch < 2 {
		t.Fatalf("a shard that has come from another node has epoch %d", epoch)
	}
	for _, wrong := range []uint64{epoch - 1, epoch + 1, 1 << 63} {
		sent := s.requestFrame(wrong, wrong, "SET", key, "x")
		a.send(sent)
		kind, id, content := a.readFrame()
		if kind != frameRefused || id != wrong || !bytes.HasSuffix(sent, content) || len(content) < 10 {
			t.Errorf("epoch %d: frame %d, identity %d, %q", wrong, kind, id, content)
		}
	}
	if v := s.do(t, "EXISTS", key); string(v.Text) != "0" {
		t.Errorf("EXISTS is answered with %s", v.Format())
	}
}

// What is well begun ends in nonsense: each stream has its own end, and no more.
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
	// A replayed stream is another stream: what it asks for is done again, in order.
	s.do(t, "DEL", key)
	for range 3 {
		a := s.impersonatePeer(t)
		a.sendAndAwaitClose(bytes.Repeat(s.requestFrame(1, epoch, "INCR", key), 10))
	}
	if v := s.do(t, "GET", key); string(v.Text) != "30" {
		t.Errorf("GET is answered with %s", v.Format())
	}
}

// Memory follows what arrives.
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

// All of this is logged once a second at most.
func (s *peerTarget) testLogRateLimit(t *testing.T) {
	seconds := map[string]int{}
	for line := range strings.Lines(s.Log()) {
		if strings.Contains(line, "refused a stream") {
			_, after, _ := strings.Cut(line, "time=")
			second, _, _ := strings.Cut(after, ".")
			seconds[second]++
		}
	}
	if len(seconds) == 0 {
		t.Error("nothing is logged")
	}
	for second, n := range seconds {
		if n > 2 { // the seconds of the node's clock are not those between two lines
			t.Errorf("%d refusals are logged in the second %s", n, second)
		}
	}
}
