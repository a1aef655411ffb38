package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// startTransport opens the control port, which is either the configured port or the first free one in the default
// range.
func (c *Cluster) startTransport() error {
	first, tries := c.opts.ActorPort, 1
	if first == 0 {
		first, tries = firstActorPort, actorPortSpan
	}
	id := c.id.ID
	for port := first; port < first+tries; port++ {
		// Check the port first, because Proto.Actor is slow to report that it is in use.
		l, err := net.Listen("tcp", net.JoinHostPort(c.opts.Bind, strconv.Itoa(port)))
		if err == nil {
			l.Close()
			c.transport, err = transport.Start(c.opts.System, transport.Config{
				Bind: c.opts.Bind, Port: port, Advertise: c.opts.Host, ClusterID: c.clusterID,
				Self:  func() (string, uint64) { return id, c.incarnation },
				Epoch: c.epoch, Secret: c.opts.Secret, TLS: c.opts.TLS, Logger: c.opts.Logger,
			})
		}
		switch {
		case err == nil:
			c.transport.Handle(kindRaft, c.handleRaft)
			c.transport.Handle(kindHeartbeat, c.handleHeartbeat)
			c.transport.Handle(kindHeartbeatAck, c.handleHeartbeatAck)
			return nil
		case !errors.Is(err, syscall.EADDRINUSE):
			return fmt.Errorf("listen for control messages on %s: %w", net.JoinHostPort(c.opts.Bind, strconv.Itoa(port)), err)
		}
	}
	if tries == 1 {
		return fmt.Errorf("port %d is in use: choose another with --actor-port", first)
	}
	return fmt.Errorf("no free port in the range %d to %d: choose one with --actor-port", first, first+tries-1)
}

// registerHandlers registers the handlers for requests from other nodes.
func (c *Cluster) registerHandlers() {
	c.transport.HandleRequest(kindJoin, c.handleJoin)
	c.transport.HandleRequest(kindLeaderPropose, c.handlePropose)
	c.transport.HandleRequest(kindElect, c.handleBootstrapVote)
	c.transport.HandleRequest(kindReport, c.handleReport)
	c.transport.HandleRequest(kindLogPosition, c.handleLogPosition)
	c.transport.HandleRequest(kindRecover, c.handleRecover)
	c.transport.HandleRequest(kindCheckMembership, c.handleCheckMembership)
	c.transport.HandleRequest(kindRecoveryPoint, RecoveryPoints{c}.handleRequest)
	c.transport.HandleRequest(kindCheckName, func(context.Context, transport.From, []byte) ([]byte, error) {
		return binary.AppendUvarint(nil, c.incarnation), nil
	})
	c.transport.HandleRequest(kindRebalance, func(context.Context, transport.From, []byte) ([]byte, error) {
		if r := c.raft(); r == nil || !r.Status().IsLeader {
			return nil, errNoLeader
		}
		c.rebalanceRequested.Store(true)
		return nil, nil
	})
}

func (c *Cluster) startMembership() error {
	var err error
	origin, _ := c.store.origin()
	if c.isOrphan() {
		origin = c.id.Cluster
	}
	c.membership, err = membership.Start(membership.Config{
		Name: c.opts.Name, Bind: c.opts.Bind, Port: c.opts.GossipPort, BasePort: c.opts.basePort, Advertise: c.opts.Host,
		Discoverable: c.opts.Discoverable, Secret: c.opts.Secret,
		Cluster: c.opts.Cluster, ClusterID: origin, ID: c.id.ID, Incarnation: c.incarnation,
		ClientPort: c.opts.ClientPort, ActorPort: c.transport.Port(), PeerPort: c.opts.PeerPort, Zone: c.opts.Zone, Witness: c.opts.Witness, Isolated: c.opts.Isolated,
		Logger: c.opts.Logger, OnChange: func(all []membership.Member) {
			c.nodes.update(all)
			c.store.wake()
		},
	})
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) && c.opts.GossipPort != 0:
		// Serf preserves only the error's text.
		return fmt.Errorf("port %d is in use: choose another with --gossip-port", c.opts.GossipPort)
	}
	return fmt.Errorf("listen for gossip (--gossip-port): %w", err)
}

