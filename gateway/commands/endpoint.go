package commands

import (
	"cmp"
	"net/netip"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// Where a client is told that a member is.

// portOf is where a client of a port finds the same one of a member. A member that knows no port for a Redis Cluster is
// a node of one at its only port.
func advertisedPort(s *session.Session, m *topology.Member) int {
	switch ports := &s.Server.Ports; {
	case s.Port == &ports.Secure && m.Announced.TLSPort != 0:
		return int(m.Announced.TLSPort)
	case s.Port.ClusterMode && s.Port.TLS == ports.ClusterMode.TLS:
		return cmp.Or(int(m.Announced.ClusterModePort), m.ClusterModePort, m.ClientPort)
	}
	return cmp.Or(int(m.Announced.ClientPort), m.ClientPort)
}

// ipOf returns a member's address. Nodes that know each other by a loopback address are on the machine that the client has come to.
func advertisedIP(s *session.Session, m *topology.Member) string {
	addr, _ := netip.ParseAddr(m.Host) // a name is no loopback address
	if local, err := netip.ParseAddrPort(s.Conn.Local); err == nil && addr.IsLoopback() && !local.Addr().IsLoopback() {
		return cmp.Or(m.Announced.IP, local.Addr().Unmap().String())
	}
	return cmp.Or(m.Announced.IP, m.Host)
}

func endpointType(s *session.Session) string {
	return s.Server.Config.Value("cluster-preferred-endpoint-type")
}

// hostOf returns a member's name if it has one and names are preferred, else its address.
func advertisedHost(s *session.Session, m *topology.Member) string {
	if m.Announced.Hostname != "" && endpointType(s) == "hostname" {
		return m.Announced.Hostname
	}
	return advertisedIP(s, m)
}

// endpointOf is hostOf for clients of a Redis Cluster. "" tells them to use the host that they have asked.
func advertisedEndpoint(s *session.Session, m *topology.Member) string {
	if endpointType(s) == "unknown-endpoint" {
		return ""
	}
	return advertisedHost(s, m)
}

// writeSlotsNode writes a member for CLUSTER SLOTS: its endpoint, port and identity, and its other addresses.
func writeSlotsNode(s *session.Session, w *reply.Writer, m *topology.Member) {
	endpoint := advertisedEndpoint(s, m)
	if w.Array(4); endpoint == "" {
		w.Null()
	} else {
		w.BulkString(endpoint)
	}
	w.Int(int64(advertisedPort(s, m)))
	w.BulkString(m.ID)
	var metadata []string
	for _, pair := range [][]string{{"ip", advertisedIP(s, m)}, {"hostname", m.Announced.Hostname}} {
		if pair[1] != "" && pair[1] != endpoint {
			metadata = append(metadata, pair...)
		}
	}
	w.Map(len(metadata) / 2)
	writeStrings(w, metadata...)
}
