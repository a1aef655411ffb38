package nodecmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// This file lets a node start from a configuration file written for Valkey or for a Redis version other than 8.8. The
// directives and values that are specific to those servers are called foreign.
//
// Every directive of Redis 2.8 to 8.8 and of Valkey 8 and 9 is applied, reported as having no effect, or rejected
// because ignoring it would be unsafe. The names were taken from CONFIG GET on those servers.

// directiveAliases maps alternative names of a directive to the name of its flag.
var directiveAliases = map[string]string{
	"loglevel":          "log-level",
	"availability-zone": "zone",
	"primaryauth":       "masterauth",
	"primaryuser":       "masteruser",
}

// foreignDirectives lists the foreign directives that Troupe does not implement, grouped by the reason that is reported
// to the operator.
var foreignDirectives = []struct {
	reason string
	names  []string
	// safeValue, if set, is the only value that can be ignored. Any other value stops the node from starting.
	safeValue string
}{
	{reason: "it was removed before Redis 7.0", names: []string{
		"list-max-ziplist-entries", "list-max-ziplist-value", "lua-replicate-commands", "gopher-enabled",
	}},
	{reason: "scripts never have getfenv, setfenv or newproxy", names: []string{
		"lua-enable-deprecated-api", "lua-enable-insecure-api",
	}},
	{reason: "log timestamps have a fixed format", names: []string{"log-timestamp-format"}},
	{reason: "it tunes an implementation detail of Redis or Valkey", names: []string{
		"active-defrag-cycle-us", "events-per-io-thread", "hash-seed",
		"min-io-threads-avoid-copy-reply",
		"min-string-size-avoid-copy-reply", "min-string-size-avoid-copy-reply-threaded", "prefetch-batch-max-size",
		"rdb-version-check", "debug-context", "enable-debug-assert",
	}},
	{reason: "Troupe always identifies itself as Redis", names: []string{"extended-redis-compatibility"}},
	{reason: "Troupe replicates between its nodes with its own protocol", names: []string{
		"dual-channel-replication-enabled", "repl-rdb-channel",
	}},
	{reason: "Troupe manages membership, failover and slot migration with its own protocol", names: []string{
		"cluster-blacklist-ttl", "cluster-config-save-behavior", "cluster-manual-failover-timeout",
		"cluster-ping-interval", "cluster-slot-migration-log-max-len", "cluster-slot-migration-max-archived-tasks",
		"cluster-slot-migration-sync-buffer-drain-timeout", "slot-migration-max-failover-repl-bytes",
	}},
	{reason: "there are always 16 databases", names: []string{"cluster-databases"}},
	{reason: "use cluster-announce-ip and cluster-announce-port to set the address that clients see", names: []string{
		"cluster-announce-client-ipv4", "cluster-announce-client-ipv6", "cluster-announce-client-port",
		"cluster-announce-client-tls-port",
	}},
	{reason: "Troupe does not support RDMA or Multipath TCP", names: []string{
		"mptcp", "repl-mptcp", "rdma-bind", "rdma-completion-vector", "rdma-port", "rdma-rx-size",
	}},
	{reason: "certificate files are reloaded whenever they change", names: []string{"tls-auto-reload-interval"}},

	{reason: "Troupe has no import mode; use `troupe import` instead", safeValue: "no", names: []string{"import-mode"}},
	{reason: "clients use RESP2 until they send HELLO", safeValue: "2", names: []string{"client-default-resp"}},
	{reason: "the socket belongs to the group that the node runs as", safeValue: `""`, names: []string{
		"unixsocketgroup",
	}},
}

// foreignValues lists, by directive, the values that only newer servers accept, each with Troupe's closest equivalent.
var foreignValues = map[string]map[string]string{
	"log-format":         {"legacy": "text", "logfmt": "text"},
	"repl-diskless-load": {"flush-before-load": "disabled"},
	"search-on-timeout":  {"return": "fail"},
	"search-on-oom":      {"return": "fail", "ignore": "fail"},
	// A node always hands off its shards before it stops, which is what this option requests in Valkey.
	"shutdown-on-sigint":  {"failover": "default"},
	"shutdown-on-sigterm": {"failover": "default"},
}

// closestArgs returns a directive's arguments, with each foreign value replaced by the closest supported value.
func closestArgs(name string, args []string) []string {
	closest := make([]string, len(args))
	for i, arg := range args {
		closest[i] = cmp.Or(foreignValues[cmp.Or(directiveAliases[name], name)][strings.ToLower(arg)], arg)
	}
	return closest
}

