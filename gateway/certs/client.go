package certs

import (
	"crypto/tls"
	"crypto/x509"
	"os"
)

// Client returns the configuration with which a node connects to another server, for an import or MIGRATE. setting returns the
// value of a setting by its name. The node trusts the system's authorities and its own. Unlike Redis it checks that the
// server's certificate is for the host that it has asked for.
func ClientConfig(setting func(name string) string) (*tls.Config, error) {
	o := Options{
		CertFile: setting("tls-client-cert-file"), KeyFile: setting("tls-client-key-file"),
		CACertFile: setting("tls-ca-cert-file"), CACertDir: setting("tls-ca-cert-dir"), Protocols: setting("tls-protocols"),
	}
	if o.CertFile == "" {
		o.CertFile, o.KeyFile = setting("tls-cert-file"), setting("tls-key-file")
	}
	c := &tls.Config{}
	if c.RootCAs, _ = x509.SystemCertPool(); c.RootCAs == nil {
		c.RootCAs = x509.NewCertPool()
	}
	for _, name := range o.caFiles() {
		text, _ := os.ReadFile(name) // the handshake tells of an authority that is missing
		c.RootCAs.AppendCertsFromPEM(text)
	}
	if o.CertFile != "" {
		if err := o.loadCertificate(c); err != nil {
			return nil, err
		}
	}
	return c, o.applyVersions(c)
}
