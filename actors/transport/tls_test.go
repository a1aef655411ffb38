package transport

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/nodeauth"
)

func newTestAuthority(t testing.TB, name string) certs.PEMPair {
	t.Helper()
	ca, err := certs.NewAuthority(name)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// writeTLSFiles writes a node's TLS files: a certificate signed by issuer, its private key, and the certificates of
// the issuer and of another trusted CA.
func writeTLSFiles(t testing.TB, dir string, issuer, trusted certs.PEMPair, hosts ...string) [3]string {
	t.Helper()
	pair, err := certs.NewCertificate(issuer, hosts...)
	if err != nil {
		t.Fatal(err)
	}
	names := [3]string{filepath.Join(dir, "node.pem"), filepath.Join(dir, "node.key"), filepath.Join(dir, "ca.pem")}
	for i, b := range [][]byte{pair.Cert, pair.Key, slices.Concat(issuer.Cert, trusted.Cert)} {
		if err := os.WriteFile(names[i], b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return names
}

func loadTLS(names [3]string) (*certs.Source, error) {
	files := &certs.NodeOptions{CertFile: names[0], KeyFile: names[1], CAFile: names[2]}
	return certs.NewSource(certs.Usage{Nodes: files}, certs.Options{})
}

func mustLoadTLS(t testing.TB, names [3]string) *certs.Source {
	t.Helper()
	loaded, err := loadTLS(names)
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

func startTLSNode(t testing.TB, name string, issuer, trusted certs.PEMPair, hosts ...string) *node {
	t.Helper()
	certificate := mustLoadTLS(t, writeTLSFiles(t, t.TempDir(), issuer, trusted, hosts...))
	return start(t, name, func(c *Config) { c.TLS = certificate })
}

func TestMutualTLS(t *testing.T) {
	ourCA, otherCA := newTestAuthority(t, "ours"), newTestAuthority(t, "theirs")
	a, b := startTLSNode(t, "a", ourCA, ourCA, "127.0.0.1"), startTLSNode(t, "b", ourCA, ourCA, "127.0.0.1")
	a.echo(t, b.Addr())
	b.echo(t, a.Addr())
	for name, other := range map[string]*node{
		"different CA":              startTLSNode(t, "x", otherCA, otherCA, "127.0.0.1"),
		"different CA, trusts ours": startTLSNode(t, "x", otherCA, ourCA, "127.0.0.1"),
		"plaintext":                 start(t, "x", nil),
	} {
		before := b.Refused()
		if _, err := other.Request(testContext(t), b.Addr(), kindEcho, nil); !errors.Is(err, ErrUnreachable) {
			t.Errorf("%s: incoming request: %v", name, err)
		}
		eventually(t, name+" is counted", func() bool { return b.Refused() > before })
		before = other.Refused()
		if _, err := a.Request(testContext(t), other.Addr(), kindEcho, nil); !errors.Is(err, ErrUnreachable) {
			t.Errorf("%s: outgoing request: %v", name, err)
		}
		eventually(t, name+" counts the refusal", func() bool { return other.Refused() > before })
	}
	elsewhere := startTLSNode(t, "e", ourCA, ourCA, "elsewhere.example")
	if _, err := a.Request(testContext(t), elsewhere.Addr(), kindEcho, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("certificate for another host: %v", err)
	}
	for _, junk := range []string{
		"x", "GET / HTTP/1.1\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
		"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
	} {
		before := b.Refused()
		c, err := net.Dial("tcp", b.Addr())
		if err != nil {
			t.Fatal(err)
		}
		sendRawOn(c, []byte(junk))
		eventually(t, "junk is counted", func() bool { return b.Refused() > before })
	}
	checkHealthy(t, b, a)
}

// TestSecretIsRequired verifies that a process without the cluster secret is refused in both directions. That must hold
// even if the nodes' CA signed its certificate, because the same CA may sign client certificates.
func TestSecretIsRequired(t *testing.T) {
	other, err := nodeauth.Parse(nodeauth.Generate())
	if err != nil {
		t.Fatal(err)
	}
	shared := newTestAuthority(t, "shared")
	for _, certificate := range []*certs.Source{
		nil, mustLoadTLS(t, writeTLSFiles(t, t.TempDir(), shared, shared, "127.0.0.1")),
	} {
		member := start(t, "a", func(c *Config) { c.TLS = certificate })
		outsider := start(t, "x", func(c *Config) { c.TLS, c.Secret = certificate, other })
		for _, pair := range [][2]*node{{outsider, member}, {member, outsider}} {
			if _, err := pair[0].Request(testContext(t), pair[1].Addr(), kindJoining, nil); !errors.Is(err,
				ErrUnreachable) {
				t.Errorf("TLS %t: got %v, want ErrUnreachable", certificate != nil, err)
			}
			eventually(t, "the mismatch is logged", func() bool {
				return strings.Contains(pair[0].log.String(), "handshake with node failed") &&
					strings.Contains(pair[1].log.String(), nodeauth.ErrMismatch.Error())
			})
		}
	}
}

// TestAdvertisedName verifies that a node that advertises a host name can be reached by that name and by its IP
// address.
func TestAdvertisedName(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", func(c *Config) { c.Advertise = "localhost" })
	a.echo(t, b.Addr())
	a.echo(t, net.JoinHostPort("127.0.0.1", strconv.Itoa(b.Port())))
	if b.isOwnAddr(a.Addr()) || b.isOwnAddr(net.JoinHostPort("192.0.2.1", strconv.Itoa(b.Port()))) {
		t.Error("the node accepted a handshake that was meant for another address")
	}
}

// handshake connects a TLS client to a server, and returns the errors from both sides.
func handshake(t testing.TB, server, client *tls.Config) error {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	served := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err != nil {
			served <- err
			return
		}
		defer c.Close()
		_, err = io.WriteString(c, "x")
		served <- err
	}()
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: 20 * time.Second}, "tcp", l.Addr().String(), client)
	if err == nil {
		defer c.Close()
		_, err = c.Read(make([]byte, 1))
	}
	return errors.Join(err, <-served)
}

func TestTLSConfigs(t *testing.T) {
	ca := newTestAuthority(t, "ours")
	names := writeTLSFiles(t, t.TempDir(), ca, ca, "127.0.0.1", "localhost")
	creds := mustLoadTLS(t, names)
	if err := handshake(t, creds.FromNodes(), creds.ToNode("localhost")); err != nil {
		t.Error(err)
	}
	if handshake(t, creds.FromNodes(), creds.ToNode("other")) == nil {
		t.Error("a certificate for another host was accepted")
	}
	noCert := creds.ToNode("localhost")
	noCert.GetClientCertificate = nil
	if handshake(t, creds.FromNodes(), noCert) == nil {
		t.Error("a client without a certificate was accepted")
	}
	old := creds.ToNode("localhost")
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	if handshake(t, creds.FromNodes(), old) == nil {
		t.Error("TLS 1.2 was accepted")
	}
}

// TestTLSFilesAreReloaded changes the CA of a running node.
func TestTLSFilesAreReloaded(t *testing.T) {
	oldCA, newCA := newTestAuthority(t, "ours"), newTestAuthority(t, "theirs")
	dir := t.TempDir()
	creds := mustLoadTLS(t, writeTLSFiles(t, dir, oldCA, oldCA, "localhost"))
	server := creds.FromNodes()
	outsider := mustLoadTLS(t, writeTLSFiles(t, t.TempDir(), newCA, newCA, "localhost"))
	if handshake(t, server, outsider.ToNode("localhost")) == nil {
		t.Fatal("a certificate from another CA was accepted")
	}
	writeTLSFiles(t, dir, newCA, newCA, "localhost")
	if err := handshake(t, server, outsider.ToNode("localhost")); err != nil {
		t.Errorf("after the change: %v", err)
	}
	if err := handshake(t, outsider.FromNodes(), creds.ToNode("localhost")); err != nil {
		t.Errorf("in the other direction: %v", err)
	}
	names := writeTLSFiles(t, dir, oldCA, oldCA, "localhost")
	if err := os.WriteFile(names[1], []byte("half a k"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := handshake(t, server, outsider.ToNode("localhost")); err != nil {
		t.Errorf("with unreadable files: %v", err)
	}
}

func TestLoadTLSRejectsBadFiles(t *testing.T) {
	ca := newTestAuthority(t, "ours")
	good := writeTLSFiles(t, t.TempDir(), ca, ca, "localhost")
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range good {
		for _, name := range []string{empty, empty + "-missing"} {
			bad := good
			bad[i] = name
			if _, err := loadTLS(bad); err == nil {
				t.Errorf("loadTLS accepted %v", bad)
			}
		}
	}
}

func TestNewCertificate(t *testing.T) {
	ca := newTestAuthority(t, "ours")
	pair, err := certs.NewCertificate(ca, "node.example", "192.0.2.7", "::1")
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(pair.Cert)
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Cert)
	for _, host := range []string{"node.example", "192.0.2.7", "::1"} {
		for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			if _, err := cert.Verify(
				x509.VerifyOptions{DNSName: host, Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
				t.Errorf("%s: %v", host, err)
			}
		}
	}
	if _, err := certs.NewCertificate(pair, "node.example"); err == nil {
		t.Error("a node certificate was accepted as a CA")
	}
	if _, err := certs.NewCertificate(ca); err == nil {
		t.Error("a certificate without hosts was issued")
	}
	if _, err := certs.NewCertificate(certs.PEMPair{}, "node.example"); err == nil {
		t.Error("an empty CA was accepted")
	}
}
