package peer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
)

func TestHelloRoundTrip(t *testing.T) {
	h := &hello{clusterID, "some node", 7, 1 << 60, topology.MaxMembers, minProtocolVersion, 1 << 61, 1 << 62}
	b := h.append(nil, kindHello)
	f, n, err := parseFrame(b, maxHello)
	if err != nil || n != len(b) {
		t.Fatal(n, err)
	}
	if got, err := parseHello(&f); err != nil || *got != *h {
		t.Errorf("got %+v, %v", got, err)
	}
	for i := range f.content {
		if _, err := parseHello(&frame{kindHello, protocolVersion, f.content[:i]}); !errors.Is(err, errFrame) {
			t.Errorf("truncated to %d bytes: %v", i, err)
		}
	}
	h.number = topology.MaxMembers + 1
	f, _, _ = parseFrame(h.append(nil, kindHello), maxHello)
	if _, err := parseHello(&f); !errors.Is(err, errFrame) {
		t.Error("out-of-range node number: ", err)
	}
}

// A hello from a node that must not connect is refused with a reason, and counted.
func TestHelloIsRefused(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	for name, c := range map[string]struct {
		change func(h *hello)
		reason string
	}{
		"another cluster": {func(h *hello) {
			h.clusterID = strings.Repeat("f", 40)
		}, "the dialing node is in cluster ffff"},
		"no cluster": {func(h *hello) { h.clusterID = "" }, "cluster mismatch"},
		"an unknown node": {func(h *hello) {
			h.id = strings.Repeat("e", 40)
		}, "not a known member"},
		"no node":               {func(h *hello) { h.id = "" }, "not a known member"},
		"another node's number": {func(h *hello) { h.number = 3 }, "not a known member"},
		"this node itself": {func(h *hello) {
			h.number, h.id, h.incarnation = 1, topo.Members[0].ID, topo.Members[0].Incarnation
		}, "same number as the accepting node"},
		"an earlier incarnation":    {func(h *hello) { h.incarnation-- }, "incarnation does not match"},
		"intended for another node": {func(h *hello) { h.to = 2 }, "reached node number 1"},
		"intended for the previous incarnation": {func(h *hello) {
			h.toIncarnation--
		}, "different incarnation of the accepting node"},
		"a much newer version": {func(h *hello) {
			h.minVersion = protocolVersion + 1
		}, "incompatible Troupe versions"},
	} {
		before := n.net.Refused()
		h := helloFrom(n, topo, 2, 1)
		c.change(h)
		r := dial(t, n)
		if err := sendHello(r.Conn, kindHello, h); err == nil || !strings.Contains(err.Error(), "refused: ") ||
			!strings.Contains(err.Error(), c.reason) {
			t.Errorf("%s: got %v, want %q", name, err, c.reason)
		}
		r.awaitClose()
		if got := n.net.Refused(); got != before+1 {
			t.Errorf("%s: counted %d refusals, want 1", name, got-before)
		}
	}
	checkHealthy(t, nodes)
}

// Without the cluster secret, even a valid hello opens neither a peer connection nor a replication link.
func TestHelloNeedsTheSecret(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	for _, k := range []frameKind{kindHello, kindReplicationHello} {
		r := dialUnauthenticated(t, n)
		r.send(helloFrom(n, topo, 2, 1).append(nil, k))
		if response, _ := io.ReadAll(r.Conn); len(response) > 0 {
			t.Errorf("kind %d: got response %q, want none", k, response)
		}
	}
	// This simulates a handshake that is relayed to a different node than the intended one.
	if err := authenticate(t, dialUnauthenticated(t, n).Conn, nodes[1]); !errors.Is(err, nodeauth.ErrWrongRecipient) {
		t.Errorf("got %v, want ErrWrongRecipient", err)
	}
	checkHealthy(t, nodes)
}

// checkHealthy checks that the nodes' own connections still work and that nothing has panicked.
func checkHealthy(t *testing.T, nodes []*node) {
	t.Helper()
	for i, n := range nodes {
		to := topology.MemberNumber((i+1)%len(nodes) + 1)
		if o := n.do(to, "SET", keyInShard(int(to)-1, 99), "x"); o.content != "+OK" {
			t.Errorf("node %d to %d: %v", i+1, to, o)
		}
		if p := n.panics.Load(); p != 0 {
			t.Errorf("node %d recovered from %d panics", i+1, p)
		}
	}
}

// TestNewerVersionsAreAccepted verifies that a newer node is accepted if it also supports this protocol version, and
// that extra hello fields are ignored.
func TestNewerVersionsAreAccepted(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	b := append(helloFrom(nodes[0], topo, 2, 1).append(nil, kindHello), "news"...)
	b[lengthBytes+1] = protocolVersion + 1
	binary.LittleEndian.PutUint32(b, uint32(len(b)-lengthBytes))
	r := dial(t, nodes[0])
	r.send(b)
	if f := r.frame(); f.kind != kindWelcome || len(f.content) > 0 {
		t.Errorf("unexpected response %v %q", f, f.content)
	}
	checkHealthy(t, nodes)
}

