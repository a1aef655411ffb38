package server

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway"
)

// ListenInfo returns where the node accepts client connections.
func (n *Node) ListenInfo() gateway.ListenInfo { return n.listeners.ListenInfo }

// listen opens the client sockets, and fills in the host of an isolated node. Unless the operating system chose the
// client port, it also fills in the other ports that cfg.DerivedPorts lists.
func listen(cfg *Config) (*gateway.Listeners, error) {
	tlsPort, _ := strconv.Atoi(cfg.Settings["tls-port"]) // config validation rejects invalid ports
	l, err := gateway.Listen(gateway.ListenConfig{
		Network: cfg.Network, Bind: cfg.Bind, Port: cfg.Port, PortExplicit: cfg.PortExplicit,
		TLSPort: tlsPort, TLSOnly: cfg.TLSOnly,
		ClusterModePort:       cfg.ClusterModePort,
		DeriveClusterModePort: slices.Contains(cfg.DerivedPorts, "cluster-mode-port"),
		ClusterModeTLS:        strings.EqualFold(cfg.Settings["tls-cluster"], "yes"),
		ClusterEnabled:        cfg.ClusterEnabled,
		Socket:                cfg.Settings["unixsocket"], SocketPerm: cfg.Settings["unixsocketperm"],
	})
	if err != nil {
		return nil, err
	}
	if c := cfg.Cluster; c.Isolated {
		c.Host = l.Hosts[0]
		if net.ParseIP(c.Host).IsUnspecified() {
			c.Host = "127.0.0.1"
		}
	}
	if !l.FixedPort {
		return l, nil
	}
	if err := cfg.deriveInternalPorts(l); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// deriveInternalPorts fills in the console and peer ports that c.DerivedPorts lists.
func (c *Config) deriveInternalPorts(l *gateway.Listeners) (err error) {
	ports := map[string]*int{"console-port": &c.Console.Port}
	if !c.Cluster.Isolated {
		ports["gossip-port"], ports["actor-port"], ports["peer-port"] =
			&c.Cluster.GossipPort, &c.Cluster.ActorPort, &c.Cluster.PeerPort
	}
	for _, flag := range c.DerivedPorts {
		if port := ports[flag]; port != nil {
			if *port, err = l.DerivePort(flag, c.internalHost(l.Hosts)); err != nil {
				return err
			}
		}
	}
	c.Console.Explicit = c.Console.Explicit || slices.Contains(c.DerivedPorts, "console-port")
	return nil
}

// internalHost returns the bound host on which the node listens for peers and serves the console.
func (c *Config) internalHost(hosts []string) string {
	if slices.Contains(hosts, c.Cluster.Host) {
		return c.Cluster.Host
	}
	return hosts[0]
}

// acceptClients starts accepting clients on all listeners.
func (n *Node) acceptClients() error {
	tls := gateway.TLSConfig{Certs: n.Settings.TLS(), MaxHandshakes: n.files.Handshakes, Logger: n.log}
	return n.listeners.Serve(n.driver, &n.Server.Ports, tls)
}

// refuseClients closes all listening sockets, so that new clients connect to another node.
func (n *Node) refuseClients() {
	n.listeners.Close()
	n.driver.CloseListeners()
}
