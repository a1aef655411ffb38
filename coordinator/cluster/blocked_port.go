package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A node whose peer port is blocked still renews its lease, although no other node can use its shards. One broken link
// proves nothing about either end, so the leader asks two observers to dial the port. If both fail, but reach each
// other and the node's replicas, the leader withholds the node's lease, which leads to an ordinary failover. The node
// gets no shards back while its port is blocked, because moves and replication need that port.

// portCheckTimeout limits a check. It allows for a dial that times out, and for those that follow.
const portCheckTimeout = 3 * probeTimeout

var errNotBlocked = errors.New("the suspect is reachable, or is not the only unreachable node")

// ReportUnreachable tells the leader that this node cannot connect to a member's peer port. It does not block. The
// caller must repeat the report while that is so.
func (c *Cluster) ReportUnreachable(member topology.IncarnationID) {
	payload := troupev1.Encode(&troupev1.Suspicion{Primary: uint32(member)})
	if addr := c.raft.leaderAddr(); addr != "" {
		c.net.transport.Send(addr, kindUnreachable, payload)
	} else {
		c.proposer.handleUnreachable(transport.From{ID: c.self.id.ID}, payload)
	}
}

// handleUnreachable checks a reported port, unless a check is running. The second observer is random, so repeated
// reports find one that cannot reach the port either, if there is any.
func (p *proposer) handleUnreachable(from transport.From, payload []byte) {
	var m troupev1.Suspicion
	v := validator{troupev1.Decode(payload, &m)}
	suspect := p.store.memberByIncarnation(v.incarnationID(m.Primary))
	if v.err != nil || suspect == nil || !p.raft.status().IsLeader || p.tasks.ctx.Err() != nil {
		return
	}
	check := p.planPortCheck(suspect.ID, from.ID, "")
	if check == nil {
		return
	}
	if _, running := p.checkingPorts.LoadOrStore(suspect.ID, nil); running {
		return
	}
	p.tasks.start(func() {
		defer p.checkingPorts.Delete(suspect.ID)
		if p.isBlocked(p.tasks.ctx, check) {
			p.reports.withholdLeaseOfBlocked(&check.suspect)
		}
	})
}

// screenDrop refuses the drop of a replica if the primary is failed over for its blocked port instead. A report would
// come too late, because the primary would have the only copy by then. drop may be nil. Writes wait for the drop, so
// the leader is the second observer if it can be, and the check then usually ends after one dial.
func (p *proposer) screenDrop(ctx context.Context, drop *troupev1.CatalogReplicaDrop) catalog.Refusal {
	if drop == nil || drop.GetIdle() {
		return catalog.Accepted
	}
	check := p.planPortCheck(string(drop.GetPrimary().GetId()), string(drop.GetReplica().GetId()), p.self.id.ID)
	if check == nil || !p.isBlocked(ctx, check) {
		return catalog.Accepted
	}
	return p.reports.withholdLeaseOfBlocked(&check.suspect)
}

// portCheck names the nodes that take part in the check of one peer port.
type portCheck struct {
	suspect   topology.Member
	observers [2]topology.Member
	request   []byte // a troupev1.PortCheck
}

// planPortCheck returns the check of a suspect's port, or nil if it could not lead to a failover. The arguments are
// node IDs. If second cannot be an observer, a random member takes its place.
func (p *proposer) planPortCheck(suspect, first, second string) (check *portCheck) {
	p.store.read(func(s *catalog.State) {
		var observers, successors []*catalog.Member
		m := s.ByID(suspect)
		if m == nil || s.ShardCount(m.Number) == 0 {
			return
		}
		p.reports.withView(&consensus.Status{}, func(v catalog.View) { observers, successors = s.PortObservers(m, v) })
		a, b := s.ByID(first), s.ByID(second)
		i := slices.Index(observers, a)
		if i < 0 {
			return
		}
		if observers = slices.Delete(observers, i, i+1); !slices.Contains(observers, b) {
			b = observers[rand.IntN(len(observers))]
		}
		request := &troupev1.PortCheck{Suspect: uint32(m.IncarnationID)}
		for _, other := range append(successors, a, b) {
			request.Others = append(request.Others, uint32(other.IncarnationID))
		}
		check = &portCheck{m.Member, [2]topology.Member{a.Member, b.Member}, troupev1.Encode(request)}
	})
	return check
}

// isBlocked reports whether both observers confirm that only the suspect is unreachable. It returns as soon as one of
// them does not.
func (p *proposer) isBlocked(ctx context.Context, check *portCheck) bool {
	ctx, cancel := context.WithTimeout(ctx, portCheckTimeout)
	defer cancel()
	return allSucceed(check.observers[:], func(m *topology.Member) (err error) {
		if m.ID == p.self.id.ID {
			_, err = p.handlePortCheck(ctx, transport.From{}, check.request)
		} else {
			_, err = p.net.transport.Request(ctx, p.net.actorAddr(m), kindPortCheck, check.request)
		}
		return err
	})
}

// handlePortCheck responds to isBlocked.
func (p *proposer) handlePortCheck(ctx context.Context, _ transport.From, payload []byte) ([]byte, error) {
	var request troupev1.PortCheck
	v := validator{troupev1.Decode(payload, &request)}
	id, topo := v.incarnationID(request.Suspect), p.store.topology()
	if v.err != nil || topo == nil {
		return nil, errMalformed
	}
	if suspect := topo.ByIncarnation(id); suspect == nil || probe(ctx, p.opts.Network, suspect) == nil {
		return nil, errNotBlocked
	}
	others := slices.DeleteFunc(topo.Members, func(m topology.Member) bool {
		return m.Number == topo.Self || !slices.Contains(request.Others, uint32(m.IncarnationID))
	})
	if !allSucceed(others, func(m *topology.Member) error { return dialPeerPort(ctx, p.opts.Network, m) }) {
		return nil, errNotBlocked
	}
	return nil, nil
}

// allSucceed calls f for all members concurrently. It returns false at the first error, without waiting for the rest.
func allSucceed(members []topology.Member, f func(*topology.Member) error) bool {
	results := make(chan error, len(members))
	for i := range members {
		go func() { results <- f(&members[i]) }()
	}
	for range members {
		if <-results != nil {
			return false
		}
	}
	return true
}

// withholdLeaseOfBlocked starts to withhold m's lease, and returns the refusal for its drops. It does nothing while
// another node's lease is being withheld, because each of the two may be the other's replica.
func (rs *reports) withholdLeaseOfBlocked(m *topology.Member) (refused catalog.Refusal) {
	rs.store.read(func(s *catalog.State) {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		for id, incarnation := range rs.partitioned {
			if other := s.ByID(id); id != m.ID && other != nil && other.Incarnation == incarnation {
				return
			}
		}
		if rs.partitioned[m.ID] != m.Incarnation {
			rs.opts.Logger.Warn("other nodes cannot reach a node's peer port; withholding its lease to fail it over",
				"node", m.Name, "port", m.PeerPort)
		}
		rs.partitioned[m.ID], refused = m.Incarnation, catalog.ReplicaRequired
	})
	return refused
}
