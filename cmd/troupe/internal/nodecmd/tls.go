package nodecmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// addTLSFlags adds a node's flags for client TLS.
func addTLSFlags(f *pflag.FlagSet, cfg *server.Config, m *memberFlags) {
	const heading = "Client TLS"
	f.StringVar(&m.tlsDir, "tls-dir", "",
		"`directory` created by 'troupe cert' for this node\nit provides all certificates and keys, including those "+
			"for node-to-node traffic. Without --tls-port, --port uses TLS")
	cli.SetSection(f, heading, "tls-dir")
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
	m.cert, m.key = cmp.Or(m.cert, path(cli.CertFile)), cmp.Or(m.key, path(cli.KeyFile))
	m.ca = cmp.Or(m.ca, path(cli.CAFile))
	for name, file := range map[string]string{
		"tls-cert-file": cli.CertFile, "tls-key-file": cli.KeyFile, "tls-ca-cert-file": cli.ClientCAFile,
	} {
		err = cmp.Or(err, SettingFlag{cfg, name}.Set(cmp.Or(cfg.Settings[name], path(file))))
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

// clientFiles returns the files that a local client needs to connect to the node's TLS port. The paths are absolute,
// because the client may run in a different working directory.
func clientFiles(cfg *server.Config, tlsDir string) suggest.Files {
	auth := strings.ToLower(cfg.Settings["tls-auth-clients"])
	needsCert := auth == "" || auth == "yes"
	switch tlsDir = cli.AbsPath(tlsDir); {
	case tlsDir == "" && needsCert: // As in Redis, one CA usually signs the certificates of both nodes and clients.
		return suggest.Files{
			CACert: cli.AbsPath(cfg.Settings["tls-ca-cert-file"]),
			Cert:   cli.AbsPath(cfg.Settings["tls-cert-file"]), Key: cli.AbsPath(cfg.Settings["tls-key-file"]),
		}
	case tlsDir == "":
		return suggest.Files{CACert: cli.AbsPath(cfg.Settings["tls-ca-cert-file"])}
	case !needsCert:
		return suggest.Files{CACert: filepath.Join(tlsDir, cli.CAFile)}
	}
	client := filepath.Join(filepath.Dir(tlsDir), cli.DefaultClientName)
	if _, err := os.Stat(client); err != nil {
		client = "CLIENT_DIR"
	}
	return cli.FilesIn(client)
}
