package cluster

import (
	"cmp"
	"net/netip"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
)

// The functions in this file choose the address of a member that is advertised to a client.

// advertisedPort returns the port of m that is of the same kind as the port that the client connected to. If m has no
// separate cluster-mode port, its only client port serves cluster-mode clients.
func advertisedPort(s *session.Session, m *topology.Member) int {
	switch ports := &s.Server.Ports; {
	case s.Port == &ports.Secure && m.Announced.TLSPort != 0:
		return int(m.Announced.TLSPort)
	case s.Port.ClusterMode && s.Port.TLS == ports.ClusterMode.TLS:
		return cmp.Or(int(m.Announced.ClusterModePort), m.ClusterModePort, m.ClientPort)
	}
	return cmp.Or(int(m.Announced.ClientPort), m.ClientPort)
}

// advertisedIP returns the address of m. If the nodes know each other by loopback addresses, they all run on the
// machine that the client connected to, so a remote client is given that machine's address.
func advertisedIP(s *session.Session, m *topology.Member) string {
	addr, _ := netip.ParseAddr(m.Host) // a host name fails to parse and is treated as non-loopback
	if local, err := netip.ParseAddrPort(s.Conn.Local); err == nil && addr.IsLoopback() && !local.Addr().IsLoopback() {
		return cmp.Or(m.Announced.IP, local.Addr().Unmap().String())
	}
	return cmp.Or(m.Announced.IP, m.Host)
}

func (h *handlers) endpointType(s *session.Session) string {
	return h.settings.Value("cluster-preferred-endpoint-type")
}

// advertisedHost returns the host name of m if it has one and host names are preferred, and its address otherwise.
func (h *handlers) advertisedHost(s *session.Session, m *topology.Member) string {
	if m.Announced.Hostname != "" && h.endpointType(s) == "hostname" {
		return m.Announced.Hostname
	}
	return advertisedIP(s, m)
}

// advertisedEndpoint is like advertisedHost, but for cluster-mode clients. An empty result tells the client to reuse
// the host that it is connected to.
func (h *handlers) advertisedEndpoint(s *session.Session, m *topology.Member) string {
	if h.endpointType(s) == "unknown-endpoint" {
		return ""
	}
	return h.advertisedHost(s, m)
}
