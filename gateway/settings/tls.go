package settings

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/certs"
)

const noPassphrase = "a key with a passphrase is refused, whatever it says"

// tlsTable is the parameters of TLS for clients. Each node has its own, as it has its own files.
var tlsTable = []parameter{
	{name: "tls-port", scope: node, kind: integer{max: 65535}, start: "0", only: fixedPort},
	{name: "tls-cluster", scope: node, kind: toggle{}, start: "no", only: "ports cannot change while the node runs"},
	{name: "tls-cert-file", scope: node, kind: words{}},
	{name: "tls-key-file", scope: node, kind: words{}},
	{name: "tls-ca-cert-file", scope: node, kind: words{}},
	{name: "tls-ca-cert-dir", scope: node, kind: words{}},
	{name: "tls-client-cert-file", scope: node, kind: words{}},
	{name: "tls-client-key-file", scope: node, kind: words{}},
	{name: "tls-replication", kind: toggle{}, start: "no"}, // the cluster's, as any node may follow a master
	{name: "tls-auth-clients", scope: node, kind: choice{"no", "yes", "optional"}, start: "yes"},
	{name: "tls-protocols", scope: node, kind: words{}},
	{name: "tls-ciphers", scope: node, kind: words{}},
	{name: "tls-ciphersuites", scope: node, kind: words{}},
	{name: "tls-session-caching", scope: node, kind: toggle{}, start: "yes"},
	{name: "tls-session-cache-timeout", scope: node, kind: anyInt, start: "300"},
	{name: "tls-session-cache-size", scope: node, kind: anyInt, start: "20480", kept: "clients keep their sessions, as tickets"},
	{name: "tls-prefer-server-ciphers", scope: node, kind: toggle{}, start: "no", kept: "the node chooses the cipher that is fastest for both"},
	{name: "tls-dh-params-file", scope: node, kind: words{}, kept: "keys are exchanged by elliptic curves only"},
	{name: "tls-key-file-pass", scope: node, kind: words{}, kept: noPassphrase},
	{name: "tls-client-key-file-pass", scope: node, kind: words{}, kept: noPassphrase},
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
func (s *Store) validateTLS(changes []*parameter, values map[*parameter]value) (name, refused string) {
	if !s.on("tls-port") && !s.on("tls-cluster") || !slices.ContainsFunc(changes, func(p *parameter) bool { return strings.HasPrefix(p.name, "tls-") }) {
		return "", ""
	}
	o := s.tlsOptions(values)
	_, err := o.Load()
	if wrong, ok := errors.AsType[*certs.Error](err); ok {
		return wrong.Setting, "Unable to update TLS configuration: " + oneLine(wrong.Why)
	}
	return "", ""
}