// foreignFlag is the pflag.Value for a directive in foreignDirectives. It validates its argument and discards it.
type foreignFlag struct {
	reason, safeValue string
}

func (foreignFlag) String() string { return "" }
func (foreignFlag) Type() string   { return "string" }

func (f foreignFlag) Set(value string) error {
	if f.safeValue == "" || strings.EqualFold(value, strings.Trim(f.safeValue, `"`)) {
		return nil
	}
	return errors.New("only " + f.safeValue + " is supported: " + f.reason)
}

// addForeignFlags adds a hidden flag for each directive in foreignDirectives.
func addForeignFlags(f *pflag.FlagSet) {
	for _, group := range foreignDirectives {
		for _, name := range group.names {
			f.VarPF(foreignFlag{group.reason, group.safeValue}, name, "", "`value`").Hidden = true
		}
	}
}

// usesChangeLog reports whether the node logs every change to disk. value returns the value of a flag.
//
// Save points in a directory imply the log, because a cluster of several nodes cannot restart from their snapshots.
func usesChangeLog(value func(name string) string) bool {
	save := strings.TrimSpace(value("save"))
	persists := value("appendonly") == "yes" || save != "" && save != noSave
	return persists && value("dir") != "" && value("witness") != "true"
}

// flagValues returns a function that returns the value of a flag.
func flagValues(flags *pflag.FlagSet) func(name string) string {
	return func(name string) string { return flags.Lookup(name).Value.String() }
}

// conditionalFlags lists the flags that have an effect only in combination with other settings.
var conditionalFlags = []struct {
	names  []string
	reason string
	// applies reports whether the flags have an effect. value returns the value of a flag.
	applies func(value func(name string) string) bool
}{
	{
		names: []string{
			"zone", "gossip-port", "actor-port", "peer-port",
			"advertise", "tls-cert", "tls-key", "tls-ca", "tls-name", "insecure", "replace-after", "rebalance-min-ops",
			"placement", "replica-spread", "cluster-secret", "cluster-secret-file",
		},
		reason:  "the node is isolated, so there are no other nodes",
		applies: func(value func(string) string) bool { return value("isolated") != "true" },
	},
	{
		names:   []string{"appendfsync", "auto-aof-rewrite-percentage", "auto-aof-rewrite-min-size"},
		reason:  "appendonly is no",
		applies: usesChangeLog,
	},
	{
		names:   []string{"appendonly"},
		reason:  `a node with a directory logs every change, unless save "" is set too`,
		applies: func(value func(string) string) bool { return value("appendonly") == "yes" || !usesChangeLog(value) },
	},
	{
		names:   []string{"appendonly", "save", "dbfilename"},
		reason:  "a witness stores no keys",
		applies: func(value func(string) string) bool { return value("witness") != "true" },
	},
	{
		names:   []string{"unixsocketperm"},
		reason:  "unixsocket is not set",
		applies: func(value func(string) string) bool { return value("unixsocket") != "" },
	},
	{
		names:   []string{"syslog-ident", "syslog-facility"},
		reason:  "syslog-enabled is not set",
		applies: func(value func(string) string) bool { return strings.EqualFold(value("syslog-enabled"), "yes") },
	},
	{
		names:  []string{"tls-cert-file", "tls-key-file", "tls-auth-clients", "tls-auth-clients-user"},
		reason: "TLS is off, because none of tls-port, tls-dir, tls-cluster and tls-replication is set",
		applies: func(value func(string) string) bool {
			return value("tls-dir") != "" || value("tls-port") != "" && value("tls-port") != "0" ||
				strings.EqualFold(value("tls-cluster"), "yes") || strings.EqualFold(value("tls-replication"), "yes")
		},
	},
}

// ineffectiveFlags returns a message for each foreign or conditional flag that was given and has no effect.
func ineffectiveFlags(flags *pflag.FlagSet) (notes []string) {
	report := func(names []string, reason string) {
		for _, name := range names {
			if f := flags.Lookup(name); f.Changed {
				notes = append(notes, fmt.Sprintf("%s has no effect: %s", flagOrigin(f), reason))
			}
		}
	}
	for _, group := range foreignDirectives {
		report(group.names, group.reason)
	}
	for _, group := range conditionalFlags {
		if !group.applies(flagValues(flags)) {
			report(group.names, group.reason)
		}
	}
	return notes
}
