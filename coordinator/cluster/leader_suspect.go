package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A replica that loses contact with its primary tells the leader, which then dials the primary's peer port. The kernel
// accepts that connection however busy the process is, so load causes no failover. If the dial is refused or times out,
// or the host is unreachable, the leader proposes an early failover. A process that hangs is failed over only once its
// catalog lease has expired.

// probeTimeout is how long the leader waits for a suspect's machine to accept a connection.
const probeTimeout = 300 * time.Millisecond

// Suspect tells the leader that this node has lost contact with a primary that it replicates. It does not block. The
// message may be lost, so the caller must repeat it.
func (c *Cluster) Suspect(primary topology.IncarnationID) {
	payload := troupev1.Encode(&troupev1.Suspicion{Primary: uint32(primary)})
	if addr := c.raft.leaderAddr(); addr != "" {
		c.net.transport.Send(addr, kindSuspect, payload)
	} else {
		c.leader.handleSuspect(transport.From{ID: c.self.id.ID, Incarnation: c.self.incarnation}, payload)
	}
}

// handleSuspect ignores a suspicion unless its sender is one of the replicas that could replace the primary. It then
// dials the primary. If the primary is gone, it seals the primary's log and proposes to promote the replicas.
func (l *leader) handleSuspect(from transport.From, payload []byte) {
	var m troupev1.Suspicion
	v := validator{troupev1.Decode(payload, &m)}
	id := v.incarnationID(m.Primary)
	if v.err != nil || !l.raft.status().IsLeader || l.tasks.ctx.Err() != nil {
		return
	}
	suspect, entry := l.earlyFailover(id, from)
	if entry == nil {
		return
	}
	if _, running := l.probing.LoadOrStore(suspect.ID, nil); running {
		return
	}
	l.tasks.start(func() {
		defer l.probing.Delete(suspect.ID)
		term := l.raft.status().Term
		dialErr := probe(l.tasks.ctx, l.opts.Network, &suspect)
		if dialErr == nil || l.raft.status().Term != term {
			return
		}
		ctx, cancel := context.WithTimeout(l.tasks.ctx, l.raft.commitTimeout())
		defer cancel()
		r, err := l.proposer.failOver(ctx, entry, false) // This seals the log before it proposes the entry.
		l.logFailedProposal(r, err)
		if r.Changed {
			l.opts.Logger.Warn("node failed over because it accepts no connections", "node", suspect.Name,
				"error", dialErr)
		}
	})
}

// earlyFailover returns the entry that fails the given incarnation over, or nil if that is not allowed.
func (l *leader) earlyFailover(id topology.IncarnationID, from transport.From) (m topology.Member, e *catalog.Entry) {
	l.store.read(func(s *catalog.State) {
		members, replica := s.Members(), s.ByID(from.ID)
		i := slices.IndexFunc(members, func(m catalog.Member) bool { return m.IncarnationID == id })
		if i < 0 || members[i].ID == l.self.id.ID || replica == nil || replica.Incarnation != from.Incarnation {
			return
		}
		l.reports.withView(&consensus.Status{}, func(v catalog.View) {
			m, e = members[i].Member, s.EarlyFailover(&members[i], replica, v)
		})
	})
	return m, e
}

// probe dials a member's peer port. It returns an error only if the result shows that the member's process or machine
// is gone, or that the port is blocked. A lack of file descriptors or a slow name server says nothing about that.
func probe(ctx context.Context, dialer network.Network, m *topology.Member) error {
	began := time.Now()
	var ranHalfway atomic.Bool // A pause about as long as the timeout would otherwise go unnoticed.
	defer time.AfterFunc(probeTimeout/2, func() { ranHalfway.Store(time.Since(began) < probeTimeout*3/4) }).Stop()
	err := dialPeerPort(ctx, dialer, m)
	var netErr net.Error
	switch {
	case err == nil, errors.As(err, new(*net.DNSError)):
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.EHOSTUNREACH):
		return err
	case errors.As(err, &netErr) && netErr.Timeout() && ranHalfway.Load() && time.Since(began) < probeTimeout*5/4:
		return err // A later timeout means that this process was not running, and may have missed the response.
	}
	return nil
}

// dialPeerPort returns nil if a member's peer port accepts a connection within probeTimeout.
func dialPeerPort(ctx context.Context, dialer network.Network, m *topology.Member) error {
	conn, err := network.DialTimeout(ctx, dialer, net.JoinHostPort(m.Host, strconv.Itoa(m.PeerPort)), probeTimeout)
	if err == nil {
		conn.Close()
	}
	return err
}