// A node that is not in a cluster refuses all peers.
func TestNonMemberRefusesPeers(t *testing.T) {
	n := startNode(t, options{})
	for _, number := range []topology.MemberNumber{0, 1, 2} {
		h := &hello{"", "", number, 0, 1, minProtocolVersion, 0, 0}
		r := dial(t, n)
		if err := sendHello(r.Conn, kindHello, h); err == nil ||
			!strings.Contains(err.Error(), "has not joined a cluster") {
			t.Errorf("number %d: %v", number, err)
		}
	}
}

// Anything other than a valid hello closes the connection, either immediately or after the handshake timeout.
func TestInvalidHello(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, portable bool) {
		t.Parallel()
		nodes, topo := startCluster(t, 2, options{portable: portable})
		n := nodes[0]
		complete := helloFrom(n, topo, 2, 1).append(nil, kindHello)
		long := binary.LittleEndian.AppendUint32(nil, maxHello+1)
		for name, in := range map[string][]byte{
			"nothing":                     {},
			"half a hello":                complete[:len(complete)-1],
			"only a length":               complete[:lengthBytes],
			"RESP":                        []byte("*1\r\n$4\r\nPING\r\n"),
			"HTTP":                        []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
			"zeros":                       make([]byte, 64),
			"oversized hello":             long,
			"another frame":               encode(kindRequest, 1, make([]byte, 100)),
			"an empty hello":              encode(kindHello, protocolVersion, nil),
			"a welcome":                   appendWelcome(nil, nil),
			"two hellos":                  append(bytes.Clone(complete), complete...),
			"empty frame after the hello": append(bytes.Clone(complete), 0, 0, 0, 0),
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := dial(t, n)
				r.send(in)
				r.awaitClose()
			})
		}
		t.Cleanup(func() { checkHealthy(t, nodes) })
	})
}

// sendHello fails unless the other side responds with a valid welcome.
func TestSendHelloErrors(t *testing.T) {
	t.Parallel()
	h := &hello{clusterID, "id", 1, 2, 3, 4, 5, 6}
	for name, c := range map[string]struct {
		response []byte
		close    bool
		want     string
	}{
		"welcome":         {response: appendWelcome(nil, nil)},
		"refused":         {response: appendWelcome(nil, errors.New("no")), want: "refused: no"},
		"another frame":   {response: encode(kindReply, 1, nil), want: "malformed"},
		"garbage":         {response: []byte("-ERR what is this?\r\n"), want: "too large"},
		"zeros":           {response: make([]byte, 8), want: "malformed"},
		"oversized frame": {response: binary.LittleEndian.AppendUint32(nil, maxHello+1), want: "too large"},
		"hangs up":        {close: true, want: "EOF"},
		"hangs up midway": {response: appendWelcome(nil, nil)[:5], close: true, want: "EOF"},
		"silence":         {want: "timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			near, far := net.Pipe()
			defer near.Close()
			defer far.Close()
			go func() {
				if _, err := readFrame(far); err != nil {
					return
				}
				_, _ = far.Write(c.response) // the other end may already have closed
				if c.close {
					far.Close()
				}
				_, _ = io.Copy(io.Discard, far)
			}()
			began := time.Now()
			err := sendHello(near, kindHello, h)
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			if c.want == "timeout" && time.Since(began) < handshakeTimeout {
				t.Error("timed out too early")
			}
		})
	}
}

// All refusals are counted, but at most one is logged per second.
func TestRefusalLogIsRateLimited(t *testing.T) {
	nodes, _ := startCluster(t, 2, options{})
	n := nodes[0]
	before, began := n.net.Refused(), time.Now()
	const attempts = 200
	for range attempts {
		r := dial(t, n)
		r.send([]byte("what is this?\r\n"))
		r.awaitClose()
		r.Close()
	}
	if got := n.net.Refused() - before; got != attempts {
		t.Errorf("counted %d refusals, want %d", got, attempts)
	}
	took := time.Since(began)
	lines := 0
	for _, line := range n.log.all() {
		if strings.Contains(line, "refused peer connection") {
			lines++
		}
	}
	if limit := int(took/time.Second) + 2; lines == 0 || lines > limit {
		t.Errorf("logged %d lines in %v", lines, took)
	}
	checkHealthy(t, nodes)
}

// The kernel keeps delivering what a peer wrote before it died. That data must be ignored once the peer has a new
// incarnation.
func TestPreviousIncarnationIsIgnored(t *testing.T) {
	n, _, _, topo := withFakePeer(t, options{})
	r := dialAsMember(t, n, topo, 2, 1)
	n.applyTopology(modifiedTopology(topo, func(topo *topology.Topology) { topo.Members[1].Incarnation++ }), 1)
	r.command(1, 0, n.request(5, "SET", keyInShard(0, 1), "old"))
	r.awaitClose()
	if got := n.getLocal(keyInShard(0, 1)); got != "$-1" {
		t.Errorf("a stale write was executed: %s", got)
	}
}
