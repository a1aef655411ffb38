package peer

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

// newNodeTLS returns the TLS configuration of a node whose certificate is signed by authority.
func newNodeTLS(t *testing.T, authority certs.PEMPair) *certs.Source {
	t.Helper()
	pair, err := certs.NewCertificate(authority, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var names []string
	for name, pem := range map[string][]byte{"cert": pair.Cert, "key": pair.Key, "ca": authority.Cert} {
		if err := os.WriteFile(filepath.Join(dir, name), pem, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"cert", "key", "ca"} {
		names = append(names, filepath.Join(dir, name))
	}
	files := &certs.NodeOptions{CertFile: names[0], KeyFile: names[1], CAFile: names[2]}
	c, err := certs.NewSource(certs.Usage{Nodes: files}, certs.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newAuthority(t *testing.T) certs.PEMPair {
	t.Helper()
	pair, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// withTLS returns an option that enables mutual TLS with c.
func withTLS(c *certs.Source) func(*Options) {
	return func(o *Options) { o.ClientTLS, o.ServerTLS = c.ToNode, c.FromNodes() }
}

func TestTLS(t *testing.T) {
	slowtest.Skip(t)
	authority := newAuthority(t)
	eachDriver(t, func(t *testing.T, portable bool) {
		goroutines, files := runtime.NumGoroutine(), openFiles(t)
		t.Run("nodes", func(t *testing.T) {
			o := options{portable: portable, loops: 2, change: withTLS(newNodeTLS(t, authority))}
			nodes, topo := startCluster(t, 3, o)
			large := strings.Repeat("x", 3<<20)
			for i, n := range nodes {
				to := topology.MemberNumber((i+1)%3 + 1)
				k := keyInShard(int(to)-1, 1)
				if o := n.do(to, "SET", k, large); o.content != "+OK" {
					t.Fatal(o)
				}
				if o := n.do(to, "GET", k); !strings.HasSuffix(o.content, large) {
					t.Fatalf("got only %d bytes", len(o.content))
				}
			}
			rec := newRecorder(t)
			for i := range uint64(1000) {
				nodes[0].forward(2, rec, i, nodes[0].request(5, "INCR", keyInShard(1, 2)))
			}
			for i := range uint64(1000) {
				if o := rec.next(); o.kind != "replied" || o.ticket != i {
					t.Fatal(o)
				}
			}
			nodes[1].stop()
			await(t, "the connections to close", func() bool { return !nodes[0].net.Reachable(2) })
			topo = restartMember(t, nodes, topo, 2, o)
			for _, n := range nodes {
				n.awaitConnected(topo)
			}
			checkHealthy(t, nodes)
		})
		awaitNoLeaks(t, goroutines, files)
	})
}

func TestTLSRejectsUnauthorizedPeers(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	authority := newAuthority(t)
	nodes, topo := startCluster(t, 2, options{change: withTLS(newNodeTLS(t, authority))})
	n := nodes[0]
	other := newNodeTLS(t, newAuthority(t))
	before := n.net.Refused()

	plain := dialUnauthenticated(t, n)
	plain.send(helloFrom(n, topo, 2, 1).append(nil, kindHello))
	plain.awaitClose()
	c := tls.Client(dialUnauthenticated(t, n).Conn, &tls.Config{InsecureSkipVerify: true})
	if err := sendHello(c, kindHello, helloFrom(n, topo, 2, 1)); err == nil {
		t.Error("a client without a certificate was accepted")
	}
	c = tls.Client(dialUnauthenticated(t, n).Conn, other.ToNode("127.0.0.1"))
	if err := sendHello(c, kindHello, helloFrom(n, topo, 2, 1)); err == nil {
		t.Error("a client of another CA accepted the server")
	}
	config := other.ToNode("127.0.0.1")
	config.InsecureSkipVerify = true
	c = tls.Client(dialUnauthenticated(t, n).Conn, config)
	if err := sendHello(c, kindHello, helloFrom(n, topo, 2, 1)); err == nil {
		t.Error("a certificate from another CA was accepted")
	}
	c = tls.Client(dialUnauthenticated(t, n).Conn, newNodeTLS(t, authority).ToNode("127.0.0.1"))
	if err := sendHello(c, kindHello, helloFrom(n, topo, 2, 1)); err == nil {
		t.Error("a certificate was accepted without the cluster secret")
	}
	await(t, "five refusals", func() bool { return n.net.Refused() == before+5 })

	// A valid certificate does not replace a valid hello. A client that stays silent, before or after the TLS
	// handshake, is disconnected.
	clientTLS := newNodeTLS(t, authority)
	h := helloFrom(n, topo, 2, 1)
	h.clusterID = strings.Repeat("f", 40)
	c = tls.Client(dialUnauthenticated(t, n).Conn, clientTLS.ToNode("127.0.0.1"))
	if err := authenticate(t, c, n); err != nil {
		t.Fatal(err)
	}
	n.net.refusals.last.Store(0) // reset the rate limit, so that this refusal is logged
	if err := sendHello(c, kindHello, h); err == nil || !strings.Contains(err.Error(), "cluster mismatch") {
		t.Error("another cluster: ", err)
	}
	found := false
	for _, line := range n.log.all() {
		found = found || strings.Contains(line, "cluster mismatch") && strings.Contains(line, "127.0.0.1:")
	}
	if !found {
		t.Errorf("the log does not identify the remote address: %q", n.log.all())
	}
	silent, afterHandshake := dialUnauthenticated(t, n), dialUnauthenticated(t, n)
	c = tls.Client(afterHandshake.Conn, clientTLS.ToNode("127.0.0.1"))
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	silent.awaitClose()
	(&rawConn{t, c}).awaitClose()
	if took := time.Since(began); took < handshakeTimeout/2 {
		t.Errorf("closed after %v", took)
	}
	checkHealthy(t, nodes)
}

// A node resumes accepting connections after temporary Accept errors.
func TestAcceptResumesAfterErrors(t *testing.T) {
	authority := newAuthority(t)
	n := startNode(t, options{change: withTLS(newNodeTLS(t, authority))})
	l := &flakyListener{fails: 3, conns: make(chan net.Conn)}
	topo := newTopology(2)
	n.net.Serve(l)
	n.applyTopology(topo, 1)
	near, far := tcpPair(t)
	select {
	case l.conns <- near:
	case <-time.After(waitTimeout):
		t.Fatal("the node has stopped accepting")
	}
	c := tls.Client(far, newNodeTLS(t, authority).ToNode("127.0.0.1"))
	if err := authenticate(t, c, n); err != nil {
		t.Fatal(err)
	}
	if err := sendHello(c, kindHello, helloFrom(n, topo, 2, 1)); err != nil {
		t.Error(err)
	}
}

// flakyListener fails its first calls to Accept, as if the process were out of file descriptors.
type flakyListener struct {
	fails int
	conns chan net.Conn
}

type outOfFiles struct{ error }

func (l *flakyListener) Accept() (net.Conn, error) {
	if l.fails > 0 {
		l.fails--
		return nil, &net.OpError{Op: "accept", Err: outOfFiles{os.ErrInvalid}}
	}
	c, open := <-l.conns
	if !open {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (l *flakyListener) Close() error   { close(l.conns); return nil }
func (l *flakyListener) Addr() net.Addr { return &net.TCPAddr{} }

// tcpPair returns the two ends of a TCP connection.
func tcpPair(t testing.TB) (near, far net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if far, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	if near, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return near, far
}
