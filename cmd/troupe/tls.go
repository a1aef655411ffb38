package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/cmd/server"
)

// addTLSFlags adds a node's flags for client TLS.
func addTLSFlags(f *pflag.FlagSet, cfg *server.Config, m *memberFlags) {
	const heading = "Client TLS"
	f.StringVar(&m.tlsDir, "tls-dir", "",
		"`directory` created by 'troupe cert' for this node\nit provides all certificates and keys, including those "+
			"for node-to-node traffic. Without --tls-port, --port uses TLS")
	setSection(f, heading, "tls-dir")
	addSettings(f, cfg, heading,
		"tls-port",
		"`port` for TLS clients\nthe console then uses HTTPS. Add --port 0 to disable plaintext connections",
		"tls-cert-file",
		"PEM `file` with the certificate presented to clients; the TLS files are reloaded when they change",
		"tls-key-file", "PEM `file` with the certificate's private key",
		"tls-ca-cert-file", "PEM `file` with the CAs that sign client certificates",
		"tls-auth-clients", "client certificate `mode`: yes (required), no or optional (default: yes)",
		"tls-protocols", "allowed TLS `versions`: TLSv1.2, TLSv1.3 or both (default: both)",
		"tls-cluster", "enable TLS on --cluster-mode-port (`yes|no`)\n"+
			"nodes then also use the tls-* settings with each other, but --tls-cert or --tls-dir overrides the "+
			"files. A node needs the cluster secret as well as a certificate")
}

// resolveTLSFiles fills in the file paths that --tls-dir implies. Explicit paths take precedence.
func (m *memberFlags) resolveTLSFiles(cfg *server.Config) error {
	if m.tlsDir == "" {
		return nil
	}
	path := func(name string) string { return filepath.Join(m.tlsDir, name) }
	_, err := os.Stat(path(nodeauth.FileName))
	if err != nil {
		return fmt.Errorf("--tls-dir %s: %s: %w; use the directory that `troupe cert` created for this node",
			m.tlsDir, nodeauth.FileName, errors.Unwrap(err))
	}
	m.cert, m.key, m.ca = cmp.Or(m.cert, path(certFile)), cmp.Or(m.key, path(keyFile)), cmp.Or(m.ca, path(caFile))
	for name, file := range map[string]string{
		"tls-cert-file": certFile, "tls-key-file": keyFile, "tls-ca-cert-file": clientCAFile,
	} {
		err = cmp.Or(err, settingFlag{cfg, name}.Set(cmp.Or(cfg.Settings[name], path(file))))
	}
	cfg.TLSOnly = cmp.Or(cfg.Settings["tls-port"], "0") == "0"
	return err
}

func usesClusterTLS(cfg *server.Config) bool {
	return strings.EqualFold(cfg.Settings["tls-cluster"], "yes")
}

// nodeTLS returns the options for TLS between nodes, or nil if it is off.
func (m *memberFlags) nodeTLS(cfg *server.Config) (*certs.NodeOptions, error) {
	switch {
	case m.cert != "" || m.key != "" || m.ca != "":
		return &certs.NodeOptions{CertFile: m.cert, KeyFile: m.key, CAFile: m.ca, Name: m.tlsName}, m.checkTLSFiles()
	case usesClusterTLS(cfg):
		return &certs.NodeOptions{Name: m.tlsName}, nil
	}
	return nil, nil
}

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
	setSection(f, "Encryption", "tls-dir", "tls", "cacert", "cert", "key")
}

// config returns the TLS configuration that the flags describe, or nil if TLS is off.
func (c clientTLS) config() (*tls.Config, error) {
	if c == (clientTLS{}) {
		return nil, nil
	}
	if c.dir != "" {
		c.ca = cmp.Or(c.ca, filepath.Join(c.dir, caFile))
		c.cert, c.key = cmp.Or(c.cert, filepath.Join(c.dir, certFile)), cmp.Or(c.key, filepath.Join(c.dir, keyFile))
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

// isTLSAlert reports whether err means that the node ended the TLS handshake.
func isTLSAlert(err error) bool {
	return err != nil && strings.Contains(err.Error(), "remote error: tls")
}

// explainRejection adds advice to a TLS alert from the node at addr.
func (c clientTLS) explainRejection(addr string, err error) error {
	switch {
	case c.dir == "" && c.cert == "":
		return fmt.Errorf("the node at %s requires a client certificate (%w); set --tls-dir, or --cert and --key",
			addr, err)
	case c.cert == "" && isNodeDir(c.dir):
		return fmt.Errorf("--tls-dir %s is a node's directory, and the node at %s does not accept its certificate "+
			"from a client; use a client's directory from `troupe cert`, such as troupe-tls/%s",
			c.dir, addr, defaultClientName)
	}
	return fmt.Errorf("the node at %s rejected the client certificate %s (%w); check that it has not expired, and "+
		"that the node trusts its CA", addr, cmp.Or(c.cert, filepath.Join(c.dir, certFile)), err)
}
