package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
)

// clientTLS holds the flags for connecting to a node with TLS: redis-cli's TLS flags, plus --tls-dir.
type clientTLS struct {
	enabled            bool
	dir, ca, cert, key string
}

func (c *clientTLS) addFlags(f *pflag.FlagSet) {
	f.StringVar(&c.dir, "tls-dir", "",
		"client `directory` created by 'troupe cert', instead of --tls, --cacert, --cert and --key")
	f.BoolVar(&c.enabled, "tls", false, "connect with TLS")
	f.StringVar(&c.ca, "cacert", "", "PEM `file` with the CA of the node's certificate (default: the system's CAs)")
	f.StringVar(&c.cert, "cert", "", "PEM `file` with the client certificate")
	f.StringVar(&c.key, "key", "", "PEM `file` with the client certificate's private key")
	SetSection(f, "Encryption", "tls-dir", "tls", "cacert", "cert", "key")
}

// config returns the TLS configuration that the flags describe, or nil if TLS is off.
func (c clientTLS) config() (*tls.Config, error) {
	if c == (clientTLS{}) {
		return nil, nil
	}
	if c.dir != "" {
		c.ca = cmp.Or(c.ca, filepath.Join(c.dir, CAFile))
		c.cert, c.key = cmp.Or(c.cert, filepath.Join(c.dir, CertFile)), cmp.Or(c.key, filepath.Join(c.dir, KeyFile))
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.ca != "" {
		text, _ := os.ReadFile(c.ca)
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s is unreadable or contains no certificate; check --cacert or --tls-dir", c.ca)
		}
	}
	if c.cert != "" || c.key != "" {
		pair, err := tls.LoadX509KeyPair(c.cert, c.key)
		if err != nil {
			return nil, fmt.Errorf("--cert and --key, or --tls-dir: %w", err)
		}
		// Like redis-cli, present the certificate even if the node asks for another CA, so that the node logs why.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config, nil
}

// explainRejection adds advice to a TLS alert from the node at addr.
func (c clientTLS) explainRejection(addr string, err error) error {
	switch {
	case c.dir == "" && c.cert == "":
		return fmt.Errorf("the node at %s requires a client certificate (%w); set --tls-dir, or --cert and --key",
			addr, err)
	case c.cert == "" && IsNodeDir(c.dir):
		return fmt.Errorf("--tls-dir %s is a node's directory, and the node at %s does not accept its certificate "+
			"from a client; use a client's directory from `troupe cert`, such as troupe-tls/%s",
			c.dir, addr, DefaultClientName)
	}
	return fmt.Errorf("the node at %s rejected the client certificate %s (%w); check that it has not expired, and "+
		"that the node trusts its CA", addr, cmp.Or(c.cert, filepath.Join(c.dir, CertFile)), err)
}

// isTLSAlert reports whether err means that the node ended the TLS handshake.
func isTLSAlert(err error) bool {
	return err != nil && strings.Contains(err.Error(), "remote error: tls")
}
