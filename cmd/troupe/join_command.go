package main

import (
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/suggest"
)

// inheritedFlags lists the flags that a new node should have with the same values as this node, if they are set.
var inheritedFlags = []string{"appendfsync", "save", "maxmemory", "maxmemory-policy", "cluster-enabled",
	"tls-auth-clients"}

// joinTemplate holds the configuration of this node from which the flags of a new node are derived. It is immutable.
type joinTemplate struct {
	memberFlags
	settings   map[string]string
	given      map[string]string // the values of the flags that are set
	clusterTLS bool
	loopback   bool // other nodes reach this node through a loopback address
}

// joinOptions returns the function for server.ClusterConfig.JoinOptions.
func (m *memberFlags) joinOptions(
	cfg *server.Config, flags *pflag.FlagSet, loopback bool,
) func(suggest.Members) []string {
	t := &joinTemplate{memberFlags: *m, settings: maps.Clone(cfg.Settings), given: map[string]string{},
		clusterTLS: usesClusterTLS(cfg), loopback: loopback}
	for _, name := range append([]string{"bind", "port", "appendonly"}, inheritedFlags...) {
		if flags.Changed(name) {
			t.given[name] = flags.Lookup(name).Value.String()
		}
	}
	return t.options
}

// options returns the flags with which a new node runs like the members. If all members share one loopback address, so
// does the new node, and it can use this node's certificates. Otherwise it needs its own address and files, which are
// placeholders. A data directory is never shared.
func (t *joinTemplate) options(members suggest.Members) []string {
	sameAddress := t.loopback && members.SameHost
	options := t.addressOptions(sameAddress)
	if members.Persistent || t.Dir != "" {
		options = append(options, "--dir", "DATA_DIR")
	}
	if !members.Persistent && t.given["appendonly"] == "no" {
		options = append(options, "--appendonly", "no")
	}
	if members.Zoned {
		options = append(options, "--zone", "ZONE")
	}
	for _, name := range inheritedFlags {
		if value, ok := t.given[name]; ok {
			options = append(options, "--"+name, value)
		}
	}
	return slices.Concat(options, t.credentialOptions(sameAddress))
}

// addressOptions returns the flags for the new node's addresses and client ports.
func (t *joinTemplate) addressOptions(sameAddress bool) (options []string) {
	bind, hasBind := t.given["bind"]
	first, _, _ := strings.Cut(strings.ReplaceAll(bind, ",", " "), " ")
	allInterfaces := first == "*" || net.ParseIP(first).IsUnspecified()
	switch {
	case sameAddress && t.Host != "":
		options = []string{"--advertise", t.Host}
	case sameAddress && allInterfaces:
		options = []string{"--advertise", "127.0.0.1"}
	case !sameAddress && (allInterfaces || t.Host != ""):
		options = []string{"--advertise", "ADDRESS"}
	}
	switch {
	case !sameAddress && !allInterfaces:
		options = append([]string{"--bind", "ADDRESS"}, options...)
	case hasBind:
		options = append([]string{"--bind", bind}, options...)
	}
	tlsPort := t.settings["tls-port"]
	hasTLSPort := tlsPort != "" && tlsPort != "0"
	// On the same address, the node takes a free port, unless --port 0 turns plaintext connections off.
	if port, ok := t.given["port"]; ok && (!sameAddress || port == "0" && hasTLSPort) {
		options = append(options, "--port", port)
	}
	if sameAddress {
		tlsPort = "TLS_PORT"
	}
	if hasTLSPort {
		options = append(options, "--tls-port", tlsPort)
	}
	return options
}

// credentialOptions returns the flags for TLS and the cluster secret.
func (t *joinTemplate) credentialOptions(sameAddress bool) (options []string) {
	add := func(flag, path, placeholder string) {
		if sameAddress && path != "" {
			placeholder = absPath(path)
		}
		options = append(options, flag, placeholder)
	}
	switch {
	case t.tlsDir != "":
		add("--tls-dir", t.tlsDir, "TLS_DIR")
	case t.cert != "":
		add("--tls-cert", t.cert, "NODE_CERT_FILE")
		add("--tls-key", t.key, "NODE_KEY_FILE")
		add("--tls-ca", t.ca, "NODE_CA_FILE")
	case t.insecure && !t.clusterTLS:
		options = append(options, "--insecure")
	}
	if t.clusterTLS {
		options = append(options, "--tls-cluster", "yes")
	}
	for _, name := range []string{
		"cert-file", "key-file", "client-cert-file", "client-key-file", "ca-cert-file", "ca-cert-dir",
	} {
		if path := t.settings["tls-"+name]; path != "" && t.tlsDir == "" {
			add("--tls-"+name, path, strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
		}
	}
	if t.tlsName != "" {
		options = append(options, "--tls-name", t.tlsName)
	}
	if t.secret != "" || t.secretFile != "" || !t.loopback && t.tlsDir == "" {
		add("--cluster-secret-file", t.secretFile, "SECRET_FILE")
	}
	return options
}
