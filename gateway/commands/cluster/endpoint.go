package cluster

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/session"
)

// The functions in this file choose which of a member's addresses to advertise to a client.

// advertisedPort returns m's counterpart of the port that the client connected to (main, TLS or cluster-mode). A port
// that m announces takes precedence. If m has no separate cluster-mode port, its client port also serves cluster-mode
// clients.
func advertisedPort(s *session.Session, m *topology.Member) int {
	switch ports := &s.Server.Ports; {
	case s.Port == &ports.Secure && m.Announced.TLSPort != 0:
		return int(m.Announced.TLSPort)
	case s.Port.ClusterMode && s.Port.TLS == ports.ClusterModePort.TLS:
		return cmp.Or(int(m.Announced.ClusterModePort), m.ClusterModePort, m.ClientPort)
	}
	return cmp.Or(int(m.Announced.ClientPort), m.ClientPort)
}

// advertisedIP returns the IP address at which the client can reach m. An IP address that m announces takes precedence.
// A member with a loopback address runs on the same host as this node, so a remote client is given the address that it
// already connected to.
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

// advertisedEndpoint returns the host that a cluster-mode client should use to reach m. An empty result tells the
// client to reuse the host that it is connected to.
func (h *handlers) advertisedEndpoint(s *session.Session, m *topology.Member) string {
	if h.endpointType(s) == "unknown-endpoint" {
		return ""
	}
	return h.advertisedHost(s, m)
}

// RedirectAddress returns the implementation of session.Server.RedirectAddress, which agrees with CLUSTER SLOTS.
func RedirectAddress(settings *config.Store) func(*session.Session, *topology.Member) string {
	h := &handlers{settings: settings}
	return func(s *session.Session, m *topology.Member) string {
		return fmt.Sprintf("%s:%d", h.advertisedEndpoint(s, m), advertisedPort(s, m))
	}
}
