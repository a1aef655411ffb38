package config

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/certs"
)

const reasonNoPassphrase = "a key with a passphrase is refused, whatever it says"

// tlsTable is the parameters of TLS for clients. Each node has its own, as it has its own files.
var tlsParameters = []parameter{
	{name: "tls-port", scope: scopeNode, kind: integer{max: 65535}, defaultValue: "0", fixedReason: reasonFixedAddress},
	{name: "tls-cluster", scope: scopeNode, kind: boolean{}, defaultValue: "no", fixedReason: "ports cannot change while the node runs"},
	{name: "tls-cert-file", scope: scopeNode, kind: plainText{}},
	{name: "tls-key-file", scope: scopeNode, kind: plainText{}},
	{name: "tls-ca-cert-file", scope: scopeNode, kind: plainText{}},
	{name: "tls-ca-cert-dir", scope: scopeNode, kind: plainText{}},
	{name: "tls-client-cert-file", scope: scopeNode, kind: plainText{}},
	{name: "tls-client-key-file", scope: scopeNode, kind: plainText{}},
	{name: "tls-replication", kind: boolean{}, defaultValue: "no"}, // the cluster's, as any node may follow a master
	{name: "tls-auth-clients", scope: scopeNode, kind: enum{"no", "yes", "optional"}, defaultValue: "yes"},
	{name: "tls-protocols", scope: scopeNode, kind: plainText{}},
	{name: "tls-ciphers", scope: scopeNode, kind: plainText{}},
	{name: "tls-ciphersuites", scope: scopeNode, kind: plainText{}},
	{name: "tls-session-caching", scope: scopeNode, kind: boolean{}, defaultValue: "yes"},
	{name: "tls-session-cache-timeout", scope: scopeNode, kind: anyInt, defaultValue: "300"},
	{name: "tls-session-cache-size", scope: scopeNode, kind: anyInt, defaultValue: "20480", noEffectReason: "clients keep their sessions, as tickets"},
	{name: "tls-prefer-server-ciphers", scope: scopeNode, kind: boolean{}, defaultValue: "no", noEffectReason: "the node chooses the cipher that is fastest for both"},
	{name: "tls-dh-params-file", scope: scopeNode, kind: plainText{}, noEffectReason: "keys are exchanged by elliptic curves only"},
	{name: "tls-key-file-pass", scope: scopeNode, kind: plainText{}, noEffectReason: reasonNoPassphrase},
	{name: "tls-client-key-file-pass", scope: scopeNode, kind: plainText{}, noEffectReason: reasonNoPassphrase},
}

func (s *Store) tlsOptions(values map[*parameter]value) certs.Options {
	get := func(name string) value { return values[s.params["tls-"+name]] }
	return certs.Options{
		CertFile: get("cert-file").text, KeyFile: get("key-file").text, CACertFile: get("ca-cert-file").text, CACertDir: get("ca-cert-dir").text,
		AuthClients: get("auth-clients").text, Protocols: get("protocols").text, Ciphers: get("ciphers").text, Ciphersuites: get("ciphersuites").text,
		SessionCaching: get("session-caching").n != 0, SessionCacheTimeout: time.Duration(get("session-cache-timeout").n) * time.Second,
	}
}

// tlsRefusal tries the settings of TLS if the node uses them and one is set. It names the one that cannot be used, and why.
func (s *Store) validateTLS(changes []*parameter, values map[*parameter]value) (name, reason string) {
	if !s.enabled("tls-port") && !s.enabled("tls-cluster") || !slices.ContainsFunc(changes, func(p *parameter) bool { return strings.HasPrefix(p.name, "tls-") }) {
		return "", ""
	}
	o := s.tlsOptions(values)
	_, err := o.Load()
	if certErr, ok := errors.AsType[*certs.Error](err); ok {
		return certErr.Setting, "Unable to update TLS configuration: " + oneLine(certErr.Reason)
	}
	return "", ""
}
