package main

import (
	"crypto/x509"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func readCertificate(t *testing.T, dir string) *x509.Certificate {
	t.Helper()
	text, err := os.ReadFile("troupe-tls/" + dir + "/cert.pem")
	if err != nil {
		t.Fatal(err)
	}
	return certs.Parse(text)[0]
}

func TestCertRenewsEverything(t *testing.T) {
	t.Chdir(t.TempDir())
	expectOutput(t, "--join a,b ", "cert a,127.0.0.2 b --client app")
	identity := func(c *x509.Certificate) string { return fmt.Sprint(c.Issuer, c.Subject, c.DNSNames, c.IPAddresses) }
	for dir, line := range map[string]string{"a": "cert", "b": "cert --client app", "app": "cert b"} {
		before := readCertificate(t, dir)
		expectOutput(t, dir+"/cert.pem ", "%s", line)
		if after := readCertificate(t, dir); after.Equal(before) || identity(after) != identity(before) {
			t.Errorf("%s did not renew %s: got %s", line, identity(before), identity(after))
		}
	}
	ca, _ := os.ReadFile("troupe-tls/a/ca.pem")
	expectOutput(t, "expires "+certs.Parse(ca)[0].NotAfter.Format(time.DateOnly), "cert")
	if cli.PathExists("troupe-tls/127.0.0.1") {
		t.Error("a renewal added a node")
	}
}

func TestCertRefusesMistakes(t *testing.T) {
	t.Chdir(t.TempDir())
	expectOutput(t, "is missing", "cert --rotate secret --step 1")
	expectOutput(t, "Keep", "cert a b")
	expectOutput(t, "a client's directory", "cert client")
	expectOutput(t, "needs both", "cert --rotate secret")
	expectOutput(t, "expected node-ca", "cert --rotate ca --step 1")
	expectOutput(t, "secret,node-ca,client-ca --step 1`", "cert --rotate secret,node-ca,client-ca --step 2")
	for range 2 {
		expectOutput(t, "--rotate secret --step 2", "cert --rotate secret --step 1")
	}
	for _, want := range []string{"out of order", "--rotate node-ca --step 1`", "--rotate secret --step 2`"} {
		expectOutput(t, want, "cert --rotate secret,node-ca --step 3")
	}
	if err := os.WriteFile("troupe-tls/a/cluster.secret", []byte(nodeauth.Generate()), 0o600); err != nil {
		t.Fatal(err)
	}
	expectOutput(t, "a/cluster.secret differs", "cert")
	if err := os.Rename("troupe-tls/b/cert.pem", "troupe-tls/a/cert.pem"); err != nil {
		t.Fatal(err)
	}
	expectOutput(t, "has no certificate for a", "cert b")
}
