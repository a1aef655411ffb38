package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// nodeNetwork connects this node to the other nodes. It owns the control port and gossip, and tracks each node's
// address and liveness.
type nodeNetwork struct {
	opts  *Options
	self  *localNode
	tasks *taskGroup
	store *store

	transport  *transport.Transport   // nil until startTransport
	gossip     *membership.Membership // nil until startGossip
	nodes      addressBook
	rejections rejections
	// joining is the ID of the cluster that this node is trying to join.
	joining atomic.Pointer[string]
}

// clusterID returns the ID of the cluster that this node belongs to or is trying to join, or "" if there is none.
func (n *nodeNetwork) clusterID() (id string) {
	id, _ = n.store.cluster()
	if joiningID := n.joining.Load(); id == "" && joiningID != nil {
		return *joiningID
	}
	return id
}

// startTransport opens the control port, which is either the configured port or the first free one in the default
// range.
func (n *nodeNetwork) startTransport() error {
	first, tries := n.opts.ActorPort, 1
	if first == 0 {
		first, tries = firstActorPort, actorPortSpan
	}
	id := n.self.id.ID
	for port := first; port < first+tries; port++ {
		var err error
		n.transport, err = transport.Start(n.opts.System, transport.Config{
			OnRejection: n.rejections.record,
			Network:     n.opts.Network, Bind: n.opts.Bind, Port: port, Advertise: n.opts.Host, ClusterID: n.clusterID,
			Self:  func() (string, uint64) { return id, n.self.incarnation },
			Epoch: n.store.epoch, Secret: n.opts.Secret, TLS: n.opts.TLS, Logger: n.opts.Logger,
		})
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, syscall.EADDRINUSE):
			return fmt.Errorf("listen for control messages on %s: %w",
				net.JoinHostPort(n.opts.Bind, strconv.Itoa(port)), err)
		}
	}
	if tries == 1 {
		return fmt.Errorf("port %d is in use: choose another with --actor-port", first)
	}
	return fmt.Errorf("no free port in the range %d to %d: choose one with --actor-port", first, first+tries-1)
}

// startGossip starts gossip. origin is the original ID of this node's cluster, or "" if it has none.
func (n *nodeNetwork) startGossip(origin string) (err error) {
	n.gossip, err = membership.Start(membership.Config{
		OnRejection: n.rejections.record,
		Network:     n.opts.Network,
		Name:        n.opts.Name, Bind: n.opts.Bind, Port: n.opts.GossipPort, BasePort: n.opts.basePort,
		Advertise: n.opts.Host, Discoverable: n.opts.Discoverable, Secret: n.opts.Secret,
		Cluster: n.opts.Cluster, ClusterID: origin, ID: n.self.id.ID, Incarnation: n.self.incarnation,
		ClientPort: n.opts.ClientPort, ActorPort: n.transport.Port(), PeerPort: n.opts.PeerPort, Zone: n.opts.Zone,
		Witness: n.opts.Witness,
		Logger:  n.opts.Logger, OnChange: n.onGossip,
	})
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) && n.opts.GossipPort != 0:
		// Serf preserves only the error's text.
		return fmt.Errorf("port %d is in use: choose another with --gossip-port", n.opts.GossipPort)
	}
	return fmt.Errorf("listen for gossip (--gossip-port): %w", err)
}

