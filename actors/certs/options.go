package certs

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Options holds the tls-* settings. Each field corresponds to the setting of the same name, such as tls-protocols.
type Options struct {
	Files
	Cluster, Replication  bool
	AuthClients           string // yes, no or optional
	Protocols             string
	Ciphers, Ciphersuites string
	SessionCaching        bool
	SessionCacheTimeout   time.Duration
}

// Files holds the tls-* settings that name files.
type Files struct {
	CertFile, KeyFile             string
	ClientCertFile, ClientKeyFile string
	CACertFile, CACertDir         string
}

// Usage describes what a node uses TLS for. Unlike Options, it does not change while the node runs.
type Usage struct {
	Clients bool         // at least one client port uses TLS
	Nodes   *NodeOptions // nil if connections between nodes are not encrypted
	// Hosts holds the address that the node advertises, followed by its IP address if it is a name.
	Hosts []string
}

// NodeOptions configures TLS between nodes.
type NodeOptions struct {
	// CertFile, KeyFile and CAFile are the values of --tls-cert, --tls-key and --tls-ca. If they are empty, nodes use
	// Options.Files with each other, as in Redis Cluster.
	CertFile, KeyFile, CAFile string
	// Name, if set, is the name that the certificates of nodes must be valid for, instead of their addresses.
	Name string
}

// Error reports an invalid TLS setting or file.
type Error struct {
	Setting, Reason string
	untrusted       bool // the only fault is that no configured CA has signed the certificate
}

func (e *Error) Error() string { return e.Setting + ": " + e.Reason }

func errorf(setting, format string, args ...any) *Error {
	return &Error{Setting: setting, Reason: fmt.Sprintf(format, args...)}
}

// protocol returns a configuration with only the allowed versions and ciphers.
func (o *Options) protocol() (*tls.Config, error) {
	c := &tls.Config{}
	return c, cmp.Or(o.applyVersions(c), o.applyCiphers(c))
}

func (o *Options) applyVersions(c *tls.Config) error {
	var versions []uint16
	for word := range strings.FieldsSeq(strings.ToLower(o.Protocols)) {
		versions = append(versions, map[string]uint16{"tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}[word])
	}
	if slices.Contains(versions, 0) {
		return errorf("tls-protocols", "must be TLSv1.2, TLSv1.3 or both")
	}
	c.MinVersion = tls.VersionTLS12
	if len(versions) > 0 {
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
func (o *Options) applyCiphers(c *tls.Config) error {
	for _, name := range []string{"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"} {
		if o.Ciphersuites != "" && !strings.Contains(o.Ciphersuites, name) {
			return errorf("tls-ciphersuites",
				"TLS 1.3 cipher suites such as %s cannot be disabled; remove this setting", name)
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
			return errorf("tls-ciphers",
				"%s is not supported; list ciphers individually, for example ECDHE-RSA-AES256-GCM-SHA384", word)
		}
	}
	for name, id := range cipherSuites {
		if (o.Ciphers == "" || allowed["ALL"] || allowed[name]) && !forbidden["ALL"] && !forbidden[name] {
			c.CipherSuites = append(c.CipherSuites, id)
		}
	}
	if len(c.CipherSuites) == 0 {
		return errorf("tls-ciphers", "none of these ciphers is supported; use ECDHE with GCM or CHACHA20")
	}
	return nil
}
