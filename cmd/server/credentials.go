package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/gateway/node/credentials"
)

// loadTLS loads and verifies the node's certificates.
func (n *Node) loadTLS(ctx context.Context, cfg *Config) error {
	usage := certs.Usage{Clients: n.listeners.UsesTLS(), Nodes: cfg.Cluster.TLS, Hosts: []string{cfg.Cluster.Host}}
	if usage.Nodes != nil { // A joining node dials the IP address that it learns from gossip.
		ips, err := cfg.Network.LookupIP(ctx, cfg.Cluster.Host)
		if err != nil {
			return fmt.Errorf("--advertise: %w", err)
		}
		usage.Hosts = append(usage.Hosts, ips[0].String())
	}
	if err := n.Settings.LoadTLS(usage); err != nil {
		return fmt.Errorf("--%w", err) // The error starts with the name of a flag.
	}
	return nil
}

// nodeTLS returns the certificates for connections between nodes, or nil if those are not encrypted.
func (n *Node) nodeTLS(cfg *Config) *certs.Source {
	if cfg.Cluster.TLS == nil {
		return nil
	}
	return n.Settings.TLS()
}

// withCurrentTLS returns a copy of the startup settings with the current tls-* settings. A node that rejoins without a
// restart needs them, because the cluster may no longer accept the certificates that the process started with.
func (n *Node) withCurrentTLS(startup map[string]string) map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, startup)
	for _, p := range n.Settings.Get([][]byte{[]byte("tls-*")}) {
		if p.Name != "tls-port" { // The startup value is 0 if --port serves TLS.
			settings[p.Name] = p.Value
		}
	}
	return settings
}

func (n *Node) watchCredentials(cfg *Config) {
	n.credentials = credentials.Start(credentials.Options{
		Clock: n.Server.Clock, Topology: n.Server.Topology, Peers: n.peers, Samples: n.Server.Samples,
		Settings: n.Settings, Logger: cmp.Or(n.log, slog.Default()), Secret: cfg.Cluster.Secret,
	})
}
