package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sync"
	"time"
)

// TLS holds a node's certificate, its private key, and the CA certificate used to verify peers. Each handshake reloads
// the files if they have changed. If they cannot be loaded, for example because a file is half written, the previous
// contents remain in use. TLS is safe for concurrent use.
type TLS struct {
	// Name, if set, is the name that peers' certificates must be valid for, instead of their addresses. It must be set
	// before first use.
	Name string

	files [3]string // certificate, key, CA

	mu    sync.Mutex
	seen  [3]fileStamp
	cert  *tls.Certificate
	roots *x509.CertPool
}

// fileStamp identifies a version of a file.
type fileStamp struct {
	modified time.Time
	size     int64
}

// LoadTLS reads a node's certificate, private key and CA certificate from PEM files.
func LoadTLS(certFile, keyFile, caFile string) (*TLS, error) {
	t := &TLS{files: [3]string{certFile, keyFile, caFile}}
	seen, err := t.stamps()
	if err != nil {
		return nil, err
	}
	if err := t.load(seen); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *TLS) stamps() (s [3]fileStamp, err error) {
	for i, name := range t.files {
		info, err := os.Stat(name)
		if err != nil {
			return s, fmt.Errorf("tls: %w", err)
		}
		s[i] = fileStamp{info.ModTime(), info.Size()}
	}
	return s, nil
}

// load reads the files. seen holds their stamps, which the caller must take first so that a concurrent change is not
// missed.
func (t *TLS) load(seen [3]fileStamp) error {
	cert, err := tls.LoadX509KeyPair(t.files[0], t.files[1])
	if err != nil {
		return fmt.Errorf("tls: %s: %w", t.files[0], err)
	}
	pem, err := os.ReadFile(t.files[2])
	if err != nil {
		return fmt.Errorf("tls: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("tls: no certificate found in %s", t.files[2])
	}
	t.seen, t.cert, t.roots = seen, &cert, roots
	return nil
}

// current returns the most recent credentials that could be loaded.
func (t *TLS) current() (*tls.Certificate, *x509.CertPool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if seen, err := t.stamps(); err == nil && seen != t.seen {
		_ = t.load(seen) // On failure, keep the old credentials and retry at the next handshake.
	}
	return t.cert, t.roots
}

// NotAfter returns the time at which the node's certificate expires.
func (t *TLS) NotAfter() time.Time {
	cert, _ := t.current()
	return cert.Leaf.NotAfter
}

// ServerConfig returns the configuration for a listener. It requires TLS 1.3 and a client certificate signed by the CA.
func (t *TLS) ServerConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		ClientAuth: tls.RequireAndVerifyClientCert,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			cert, roots := t.current()
			return &tls.Config{
				MinVersion:   tls.VersionTLS13,
				ClientAuth:   tls.RequireAndVerifyClientCert,
				Certificates: []tls.Certificate{*cert},
				ClientCAs:    roots,
				// A resumed session would survive a change of CA.
				SessionTicketsDisabled: true,
				NextProtos:             []string{"h2"},
			}, nil
		},
	}
}

// ClientConfig returns the configuration for one connection to host. The server must present a certificate signed by
// the CA and valid for host, or for t.Name if that is set.
func (t *TLS) ClientConfig(host string) *tls.Config {
	cert, roots := t.current()
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		ServerName: cmp.Or(t.Name, host),
		RootCAs:    roots,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return cert, nil
		},
	}
}
