package nodecmd

import (
	"net"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// inheritedFlags lists the flags that a new node should have with the same values as this node, if they are set. A new
// node adopts the other cluster-wide settings. It needs --save because that also decides which files it uses.
var inheritedFlags = slices.Concat([]string{"save", "cluster-enabled", "tls-auth-clients"}, config.MachineLimits,
	config.Safeguards)

// joinTemplate holds the configuration of this node from which the flags of a new node are derived. It is immutable.
type joinTemplate struct {
	values   map[string]string // the values of all flags
	given    map[string]string // the values of the flags that are set
	loopback bool              // other nodes reach this node through a loopback address
}

// JoinOptions returns the function for server.ClusterConfig.JoinOptions, given the flags of a node. loopback is true if
// other nodes reach that node through a loopback address.
func JoinOptions(flags *pflag.FlagSet, loopback bool) func(suggest.Members) []string {
	t := &joinTemplate{values: map[string]string{}, given: map[string]string{}, loopback: loopback}
	flags.VisitAll(func(f *pflag.Flag) {
		t.values[f.Name] = f.Value.String()
		if f.Changed {
			t.given[f.Name] = f.Value.String()
		}
	})
	return t.options
}

// options returns the flags with which a new node runs like the members. If all members share one loopback address, so
// does the new node, and it can use this node's certificates. Otherwise it needs its own address and files, which are
// placeholders. A data directory is never shared.
func (t *joinTemplate) options(members suggest.Members) []string {
	sameAddress := t.loopback && members.SameHost
	options := t.addressOptions(sameAddress)
	if members.Persistent || t.values["dir"] != "" {
		options = append(options, "--dir", "DATA_DIR")
	}
	if !members.Persistent && t.given["appendonly"] == "no" {
		options = append(options, "--appendonly", "no")
	}
	if members.Zoned {
		options = append(options, "--zone", "ZONE")
	}
	// A cluster without disks forgets its settings when it stops, and the new node might bootstrap the next one.
	if policy, ok := t.given["maxmemory-policy"]; ok && !members.Persistent {
		options = append(options, "--maxmemory-policy", policy)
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
	case sameAddress && t.values["advertise"] != "":
		options = []string{"--advertise", t.values["advertise"]}
	case sameAddress && allInterfaces:
		options = []string{"--advertise", "127.0.0.1"}
	case !sameAddress && (allInterfaces || t.values["advertise"] != ""):
		options = []string{"--advertise", "ADDRESS"}
	}
	switch {
	case !sameAddress && !allInterfaces:
		options = append([]string{"--bind", "ADDRESS"}, options...)
	case hasBind:
		options = append([]string{"--bind", bind}, options...)
	}
	tlsPort := t.values["tls-port"]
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
	tlsDir, secretFile := t.values["tls-dir"], t.values["cluster-secret-file"]
	clusterTLS := strings.EqualFold(t.values["tls-cluster"], "yes")
	add := func(flag, path, placeholder string) {
		if sameAddress && path != "" {
			placeholder = cli.AbsPath(path)
		}
		options = append(options, flag, placeholder)
	}
	switch {
	case tlsDir != "":
		add("--tls-dir", tlsDir, "TLS_DIR")
	case t.values["tls-cert"] != "":
		add("--tls-cert", t.values["tls-cert"], "NODE_CERT_FILE")
		add("--tls-key", t.values["tls-key"], "NODE_KEY_FILE")
		add("--tls-ca", t.values["tls-ca"], "NODE_CA_FILE")
	case t.values["insecure"] == "true" && !clusterTLS:
		options = append(options, "--insecure")
	}
	if clusterTLS {
		options = append(options, "--tls-cluster", "yes")
	}
	for _, name := range []string{
		"cert-file", "key-file", "client-cert-file", "client-key-file", "ca-cert-file", "ca-cert-dir",
	} {
		if path := t.values["tls-"+name]; path != "" && tlsDir == "" {
			add("--tls-"+name, path, strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
		}
	}
	if t.values["tls-name"] != "" {
		options = append(options, "--tls-name", t.values["tls-name"])
	}
	if t.values["cluster-secret"] != "" || secretFile != "" || !t.loopback && tlsDir == "" {
		add("--cluster-secret-file", secretFile, "SECRET_FILE")
	}
	return options
}
