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

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// startTransport listens for control messages, on the configured port or the next free one.
func (c *Cluster) startTransport() error {
	first, tries := c.o.ActorPort, 1
	if first == 0 {
		first, tries = firstActorPort, actorPortSpan
	}
	id := c.id.ID
	for port := first; port < first+tries; port++ {
		// Proto.Actor is slow to report that a port is taken, so this checks it first.
		l, err := net.Listen("tcp", net.JoinHostPort(c.o.Bind, strconv.Itoa(port)))
		if err == nil {
			l.Close()
			c.transport, err = transport.Start(c.o.System, transport.Config{
				Bind: c.o.Bind, Port: port, Advertise: c.o.Host, ClusterID: c.clusterID,
				Self:  func() (string, uint64) { return id, c.incarnation },
				Epoch: c.epoch, Secret: c.o.Secret, TLS: c.o.TLS, Logger: c.o.Logger,
			})
		}
		switch {
		case err == nil:
			c.transport.Handle(kindRaft, c.heardRaft)
			c.transport.Handle(kindHeartbeat, c.heard)
			c.transport.Handle(kindBeatAck, c.heardAck)
			return nil
		case !errors.Is(err, syscall.EADDRINUSE):
			return fmt.Errorf("listen for control messages on %s: %w", net.JoinHostPort(c.o.Bind, strconv.Itoa(port)), err)
		}
	}
	if tries == 1 {
		return fmt.Errorf("port %d is taken: give another one with --actor-port", first)
	}
	return fmt.Errorf("none of the ports %d to %d is free: give one that is with --actor-port", first, first+tries-1)
}

// handle answers requests of others.
func (c *Cluster) handle() {
	c.transport.HandleRequest(kindJoin, c.joinRequested)
	c.transport.HandleRequest(kindDecide, c.decided)
	c.transport.HandleRequest(kindElect, c.elected)
	c.transport.HandleRequest(kindReport, c.reported)
	c.transport.HandleRequest(kindSurvey, c.surveyed)
	c.transport.HandleRequest(kindRecover, c.recovered)
	c.transport.HandleRequest(kindBelongs, c.belongs)
	c.transport.HandleRequest(kindRecoveryPoint, RecoveryPoints{c}.handleRequest)
	c.transport.HandleRequest(kindName, func(context.Context, transport.From, []byte) ([]byte, error) {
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
		Name: c.o.Name, Bind: c.o.Bind, Port: c.o.GossipPort, BasePort: c.o.basePort, Advertise: c.o.Host,
		Discoverable: c.o.Discoverable, Secret: c.o.Secret,
		Cluster: c.o.Cluster, ClusterID: origin, ID: c.id.ID, Incarnation: c.incarnation,
		ClientPort: c.o.ClientPort, ActorPort: c.transport.Port(), PeerPort: c.o.PeerPort, Zone: c.o.Zone, Witness: c.o.Witness, Isolated: c.o.Isolated,
		Logger: c.o.Logger, OnChange: func(all []membership.Member) {
			c.nodes.update(all)
			c.store.stir()
		},
	})
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) && c.o.GossipPort != 0: // serf keeps only the text of the error
		return fmt.Errorf("port %d is taken: give another one with --gossip-port", c.o.GossipPort)
	}
	return fmt.Errorf("listen for gossip (--gossip-port): %w", err)
}

// addressBook has the nodes' addresses, and whether they answer, from gossip.
type addressBook struct {
	mu      sync.Mutex
	entries map[string]membership.Member // by identity
	// addrs has the addresses of replicas without a member, from their messages.
	addrs map[uint64]string
}

// maxAddrs bounds addrs.
const maxAddrs = 256

func (p *addressBook) update(all []membership.Member) {
	entries := make(map[string]membership.Member, len(all))
	for _, m := range all {
		// Of two nodes with one identity, the one that answers counts.
		if was, ok := entries[m.ID]; !ok || was.Status != membership.Alive {
			entries[m.ID] = m
		}
	}
	p.mu.Lock()
	p.entries = entries
	p.mu.Unlock()
}

// of returns what is known of a node.
func (p *addressBook) of(id string) (m membership.Member, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, ok = p.entries[id]
	return m, ok
}

// alive tells whether a node answers.
func (p *addressBook) alive(id string) bool {
	m, ok := p.of(id)
	return ok && m.Status == membership.Alive
}

// gone tells whether a node does not answer any more, or has left. An unknown one is not gone.
func (p *addressBook) gone(id string) bool {
	m, ok := p.of(id)
	return ok && m.Status != membership.Alive
}

// left tells whether a node has left.
func (p *addressBook) left(id string) bool {
	m, ok := p.of(id)
	return ok && m.Status == membership.Left
}

func (p *addressBook) note(raftID uint64, addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.addrs[raftID]; p.addrs == nil || !known && len(p.addrs) >= maxAddrs {
		p.addrs = map[uint64]string{}
	}
	p.addrs[raftID] = addr
}

func (p *addressBook) noted(raftID uint64) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addrs[raftID]
}

// actorAddr returns the address for control messages to a member. Gossip knows it before the catalog, which may
// have that of an earlier process.
func (c *Cluster) actorAddr(m *directory.Member) string {
	host, port := m.Host, m.ActorPort
	if now, ok := c.nodes.of(m.ID); ok && now.Status == membership.Alive && now.Incarnation != m.Incarnation {
		port = now.ActorPort
		if net.ParseIP(host) != nil {
			host = now.Addr
		}
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// raftAddr returns the address of a replica, "": not known.
func (c *Cluster) raftAddr(id uint64) (addr string) {
	if id == 0 {
		return ""
	}
	c.store.with(func(s *catalog.State) {
		if m := s.ByRaftID(id); m != nil {
			addr = c.actorAddr(&m.Member)
		}
	})
	if addr == "" {
		addr = c.nodes.noted(id)
	}
	return addr
}

// leaderAddr returns the address of the catalog's leader, "": not known, or this node.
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

func (c *Cluster) heardRaft(from transport.From, payload []byte) {
	sender, to, msg, err := parseRaft(payload)
	if err != nil {
		c.o.Logger.Warn("refused a message of the catalog", "from", from.Address, "error", err)
		return
	}
	c.nodes.note(sender, from.Address)
	if r := c.raft(); r != nil && to == r.Status().ID {
		r.Step(append([]byte(nil), msg...))
	}
}

// known returns the members' addresses in the catalog, as gossip may have forgotten some.
func (c *Cluster) known() (addrs []string) {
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
