package config

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/certs"
)

const reasonNoPassphrase = "passphrase-protected keys are not supported"

// tlsParameters lists the TLS parameters. Most are node-local, because each node has its own certificate files.
var tlsParameters = []parameter{
	{name: "tls-port", scope: scopeNode, kind: integer{max: 65535}, defaultValue: "0", fixedReason: reasonFixedAddress,
		doc: "The port for TLS clients; 0 means none."},
	{name: "tls-cluster", scope: scopeNode, kind: boolean{}, defaultValue: "no",
		fixedReason: "ports cannot change while the node is running",
		doc: "Whether cluster-mode-port and MIGRATE use TLS; the tls-* settings then also apply between nodes, " +
			"except that --tls-cert or --tls-dir overrides the files."},
	{name: "tls-cert-file", scope: scopeNode, kind: plainText{},
		doc: "The PEM file with the certificate that the node presents to clients."},
	{name: "tls-key-file", scope: scopeNode, kind: plainText{},
		doc: "The PEM file with the private key for tls-cert-file."},
	{name: "tls-ca-cert-file", scope: scopeNode, kind: plainText{},
		doc: "A PEM file with the CAs that the node trusts to sign the certificates of clients and of other servers."},
	{name: "tls-ca-cert-dir", scope: scopeNode, kind: plainText{},
		doc: "A directory of PEM files that are trusted like tls-ca-cert-file."},
	{name: "tls-client-cert-file", scope: scopeNode, kind: plainText{},
		doc: "The PEM file with the certificate that the node presents when it connects, for imports, MIGRATE " +
			"and tls-cluster; empty means tls-cert-file."},
	{name: "tls-client-key-file", scope: scopeNode, kind: plainText{},
		doc: "The PEM file with the private key for tls-client-cert-file."},
	// Cluster-wide, because any node may connect to the upstream server.
	{name: "tls-replication", kind: boolean{}, defaultValue: "no",
		doc: "Whether an import uses TLS even if its source is not given as a rediss:// URL."},
	{name: "tls-auth-clients", scope: scopeNode, kind: enum{"no", "yes", "optional"}, defaultValue: "yes",
		doc: "Whether TLS clients must present a certificate: yes, no or optional."},
	{name: "tls-auth-clients-user", scope: scopeNode, kind: enum{"off", "CN", "URI"}, defaultValue: "off",
		doc: "The field of a client's certificate that names the user as whom the client is logged in: the common " +
			"name (CN), an alternative name of type URI, or none (off)."},
	{name: "tls-protocols", scope: scopeNode, kind: plainText{},
		doc: "The allowed TLS versions, TLSv1.2 and TLSv1.3; empty means both."},
	{name: "tls-ciphers", scope: scopeNode, kind: plainText{},
		doc: "The allowed TLS 1.2 cipher suites, by their OpenSSL names; empty means all that Troupe supports."},
	{name: "tls-ciphersuites", scope: scopeNode, kind: plainText{},
		doc: "The TLS 1.3 cipher suites, which must be empty or name all three, because none can be turned off."},
	{name: "tls-session-caching", scope: scopeNode, kind: boolean{}, defaultValue: "yes",
		doc: "Whether clients may resume TLS sessions."},
	{name: "tls-session-cache-timeout", scope: scopeNode, kind: anyInt, defaultValue: "300",
		doc: "Seconds for which a TLS session can be resumed; 0 turns resumption off."},
	{name: "tls-session-cache-size", scope: scopeNode, kind: anyInt, defaultValue: "20480",
		noEffectReason: "sessions are stored by clients, as tickets"},
	{name: "tls-prefer-server-ciphers", scope: scopeNode, kind: boolean{}, defaultValue: "no",
		noEffectReason: "the node always chooses the cipher that is fastest for both sides"},
	{name: "tls-dh-params-file", scope: scopeNode, kind: plainText{},
		noEffectReason: "only elliptic-curve key exchange is supported"},
	{name: "tls-key-file-pass", scope: scopeNode, kind: plainText{}, noEffectReason: reasonNoPassphrase},
	{name: "tls-client-key-file-pass", scope: scopeNode, kind: plainText{}, noEffectReason: reasonNoPassphrase},
}

func (s *Store) tlsOptions(values map[*parameter]value) certs.Options {
	get := func(name string) value { return values[s.params["tls-"+name]] }
	return certs.Options{
		Files: certs.Files{
			CertFile: get("cert-file").text, KeyFile: get("key-file").text,
			ClientCertFile: get("client-cert-file").text, ClientKeyFile: get("client-key-file").text,
			CACertFile: get("ca-cert-file").text, CACertDir: get("ca-cert-dir").text,
		},
		Cluster: get("cluster").n != 0, Replication: get("replication").n != 0,
		AuthClients: get("auth-clients").text, Protocols: get("protocols").text, Ciphers: get("ciphers").text,
		Ciphersuites:        get("ciphersuites").text,
		SessionCaching:      get("session-caching").n != 0,
		SessionCacheTimeout: time.Duration(get("session-cache-timeout").n) * time.Second,
	}
}

// validateTLS checks that the new TLS settings can be loaded. It returns the name of the offending setting and the
// reason, or two empty strings. The check is skipped before LoadTLS, and if no TLS setting is changing.
func (s *Store) validateTLS(changes []*parameter, values map[*parameter]value) (name, reason string) {
	if s.certs == nil ||
		!slices.ContainsFunc(changes, func(p *parameter) bool { return strings.HasPrefix(p.name, "tls-") }) {
		return "", ""
	}
	if certErr, ok := errors.AsType[*certs.Error](s.certs.Validate(s.tlsOptions(values))); ok {
		return certErr.Setting, "Unable to update TLS configuration: " + oneLine(certErr.Reason)
	}
	return "", ""
}

// LoadTLS loads the node's certificates, which follow the settings from then on. It must be called once, before the
// Store is shared.
func (s *Store) LoadTLS(usage certs.Usage) (err error) {
	if s.certs, err = certs.NewSource(usage, s.tlsOptions(s.values)); err != nil {
		return err
	}
	s.Subscribe(func(snapshot *Snapshot) { s.certs.Set(snapshot.TLS) })
	return nil
}

// TLS returns the certificates that LoadTLS has loaded.
func (s *Store) TLS() *certs.Source { return s.certs }

// CheckTLSSaved returns an error if CONFIG SET has replaced TLS files that a restart would load again.
func (s *Store) CheckTLSSaved() error {
	s.mu.Lock()
	saved, current := s.tlsOptions(s.file.values).Files, s.tlsOptions(s.values).Files
	s.mu.Unlock()
	if saved == current || saved.Digest() == current.Digest() {
		return nil
	}
	if s.Value(ConfigFile) != "" {
		return errors.New("CONFIG SET has changed their paths; run CONFIG REWRITE on this node")
	}
	return errors.New("CONFIG SET has changed their paths; copy the new files over the old ones, or change the " +
		"node's flags and restart it")
}