// actorAddr returns a member's control address. If the member has restarted, it prefers the address from gossip,
// because the catalog may still have the previous incarnation's.
func (n *nodeNetwork) actorAddr(m *topology.Member) string {
	host, port := m.Host, m.ActorPort
	if node, ok := n.nodes.lookup(m.ID); ok && node.Status == membership.Alive && node.Incarnation != m.Incarnation {
		port = node.ActorPort
		if net.ParseIP(host) != nil {
			host = node.Addr
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// raftAddr returns the control address for a Raft ID, or "" if it is unknown.
func (n *nodeNetwork) raftAddr(id uint64) (addr string) {
	if id == 0 {
		return ""
	}
	n.store.read(func(s *catalog.State) {
		if m := s.ByRaftID(id); m != nil {
			addr = n.actorAddr(&m.Member)
		}
	})
	if addr == "" {
		addr = n.nodes.raftAddr(id)
	}
	return addr
}

// memberAddrs returns the other members' gossip addresses according to the catalog, which includes members that gossip
// has forgotten.
func (n *nodeNetwork) memberAddrs() (addrs []string) {
	if topo := n.store.topology(); topo != nil {
		for i := range topo.Members {
			m := &topo.Members[i]
			if m.Number != topo.Self {
				addrs = append(addrs, net.JoinHostPort(m.Host, strconv.Itoa(m.GossipPort)))
			}
		}
	}
	return addrs
}

// ports implements Cluster.Ports.
func (n *nodeNetwork) ports() (gossip, actor int) {
	if n.opts.Isolated {
		return 0, 0
	}
	return n.gossip.Self().GossipPort, n.transport.Port()
}

// selfMember returns this node's description for a bootstrap or join entry.
func (n *nodeNetwork) selfMember() catalog.Member {
	capabilities := topology.Capabilities{Commands: n.opts.Commands, Witness: n.opts.Witness}
	if n.opts.Disk != nil {
		capabilities.DiskID = n.opts.Disk.ID()
	}
	gossipPort, actorPort := n.ports()
	return catalog.Member{RaftID: n.self.id.RaftID, Member: topology.Member{
		ID: n.self.id.ID, Name: n.opts.Name, Zone: n.opts.Zone, Host: n.opts.Host, Incarnation: n.self.incarnation,
		Capabilities: capabilities,
		ClientPort:   n.opts.ClientPort, Endpoints: n.opts.Endpoints, GossipPort: gossipPort,
		ActorPort: actorPort, PeerPort: n.opts.PeerPort,
	}}
}

// aliveNodes returns the sorted names of all live nodes, including the local node, and whether any of them belongs to a
// cluster.
func (n *nodeNetwork) aliveNodes() (names []string, hasCluster bool) {
	for _, m := range n.gossip.Members() {
		if m.Status == membership.Alive {
			names = append(names, m.Name)
			hasCluster = hasCluster || m.ClusterID != ""
		}
	}
	slices.Sort(names)
	return names, hasCluster
}

// unresponsiveMembers returns a comma-separated list of the members that gossip does not consider alive.
func (n *nodeNetwork) unresponsiveMembers() string {
	var names []string
	n.store.read(func(s *catalog.State) {
		for _, m := range s.Members() {
			if m.ID != n.self.id.ID && !n.nodes.alive(m.ID) {
				names = append(names, describeMember(&m.Member))
			}
		}
	})
	return strings.Join(names, ", ")
}

// isPresent reports whether a member is alive and still has its data. A member that has restarted has its data only if
// it uses a disk.
func (n *nodeNetwork) isPresent(m *catalog.Member) bool {
	node, ok := n.nodes.lookup(m.ID)
	return m.ID == n.self.id.ID ||
		ok && node.Status == membership.Alive && (node.Incarnation == m.Incarnation || m.DiskID != 0)
}

// recoveredClusterNode detects that another node has recovered this node's cluster. It returns a live node of the most
// recently recovered cluster, or nil if there is none.
func (n *nodeNetwork) recoveredClusterNode() (found *membership.Member) {
	origin, recoveries := "", 0
	n.store.read(func(s *catalog.State) { origin, recoveries = s.Origin() })
	if origin == "" {
		return nil
	}
	for _, m := range n.gossip.Members() {
		if m.Status == membership.Alive && m.ClusterID == origin && m.Recovery.Count > recoveries {
			found, recoveries = &m, m.Recovery.Count
		}
	}
	return found
}

// incarnationAlive reports whether a member's current incarnation is alive according to gossip.
func (n *nodeNetwork) incarnationAlive(m *catalog.Member) bool {
	node, ok := n.nodes.lookup(m.ID)
	return ok && node.Status == membership.Alive && node.Incarnation == m.Incarnation
}

// restartedWithoutState reports whether a member has restarted without any record of the cluster.
func (n *nodeNetwork) restartedWithoutState(m *catalog.Member) bool {
	node, ok := n.nodes.lookup(m.ID)
	return ok && node.Status == membership.Alive && node.Incarnation != m.Incarnation && node.ClusterID == ""
}

// isRunning reports whether the given incarnation responds at addr.
func (n *nodeNetwork) isRunning(ctx context.Context, addr string, incarnation uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, nameCheckTimeout)
	defer cancel()
	b, err := n.transport.Request(ctx, addr, kindCheckName, nil)
	var m troupev1.IncarnationResponse
	return err == nil && troupev1.Decode(b, &m) == nil && m.Incarnation == incarnation
}

// handleCheckName responds to a query from isRunning.
func (n *nodeNetwork) handleCheckName(context.Context, transport.From, []byte) ([]byte, error) {
	return troupev1.Encode(&troupev1.IncarnationResponse{Incarnation: n.self.incarnation}), nil
}

// otherMemberFlags returns the flags that direct a suggested command to another live node of the cluster. They contain
// placeholders if this node knows of none.
func (n *nodeNetwork) otherMemberFlags() string {
	self := n.gossip.Self().ID
	for _, m := range n.gossip.Members() {
		if m.Status == membership.Alive && m.ClusterID != "" && m.ID != self && m.ClientPort != 0 {
			return fmt.Sprintf("--host %s --port %d", m.Addr, m.ClientPort)
		}
	}
	return "--host HOST --port PORT"
}

// describeMember returns a member's name and gossip address, for logs and progress messages.
func describeMember(m *topology.Member) string {
	return fmt.Sprintf("%s at %s", m.Name, net.JoinHostPort(m.Host, strconv.Itoa(m.GossipPort)))
}
