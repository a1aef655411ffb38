package certs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issue writes NAME.pem and NAME.key, signed by the files named issuer. An empty issuer creates a CA.
func issue(t *testing.T, name, issuer string, changes ...func(*x509.Certificate)) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{"host"}, NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: issuer == "", BasicConstraintsValid: true,
	}
	for _, change := range changes {
		change(c)
	}
	parent := tls.Certificate{Leaf: c, PrivateKey: private}
	if issuer != "" {
		parent, err = tls.LoadX509KeyPair(issuer+".pem", issuer+".key")
		check(t, err)
	}
	cert, err := x509.CreateCertificate(rand.Reader, c, parent.Leaf, public, parent.PrivateKey)
	check(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	check(t, err)
	check(t, os.WriteFile(name+".pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	check(t, os.WriteFile(name+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
}

func only(usage x509.ExtKeyUsage) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }
}

func expired(c *x509.Certificate)   { c.NotAfter = time.Now().Add(-time.Hour) }
func elsewhere(c *x509.Certificate) { c.DNSNames = []string{"elsewhere"} }

// newClusterFiles creates the files of a node with tls-cluster in a new working directory.
func newClusterFiles(t *testing.T) (Usage, Options) {
	t.Chdir(t.TempDir())
	issue(t, "ca", "")
	issue(t, "other-ca", "")
	issue(t, "node", "ca")
	return Usage{Clients: true, Nodes: &NodeOptions{}, Hosts: []string{"host"}}, Options{
		Files: Files{CertFile: "node.pem", KeyFile: "node.key", CACertFile: "ca.pem"}, Cluster: true,
	}
}

func TestBadFilesAreRefused(t *testing.T) {
	for want, spoil := range map[string]func(){
		"does not cover host": func() { issue(t, "node", "ca", elsewhere) },
		"expired at":          func() { issue(t, "node", "ca", expired) },
		"usage clientAuth":    func() { issue(t, "node", "ca", only(x509.ExtKeyUsageServerAuth)) },
		"usage serverAuth":    func() { issue(t, "node", "ca", only(x509.ExtKeyUsageClientAuth)) },
		"unknown authority":   func() { issue(t, "node", "other-ca") },
		"is not trusted":      func() { issue(t, "ca", "") },
		"the CA of the":       func() { issue(t, "ca", "", expired); issue(t, "node", "ca") },
		"does not match":      func() { check(t, os.Rename("ca.key", "node.key")) },
		"no such file":        func() { check(t, os.Remove("node.pem")) },
		"not valid before": func() {
			issue(t, "node", "ca", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) })
		},
	} {
		u, o := newClusterFiles(t)
		s, err := NewSource(u, o)
		check(t, err)
		before := s.ForClients()
		spoil()
		_, atStartup := NewSource(u, o)
		for _, err := range []error{atStartup, s.Validate(o), s.Status().Refused} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		if s.ForClients() != before {
			t.Errorf("%s: the files are in use", want)
		}
		issue(t, "ca", "")
		issue(t, "node", "ca")
		if err := s.Status().Refused; err != nil || s.ForClients() == before {
			t.Errorf("%s: the repaired files are not in use: %v", want, err)
		}
	}
}

func TestSettingsApplyToEveryConnection(t *testing.T) {
	u, o := newClusterFiles(t)
	s, err := NewSource(u, o)
	check(t, err)
	listener := s.FromNodes()
	check(t, os.Mkdir("cas", 0o700))
	issue(t, "cas/ca", "")
	issue(t, "server", "cas/ca", only(x509.ExtKeyUsageServerAuth))
	issue(t, "client", "cas/ca", only(x509.ExtKeyUsageClientAuth), elsewhere)
	o.Files = Files{"server.pem", "server.key", "client.pem", "client.key", "", "cas"}
	o.Protocols, o.Ciphers = "TLSv1.2", "ECDHE-ECDSA-CHACHA20-POLY1305"
	check(t, s.Validate(o))
	s.Set(o)
	fromNode, err := listener.GetConfigForClient(nil)
	check(t, err)
	toServer, err := s.ToServer()
	check(t, err)
	for i, c := range []*tls.Config{s.ForClients(), fromNode, s.ToNode("host"), toServer} {
		if c.MaxVersion != tls.VersionTLS12 || !slices.Equal(c.CipherSuites, []uint16{cipherSuites[o.Ciphers]}) {
			t.Errorf("configuration %d has version %x and ciphers %x", i, c.MaxVersion, c.CipherSuites)
		}
		verify := x509.VerifyOptions{Roots: c.ClientCAs}
		if c.GetClientCertificate != nil {
			cert, _ := c.GetClientCertificate(nil)
			c.Certificates = []tls.Certificate{*cert}
			verify = x509.VerifyOptions{Roots: c.RootCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		}
		if _, err := c.Certificates[0].Leaf.Verify(verify); err != nil {
			t.Errorf("configuration %d: %v", i, err)
		}
	}
	if fromNode.ClientAuth != tls.RequireAndVerifyClientCert {
		t.Error("tls-auth-clients applies to nodes")
	}
}

func TestCertificateOnlyForClients(t *testing.T) {
	u, o := newClusterFiles(t)
	u.Nodes = nil
	issue(t, "node", "ca", expired)
	s, err := NewSource(u, o)
	check(t, err)
	issue(t, "ca", "")
	if st := s.Status(); st.Defect == nil || st.Generation != 1 {
		t.Errorf("an expired certificate must be reported, and must not prevent a change of CA: %+v", st)
	}
	issue(t, "node", "ca", elsewhere)
	if s.Status().Refused == nil {
		t.Error("another node's certificate was accepted")
	}
}

func TestExpiryIncludesTheAuthority(t *testing.T) {
	u, o := newClusterFiles(t)
	issue(t, "ca", "", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Hour) })
	issue(t, "node", "ca")
	s, err := NewSource(u, o)
	check(t, err)
	if st := s.Status(); st.ExpiryFile != "ca.pem" {
		t.Errorf("got %+v", st)
	}
}
