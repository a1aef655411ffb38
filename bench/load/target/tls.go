package target

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"

	"github.com/troupedb/troupe/actors/certs"
)

// TLS encrypts the links between the servers that are started with it, and optionally those of their clients. All of
// them present the same temporary certificate. A nil *TLS means that nothing is encrypted.
type TLS struct {
	dir           string
	ca, cert, key string      // paths in dir
	client        *tls.Config // nil if clients connect without TLS
}

// NewTLS generates a certificate for 127.0.0.1. If clients is set, the servers accept only TLS clients. The caller must
// call Close once the servers have stopped.
func NewTLS(clients bool) (*TLS, error) {
	ca, err := certs.NewAuthority("troupe bench")
	if err != nil {
		return nil, err
	}
	pair, err := certs.NewCertificate(ca, "127.0.0.1")
	if err != nil {
		return nil, err
	}
	t := &TLS{}
	if clients {
		cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
		if err != nil {
			return nil, err
		}
		t.client = &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: x509.NewCertPool()}
		t.client.RootCAs.AppendCertsFromPEM(ca.Cert)
	}
	if t.dir, err = makeTempDir(); err != nil {
		return nil, err
	}
	path := func(name string) string { return filepath.Join(t.dir, name) }
	t.ca, t.cert, t.key = path("ca.pem"), path("cert.pem"), path("key.pem")
	for file, text := range map[string][]byte{t.ca: ca.Cert, t.cert: pair.Cert, t.key: pair.Key} {
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return nil, errors.Join(err, t.Close())
		}
	}
	return t, nil
}

// Close removes the certificate's files.
func (t *TLS) Close() error {
	if t == nil {
		return nil
	}
	return os.RemoveAll(t.dir)
}

// Links describes the encrypted links for a report. It returns "" if there are none.
func (t *TLS) Links() string {
	switch {
	case t == nil:
		return ""
	case t.client == nil:
		return "between servers"
	}
	return "on all links"
}

// endpoint returns the endpoint for the clients of a server.
func (t *TLS) endpoint(port string) Endpoint {
	e := Endpoint{Addr: loopback(port)}
	if t != nil {
		e.TLS = t.client
	}
	return e
}

// listenArgs returns the arguments that open a TLS port, which are the same for Redis and Troupe.
func (t *TLS) listenArgs(port string) []string {
	args := []string{"--tls-port", port, "--tls-cluster", "yes",
		"--tls-cert-file", t.cert, "--tls-key-file", t.key, "--tls-ca-cert-file", t.ca}
	if t.client != nil {
		args = append(args, "--port", "0") // This overrides the earlier --port.
	}
	return args
}

// troupeArgs returns the arguments to append for a node with the given client port.
func (t *TLS) troupeArgs(port string) []string {
	switch {
	case t == nil:
		return nil
	case t.client == nil:
		return []string{"--tls-cert", t.cert, "--tls-key", t.key, "--tls-ca", t.ca}
	}
	return t.listenArgs(port)
}

// redisArgs returns the arguments to append for a Redis server with the given client port, and the port for its
// replicas. That is sparePort if only the replicas use TLS.
func (t *TLS) redisArgs(port, sparePort string) (args []string, replicationPort string) {
	if t == nil {
		return nil, port
	}
	if t.client == nil {
		port = sparePort
	}
	return append(t.listenArgs(port), "--tls-replication", "yes"), port
}
