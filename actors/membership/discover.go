package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
)

const (
	// discoverInterval is the time between scans of the local discovery ports.
	discoverInterval = 200 * time.Millisecond
	// portIgnoreDuration is how long a port is skipped after its listener turns out not to be a compatible node.
	portIgnoreDuration = 10 * time.Second
)

// Discover finds other nodes on this machine through the loopback discovery ports, and decides which node bootstraps
// the cluster, using the rules in the package comment. It returns either the addresses of a cluster that this node can
// join, or bootstrap = true. In the latter case no other node on this machine bootstraps until SetClusterID or Shutdown
// is called. A node that already knows its cluster ID scans once and returns whatever it finds.
func (m *Membership) Discover(ctx context.Context) (addrs []string, bootstrap bool, err error) {
	scanner := &portScanner{m: m, ports: map[int]*portState{}}
	ticker := time.NewTicker(discoverInterval)
	defer ticker.Stop()
	loggedWaitFor := ""
	for {
		undecided := scanner.scan()
		if addrs = m.bootstrappedAddrs(); len(addrs) > 0 || m.admission.clusterID() != "" {
			return addrs, false, nil
		}
		waitFor := undecided
		if preceding := m.precedingNode(); preceding != "" {
			waitFor = preceding
		}
		if waitFor == "" && m.conf.Witness {
			waitFor = "a data node"
		}
		if waitFor == "" {
			if scanner.tryClaimBootstrap() {
				return nil, true, nil
			}
			waitFor = "a node that has just opened a discovery port"
		}
		if loggedWaitFor != waitFor {
			loggedWaitFor = waitFor
			m.logs.logger.Info("waiting for another local node to bootstrap the cluster", "node", waitFor)
		}
		select {
		case <-ctx.Done():
			return nil, false, fmt.Errorf("waiting for %s: %w", waitFor, ctx.Err())
		case <-m.ctx.Done():
			return nil, false, errShutDown
		case <-ticker.C:
		}
	}
}

// bootstrappedAddrs returns the gossip addresses of the live members that know their cluster ID. Admission guarantees
// that they do not belong to a different cluster.
func (m *Membership) bootstrappedAddrs() (addrs []string) {
	for _, member := range m.alivePeers() {
		if member.ClusterID != "" {
			addrs = append(addrs, member.GossipAddr())
		}
	}
	return addrs
}

// precedingNode returns the name and address of a live member that takes precedence over this node in bootstrapping, or
// "" if there is none.
func (m *Membership) precedingNode() string {
	for _, member := range m.alivePeers() {
		if member.localPort() < m.localPort() && !member.Witness {
			return member.Name + " at " + member.GossipAddr()
		}
	}
	return ""
}

func (m *Membership) localPort() int { return cmp.Or(m.conf.discoveryPort, m.port) }

func (m *Membership) alivePeers() (alive []Member) {
	for _, member := range m.Members() {
		if member.Status == Alive && member.Name != m.conf.Name {
			alive = append(alive, member)
		}
	}
	return alive
}

// portScanner holds the state of the local discovery ports during one call to Discover.
type portScanner struct {
	m     *Membership
	ports map[int]*portState
}

// portState is what the scanner last observed at a port.
type portState struct {
	failingSince time.Time // when the port first failed to give a valid response
	ignoredAt    time.Time // when the listener was found not to be a compatible node, or zero
}

// loopback returns the address at which this node looks for other nodes on this machine.
func (c *Config) loopback() string {
	if ip := net.ParseIP(c.Bind); ip.IsLoopback() {
		return c.Bind
	}
	return "127.0.0.1"
}

// scan probes every unknown port in order. It returns a description of the first listener that may still turn out to be
// a node, or "" if there is none.
func (s *portScanner) scan() (undecided string) {
	for port := s.m.conf.BasePort; port < s.m.conf.BasePort+PortSpan; port++ {
		if s.m.ctx.Err() != nil || s.isKnownPort(port) {
			continue
		}
		addr := net.JoinHostPort(s.m.conf.loopback(), strconv.Itoa(port))
		if s.probe(port, addr) && undecided == "" {
			undecided = "the process at " + addr
		}
	}
	return undecided
}

// isKnownPort reports whether this node or a live member on this machine uses port, for any purpose.
func (s *portScanner) isKnownPort(port int) bool {
	self := s.m.Self()
	for _, m := range append(s.m.alivePeers(), self) {
		local := m.Addr == self.Addr || net.ParseIP(m.Addr).IsLoopback()
		if local && slices.Contains([]int{m.GossipPort, m.DiscoveryPort, m.ActorPort, m.PeerPort, m.ClientPort}, port) {
			return true
		}
	}
	return port == s.m.port
}

// probe tries to join through a port, and reports whether the listener may be a node that has not responded yet.
func (s *portScanner) probe(port int, addr string) bool {
	state := s.ports[port]
	now := time.Now()
	if state != nil && !state.ignoredAt.IsZero() && now.Sub(state.ignoredAt) < portIgnoreDuration {
		return false
	}
	err := s.m.joinOne(addr)
	var refusal *Refusal
	switch {
	case err == nil, errors.Is(err, ErrNoNode), errors.Is(err, ErrSelf):
		delete(s.ports, port)
		return false
	case state == nil:
		state = &portState{failingSince: now}
		s.ports[port] = state
	}
	rejected := errors.As(err, &refusal) || errors.Is(err, nodeauth.ErrMismatch)
	if !rejected && time.Since(state.failingSince) < s.m.conf.Timing.DiscoveryTimeout {
		return true
	}
	switch {
	case !state.ignoredAt.IsZero(): // already logged
	case errors.Is(err, nodeauth.ErrMismatch):
		s.m.logs.logger.Warn("not joining local node", "address", addr, "reason", err)
	default:
		s.m.logs.logger.Info("ignoring discovery port: listener is not a node of this cluster", "address", addr,
			"reason", err)
	}
	state.ignoredAt = time.Now()
	return false
}

// tryClaimBootstrap claims the right to bootstrap the cluster, and reports whether it succeeded. It reserves every free
// lower port until the cluster exists, so that nodes that start in the meantime get a higher port. The claim fails if
// an unknown listener holds a lower port, because that may be a new node that takes precedence.
func (s *portScanner) tryClaimBootstrap() bool {
	m := s.m
	var reserved []net.Listener
	for port := m.conf.BasePort; port < min(m.localPort(), m.conf.BasePort+PortSpan); port++ {
		listener, err := m.conf.Network.Listen("tcp", net.JoinHostPort(m.conf.Bind, strconv.Itoa(port)))
		if err == nil {
			reserved = append(reserved, listener)
			continue
		}
		if state := s.ports[port]; (state == nil || state.ignoredAt.IsZero()) && !s.isKnownPort(port) {
			closeAll(reserved)
			return false
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// Check the members again. By now, any node that holds a lower port or knows a cluster ID has either contacted this
	// node or been found by the previous scan.
	if m.shutDown || m.precedingNode() != "" || len(m.bootstrappedAddrs()) > 0 {
		closeAll(reserved)
		return false
	}
	m.releasePorts()
	m.reservedPorts = reserved
	return true
}

func closeAll(listeners []net.Listener) {
	for _, listener := range listeners {
		_ = listener.Close()
	}
}