// addressBook caches the nodes' addresses and liveness from gossip.
type addressBook struct {
	mu      sync.Mutex
	entries map[string]membership.Member // by node ID
	// addrs maps Raft IDs to the addresses that their messages came from, for nodes that the local catalog does not
	// list.
	addrs map[uint64]string
}

// maxAddrs limits the size of addressBook.addrs.
const maxAddrs = 256

func (p *addressBook) update(all []membership.Member) {
	entries := make(map[string]membership.Member, len(all))
	for _, m := range all {
		// If two nodes have the same ID, prefer the live one.
		if was, ok := entries[m.ID]; !ok || was.Status != membership.Alive {
			entries[m.ID] = m
		}
	}
	p.mu.Lock()
	p.entries = entries
	p.mu.Unlock()
}

// lookup returns the gossip record of a node.
func (p *addressBook) lookup(id string) (m membership.Member, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, ok = p.entries[id]
	return m, ok
}

// alive reports whether gossip considers a node alive.
func (p *addressBook) alive(id string) bool {
	m, ok := p.lookup(id)
	return ok && m.Status == membership.Alive
}

// unresponsive reports whether a node has failed or left. It is false for an unknown node.
func (p *addressBook) unresponsive(id string) bool {
	m, ok := p.lookup(id)
	return ok && m.Status != membership.Alive
}

// left reports whether a node has announced its departure.
func (p *addressBook) left(id string) bool {
	m, ok := p.lookup(id)
	return ok && m.Status == membership.Left
}

func (p *addressBook) setRaftAddr(raftID uint64, addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.addrs[raftID]; p.addrs == nil || !known && len(p.addrs) >= maxAddrs {
		p.addrs = map[uint64]string{}
	}
	p.addrs[raftID] = addr
}

func (p *addressBook) raftAddr(raftID uint64) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addrs[raftID]
}

// actorAddr returns a member's control address. It prefers gossip after a restart, because the catalog may still have
// the previous incarnation's address.
func (c *Cluster) actorAddr(m *topology.Member) string {
	host, port := m.Host, m.ActorPort
	if node, ok := c.nodes.lookup(m.ID); ok && node.Status == membership.Alive && node.Incarnation != m.Incarnation {
		port = node.ActorPort
		if net.ParseIP(host) != nil {
			host = node.Addr
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// raftAddr returns the control address for a Raft ID, or "" if it is unknown.
func (c *Cluster) raftAddr(id uint64) (addr string) {
	if id == 0 {
		return ""
	}
	c.store.read(func(s *catalog.State) {
		if m := s.ByRaftID(id); m != nil {
			addr = c.actorAddr(&m.Member)
		}
	})
	if addr == "" {
		addr = c.nodes.raftAddr(id)
	}
	return addr
}

// leaderAddr returns the control address of the catalog's leader, or "" if the leader is unknown or is this node.
func (c *Cluster) leaderAddr() string {
	r := c.raft()
	if r == nil {
		return ""
	}
	if st := r.Status(); !st.IsLeader {
		return c.raftAddr(st.Leader)
	}
	return ""
}

func (c *Cluster) sendRaft(from, to uint64, msg []byte) {
	if addr := c.raftAddr(to); addr != "" {
		c.transport.Send(addr, kindRaft, raftMessage(from, to, msg))
	}
}

func (c *Cluster) handleRaft(from transport.From, payload []byte) {
	sender, to, msg, err := parseRaft(payload)
	if err != nil {
		c.opts.Logger.Warn("invalid raft message", "from", from.Address, "error", err)
		return
	}
	c.nodes.setRaftAddr(sender, from.Address)
	if r := c.raft(); r != nil && to == r.Status().ID {
		r.Step(append([]byte(nil), msg...))
	}
}

// memberAddrs returns the other members' gossip addresses according to the catalog, because gossip may have forgotten
// some.
func (c *Cluster) memberAddrs() (addrs []string) {
	if d := c.store.topology(); d != nil {
		for i := range d.Members {
			m := &d.Members[i]
			if m.Number != d.Self {
				addrs = append(addrs, net.JoinHostPort(m.Host, strconv.Itoa(m.GossipPort)))
			}
		}
	}
	return addrs
}
