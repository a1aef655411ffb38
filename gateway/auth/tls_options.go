package auth

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// TLSOptions holds the tls-* settings. Each field corresponds to the setting of the same name, such as tls-cert-file.
type TLSOptions struct {
	CertFile, KeyFile     string
	CACertFile, CACertDir string
	AuthClients           string // yes, no or optional
	Protocols             string
	Ciphers, Ciphersuites string
	SessionCaching        bool
	SessionCacheTimeout   time.Duration
}

// TLSError reports an invalid TLS setting.
type TLSError struct{ Setting, Reason string }

func (e *TLSError) Error() string { return e.Setting + ": " + e.Reason }

// Load reads the certificate files and returns a server configuration. Any error is of type *TLSError.
func (o *TLSOptions) Load() (*tls.Config, error) {
	c := &tls.Config{
		SessionTicketsDisabled:      !o.SessionCaching || o.SessionCacheTimeout == 0,
		DynamicRecordSizingDisabled: true, // small records would cost one system call each
	}
	for _, apply := range []func(*tls.Config) error{
		o.loadCertificate, o.loadClientCAs, o.applyVersions, o.applyCiphers,
	} {
		if err := apply(c); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func readFile(setting, name string) ([]byte, error) {
	if name == "" {
		return nil,
			&TLSError{setting, "this file is required for TLS; run `troupe cert` to generate the required files"}
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, &TLSError{setting, fmt.Sprintf("%s: %v", name, errors.Unwrap(err))}
	}
	return text, nil
}

func (o *TLSOptions) loadCertificate(c *tls.Config) error {
	cert, err := readFile("tls-cert-file", o.CertFile)
	if err != nil {
		return err
	}
	key, err := readFile("tls-key-file", o.KeyFile)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	switch {
	case err != nil && bytes.Contains(key, []byte("ENCRYPTED")):
		return &TLSError{"tls-key-file", "passphrase-protected keys are not supported; remove the passphrase with " +
			"`openssl pkey -in " + o.KeyFile + "`"}
	case err != nil:
		return &TLSError{"tls-cert-file", fmt.Sprintf("cannot load %s with key %s: %v", o.CertFile, o.KeyFile, err)}
	}
	c.Certificates = []tls.Certificate{pair}
	return nil
}

// caFiles returns the files that may contain CA certificates: CACertFile, followed by the entries of CACertDir.
func (o *TLSOptions) caFiles() []string {
	names := []string{o.CACertFile}
	entries, _ := os.ReadDir(o.CACertDir) // loadClientCAs reports an unreadable directory
	for _, e := range entries {
		names = append(names, filepath.Join(o.CACertDir, e.Name()))
	}
	return names
}

func (o *TLSOptions) loadClientCAs(c *tls.Config) error {
	c.ClientAuth = map[string]tls.ClientAuthType{"yes": tls.RequireAndVerifyClientCert,
		"optional": tls.VerifyClientCertIfGiven}[o.AuthClients]
	c.ClientCAs = x509.NewCertPool() // the system's CAs are never trusted for client certificates
	inFile, inDir := false, false
	for i, name := range o.caFiles() {
		text, _ := os.ReadFile(name)
		if c.ClientCAs.AppendCertsFromPEM(text) {
			inFile, inDir = inFile || i == 0, inDir || i > 0
		}
	}
	switch {
	case o.CACertFile != "" && !inFile:
		return &TLSError{"tls-ca-cert-file", o.CACertFile + " is unreadable or contains no certificate"}
	case o.CACertDir != "" && !inDir:
		return &TLSError{"tls-ca-cert-dir", o.CACertDir + " is unreadable or contains no certificate"}
	case c.ClientAuth != tls.NoClientCert && !inFile && !inDir:
		return &TLSError{
			"tls-ca-cert-file", "specify the CA that signs client certificates, or set tls-auth-clients to no",
		}
	}
	return nil
}

func (o *TLSOptions) applyVersions(c *tls.Config) error {
	var versions []uint16
	for word := range strings.FieldsSeq(strings.ToLower(o.Protocols)) {
		versions = append(versions, map[string]uint16{"tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}[word])
	}
	if slices.Contains(versions, 0) {
		return &TLSError{"tls-protocols", "must be TLSv1.2, TLSv1.3 or both"}
	}
	if c.MinVersion = tls.VersionTLS12; len(versions) > 0 {
		c.MinVersion, c.MaxVersion = slices.Min(versions), slices.Max(versions)
	}
	return nil
}

// cipherSuites maps OpenSSL names to the TLS 1.2 cipher suites that a node offers. All of them provide forward secrecy
// and authenticated encryption.
var cipherSuites = map[string]uint16{
	"ECDHE-ECDSA-AES128-GCM-SHA256": tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
	"ECDHE-ECDSA-AES256-GCM-SHA384": tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	"ECDHE-ECDSA-CHACHA20-POLY1305": tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	"ECDHE-RSA-AES128-GCM-SHA256":   tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	"ECDHE-RSA-AES256-GCM-SHA384":   tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	"ECDHE-RSA-CHACHA20-POLY1305":   tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// fullCipherGroups lists the OpenSSL cipher groups that include every entry of cipherSuites. emptyCipherGroups lists
// the groups that include none.
var (
	fullCipherGroups  = strings.Fields("DEFAULT HIGH ALL ECDHE EECDH")
	emptyCipherGroups = strings.Fields("MEDIUM LOW EXP EXPORT NULL aNULL eNULL ADH DH DHE EDH DSS PSK SRP kRSA MD5 " +
		"SHA1 RC4 DES 3DES @STRENGTH")
)

// applyCiphers parses the OpenSSL cipher lists. It rejects syntax that it does not understand, because that syntax
// might be intended to exclude a cipher.
func (o *TLSOptions) applyCiphers(c *tls.Config) error {
	for _, name := range []string{"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"} {
		if o.Ciphersuites != "" && !strings.Contains(o.Ciphersuites, name) {
			return &TLSError{
				"tls-ciphersuites",
				"TLS 1.3 cipher suites such as " + name + " cannot be disabled; remove this setting",
			}
		}
	}
	allowed, forbidden := map[string]bool{}, map[string]bool{}
	for word := range strings.FieldsFuncSeq(o.Ciphers, func(r rune) bool { return strings.ContainsRune(":, ", r) }) {
		name, target := strings.TrimLeft(word, "!-"), allowed
		if name != word {
			target = forbidden
		}
		switch {
		case slices.Contains(fullCipherGroups, name):
			target["ALL"] = true
		case strings.Contains(name, "-") || slices.Contains(emptyCipherGroups, name):
			target[name] = true
		default:
			return &TLSError{"tls-ciphers",
				word + " is not supported; list ciphers individually, for example ECDHE-RSA-AES256-GCM-SHA384"}
		}
	}
	for name, id := range cipherSuites {
		if (o.Ciphers == "" || allowed["ALL"] || allowed[name]) && !forbidden["ALL"] && !forbidden[name] {
			c.CipherSuites = append(c.CipherSuites, id)
		}
	}
	if len(c.CipherSuites) == 0 {
		return &TLSError{"tls-ciphers", "none of these ciphers is supported; use ECDHE with GCM or CHACHA20"}
	}
	return nil
}
