package auth

import (
	"crypto/tls"
	"crypto/x509"
	"os"
)

// ClientTLSConfig returns the TLS configuration for outgoing connections to another server, as used by imports and
// MIGRATE. It reads the tls-* settings by calling setting with their names. The configuration trusts both the system's
// certificate authorities and the configured ones. Unlike in Redis, the server's certificate must match the host name.
func ClientTLSConfig(setting func(name string) string) (*tls.Config, error) {
	o := TLSOptions{
		CertFile: setting("tls-client-cert-file"), KeyFile: setting("tls-client-key-file"),
		CACertFile: setting("tls-ca-cert-file"), CACertDir: setting("tls-ca-cert-dir"),
		Protocols: setting("tls-protocols"),
	}
	if o.CertFile == "" {
		o.CertFile, o.KeyFile = setting("tls-cert-file"), setting("tls-key-file")
	}
	c := &tls.Config{}
	if c.RootCAs, _ = x509.SystemCertPool(); c.RootCAs == nil {
		c.RootCAs = x509.NewCertPool()
	}
	for _, name := range o.caFiles() {
		text, _ := os.ReadFile(name) // an unreadable CA file shows up as a handshake error
		c.RootCAs.AppendCertsFromPEM(text)
	}
	if o.CertFile != "" {
		if err := o.loadCertificate(c); err != nil {
			return nil, err
		}
	}
	return c, o.applyVersions(c)
}
