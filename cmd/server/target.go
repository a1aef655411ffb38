package server

import (
	"net"
	"slices"

	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// clientTarget returns the address at which a client reaches this node, and the files that it needs for TLS. It
// prefers a port without TLS, because that needs no files.
func clientTarget(l *gateway.ListenInfo, cfg *Config) suggest.Target {
	if l.Port == 0 && l.TLSPort == 0 {
		return suggest.Target{Socket: l.Socket}
	}
	t := suggest.Target{Host: l.Hosts[0], Port: l.Port}
	if net.ParseIP(t.Host).IsUnspecified() || slices.Contains(l.Hosts, cfg.Cluster.Host) {
		t.Host = cfg.Cluster.Host
	}
	if l.Port == 0 {
		t.Port, t.TLS, t.Files = l.TLSPort, true, cfg.ClientFiles
	}
	return t
}

// joinCommand returns the command that adds a node like the current members, or "" if this node is isolated.
func (n *Node) joinCommand(c *ClusterConfig) string {
	if c.Isolated {
		return ""
	}
	topo, members := n.cluster.Topology(), suggest.Members{SameHost: true}
	for i := range topo.Members {
		m := &topo.Members[i]
		members.SameHost = members.SameHost && m.Host == c.Host
		members.Persistent = members.Persistent || m.DiskID != 0 && !m.Witness
		members.Zoned = members.Zoned || m.Zone != ""
	}
	var options []string
	if c.JoinOptions != nil {
		options = c.JoinOptions(members)
	}
	gossipPort, _ := n.cluster.Ports()
	return suggest.Join(topo.ClusterName, c.Host, gossipPort, options)
}

// Target returns how a client reaches this node, for the commands that the node suggests.
func (n *Node) Target() suggest.Target {
	if n.Server == nil {
		return suggest.Target{}
	}
	return n.Server.Target()
}

// withTarget wraps notify so that suggested commands in each message include this node's address. It returns nil if
// notify is nil.
func (n *Node) withTarget(notify func(string)) func(string) {
	if notify == nil {
		return nil
	}
	return func(text string) { notify(n.Target().Complete(text)) }
}
