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
	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/cmd/server"
)

// addTLSFlags adds a node's flags for TLS with clients.
func addTLSFlags(f *pflag.FlagSet, cfg *server.Config, m *memberFlags) {
	const heading = "Encryption for clients"
	f.StringVar(&m.tlsDir, "tls-dir", "", "`folder` that 'troupe cert' has made for this node\nit stands for all files and keys, also between nodes. "+
		"Without --tls-port, --port speaks TLS")
	setSection(f, heading, "tls-dir")
	addSettings(f, cfg, heading,
		"tls-port", "`port` for clients with TLS\nwith --port 0 no port is without TLS. The node's page is https then",
		"tls-cert-file", "PEM `file` with the certificate that clients see; files that are replaced are read again",
		"tls-key-file", "PEM `file` with its private key",
		"tls-ca-cert-file", "PEM `file` with the authorities that sign the certificates of clients",
		"tls-auth-clients", "`whether` clients must show a certificate: yes, no or optional (yes)",
		"tls-protocols", "`versions` of TLS: TLSv1.2, TLSv1.3 or both (both)",
		"tls-cluster", "`yes` makes --cluster-mode-port speak TLS, and nodes use these files with each other unless --tls-cert is given\n"+
			"a certificate alone never admits a node: it must also prove the cluster secret")
}

// findFiles fills in the files and keys that --tls-dir and --tls-cluster stand for. Those that were given stay.
func (m *memberFlags) resolveTLSFiles(cfg *server.Config) error {
	if m.tlsDir == "" {
		if strings.EqualFold(cfg.Settings["tls-cluster"], "yes") && m.cert == "" {
			m.cert, m.key, m.ca = cfg.Settings["tls-cert-file"], cfg.Settings["tls-key-file"], cfg.Settings["tls-ca-cert-file"]
		}
		return nil
	}
	in := func(name string) string { return filepath.Join(m.tlsDir, name) }
	_, err := os.Stat(in(auth.FileName))
	if err != nil {
		return fmt.Errorf("--tls-dir %s: %s: %w; give the folder that `troupe cert` has made for this node", m.tlsDir, auth.FileName, errors.Unwrap(err))
	}
	m.cert, m.key, m.ca = cmp.Or(m.cert, in(certFile)), cmp.Or(m.key, in(keyFile)), cmp.Or(m.ca, in(caFile))
	for name, file := range map[string]string{"tls-cert-file": certFile, "tls-key-file": keyFile, "tls-ca-cert-file": clientCAFile} {
		err = cmp.Or(err, settingFlag{cfg, name}.Set(cmp.Or(cfg.Settings[name], in(file))))
	}
	cfg.TLSOnly = cmp.Or(cfg.Settings["tls-port"], "0") == "0"
	return err
}

// clientTLS is the flags with which a command connects to a node by TLS. They are redis-cli's, and --tls-dir.
type clientTLS struct {
	on                 bool
	dir, ca, cert, key string
}

func (c *clientTLS) addFlags(f *pflag.FlagSet) {
	f.StringVar(&c.dir, "tls-dir", "", "`folder` that 'troupe cert' has made for a client, in place of --tls, --cacert, --cert and --key")
	f.BoolVar(&c.on, "tls", false, "connect with TLS")
	f.StringVar(&c.ca, "cacert", "", "PEM `file` with the authority of the node's certificate (the system's)")
	f.StringVar(&c.cert, "cert", "", "PEM `file` with a certificate to show to the node")
	f.StringVar(&c.key, "key", "", "PEM `file` with its private key")
	setSection(f, "Encryption", "tls-dir", "tls", "cacert", "cert", "key")
}

// config returns the configuration that the flags ask for, nil: no TLS.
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
			return nil, fmt.Errorf("%s cannot be read, or has no certificate: check --cacert or --tls-dir", c.ca)
		}
	}
	if c.cert != "" || c.key != "" {
		pair, err := tls.LoadX509KeyPair(c.cert, c.key)
		if err != nil {
			return nil, fmt.Errorf("--cert and --key, or --tls-dir: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
