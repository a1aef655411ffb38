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

	"github.com/troupedb/troupe/actors/auth"
)

const (
	// discoverEvery is between two rounds of looking around on this machine.
	discoverInterval = 200 * time.Millisecond
	// strangerFor is how long a port that does not count is not asked again.
	ignorePortFor = 10 * time.Second
)

// Discover finds the other nodes on this machine, on the discovery ports of loopback,
// and settles who founds the cluster; doc.go says by what rule. It returns either
// where a cluster is that this node can be a member of, or that this node is to
// found one: then nobody else on this machine does until SetClusterID or Shutdown.
// A node that knows its cluster only looks around, and finds what it finds.
func (m *Membership) Discover(ctx context.Context) (addrs []string, bootstrap bool, err error) {
	if m.conf.Isolated {
		return nil, true, nil
	}
	scanner := &portScanner{m: m, ports: map[int]*portState{}}
	ticker := time.NewTicker(discoverInterval)
	defer ticker.Stop()
	logged := ""
	for {
		undecided := scanner.scan()
		if addrs = m.bootstrappedAddrs(); len(addrs) > 0 || m.admission.clusterID() != "" {
			return addrs, false, nil
		}
		waitFor := undecided
		if lower := m.precedingNode(); lower != "" {
			waitFor = lower
		}
		if waitFor == "" && m.conf.Witness {
			waitFor = "a node that keeps keys"
		}
		if waitFor == "" {
			if scanner.tryClaimBootstrap() {
				return nil, true, nil
			}
			waitFor = "a port that was just taken"
		}
		if logged != waitFor {
			logged = waitFor
			m.logs.logger.Info("waiting for another node on this machine to found the cluster", "node", waitFor)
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

// withCluster returns where the living members are that know their cluster; of
// another one than this node's they cannot be.
func (m *Membership) bootstrappedAddrs() (addrs []string) {
	for _, member := range m.alivePeers() {
		if member.ClusterID != "" {
			addrs = append(addrs, member.GossipAddr())
		}
	}
	return addrs
}

// lower names a living member that comes before this node in founding a cluster.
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

// lookout is one Discover's view of the gossip ports on this machine.
type portScanner struct {
	m     *Membership
	ports map[int]*portState
}

// sighting is what was last seen at a port.
type portState struct {
	failingSince time.Time // when it first gave no sensible answer
	ignoredAt    time.Time // when it was found not to count; zero: it may
}

// loopback returns the address at which this node looks for other nodes on this machine.
func (c *Config) loopback() string {
	if ip := net.ParseIP(c.Bind); ip.IsLoopback() {
		return c.Bind
	}
	return "127.0.0.1"
}

// round asks at every port that is not known, in their order, and returns one that
// may yet turn out to be a node.
func (l *portScanner) scan() (undecided string) {
	for port := l.m.conf.BasePort; port < l.m.conf.BasePort+PortSpan; port++ {
		if l.m.ctx.Err() != nil || l.isKnownPort(port) {
			continue
		}
		addr := net.JoinHostPort(l.m.conf.loopback(), strconv.Itoa(port))
		if l.probe(port, addr) && undecided == "" {
			undecided = "whoever is at " + addr
		}
	}
	return undecided
}

// known tells whether a port is this node's or a living member's on this machine,
// for gossip or anything else.
func (l *portScanner) isKnownPort(port int) bool {
	self := l.m.Self()
	for _, m := range append(l.m.alivePeers(), self) {
		local := m.Addr == self.Addr || net.ParseIP(m.Addr).IsLoopback()
		if local && slices.Contains([]int{m.GossipPort, m.DiscoveryPort, m.ActorPort, m.PeerPort, m.ClientPort}, port) {
			return true
		}
	}
	return port == l.m.port
}

// open asks at a port and tells whether what is there may be a node that has not
// answered yet.
func (l *portScanner) probe(port int, addr string) bool {
	s := l.ports[port]
	now := time.Now()
	if s != nil && !s.ignoredAt.IsZero() && now.Sub(s.ignoredAt) < ignorePortFor {
		return false
	}
	err := l.m.joinOne(addr)
	var refusal *Refusal
	switch {
	case err == nil, errors.Is(err, ErrNoNode), errors.Is(err, ErrSelf):
		delete(l.ports, port)
		return false
	case s == nil:
		s = &portState{failingSince: now}
		l.ports[port] = s
	}
	definite := errors.As(err, &refusal) || errors.Is(err, auth.ErrMismatch)
	if !definite && time.Since(s.failingSince) < l.m.conf.Timing.DiscoveryTimeout {
		return true
	}
	switch {
	case !s.ignoredAt.IsZero(): // It has been logged.
	case errors.Is(err, auth.ErrMismatch):
		l.m.logs.logger.Warn("not joining a node on this machine", "address", addr, "reason", err)
	default:
		l.m.logs.logger.Info("a program on this machine has a gossip port and is no node of this cluster", "address", addr, "reason", err)
	}
	s.ignoredAt = time.Now()
	return false
}

// found makes this node the one that founds the cluster, if nobody comes before it.
// It holds every lower port that is free until there is a cluster: so whoever
// starts meanwhile comes after this node. A port that it can neither hold nor
// knows to be a stranger's was taken this moment, by somebody who comes first.
func (l *portScanner) tryClaimBootstrap() bool {
	m := l.m
	var reserved []net.Listener
	for port := m.conf.BasePort; port < min(m.localPort(), m.conf.BasePort+PortSpan); port++ {
		listener, err := net.Listen("tcp", net.JoinHostPort(m.conf.Bind, strconv.Itoa(port)))
		if err == nil {
			reserved = append(reserved, listener)
			continue
		}
		if s := l.ports[port]; (s == nil || s.ignoredAt.IsZero()) && !l.isKnownPort(port) {
			closeAll(reserved)
			return false
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// Who had a lower port before it could be held, or a cluster, has joined by now,
	// or was found by the round before.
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
