package cluster

import (
	"errors"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// shareEvery: one in so many heartbeats also goes to the other voters. One of them will lead next, and must
// know what is lost with the leader.
const voterHeartbeatRatio = 4

// heartbeatEvery is the time from the answer to a heartbeat to the next one, and between two that are not answered.
const heartbeatInterval = catalog.HeartbeatInterval * time.Millisecond

// heart sends this node's heartbeats until it stops.
func (c *Cluster) heartbeatLoop() {
	defer c.heartbeatTicker.Stop()
	// Numbers are unique, as an answer to an earlier process must not count for this one.
	var lastRejoin time.Time
	quorumLost := false
	for seq := c.incarnation; ; seq++ {
		stalled := c.givesUpLease()
		c.sendHeartbeat(seq, stalled)
		if !stalled {
			quorumLost = c.logQuorumChange(quorumLost)
		}
		unknown := false
		select {
		case <-c.ctx.Done():
			return
		case <-c.rejoinNeeded:
			unknown = true
		case <-c.heartbeatTicker.C:
		}
		if (unknown || !stalled && c.leaseLongExpired()) && time.Since(lastRejoin) > joinRetryInterval {
			lastRejoin = time.Now()
			c.done.Go(c.rejoin)
		}
	}
}

// tellApart logs that this node has lost its connection to most voters, and that it has one again.
func (c *Cluster) logQuorumChange(wasLost bool) (lost bool) {
	c.leaseMu.Lock()
	until, ok := c.lease.Until()
	lost = ok && c.now() > until
	c.leaseMu.Unlock()
	switch {
	case lost && !wasLost:
		c.opts.Logger.Warn("this node has lost touch with most of the cluster: it serves no keys until enough of the others are back",
			"missing", c.unresponsiveMembers())
	case wasLost && !lost:
		c.opts.Logger.Warn("this node is in touch with most of the cluster again, and serves")
	}
	return lost
}

// missing names the members that do not answer.
func (c *Cluster) unresponsiveMembers() string {
	var names []string
	c.store.read(func(s *catalog.State) {
		for _, m := range s.Members() {
			if m.ID != c.id.ID && !c.nodes.alive(m.ID) {
				names = append(names, c.describe(&m.Member))
			}
		}
	})
	return strings.Join(names, ", ")
}

// unheard tells whether this node has had no lease for so long that it may have been removed from the catalog's
// group, and so not learn who leads.
func (c *Cluster) leaseLongExpired() bool {
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	until, ok := c.lease.Until()
	return ok && c.now() > until+joinRetryInterval.Milliseconds()
}

// sendBeat sends a heartbeat. That of a stalled node reports the stall, but does not ask for a lease.
func (c *Cluster) sendHeartbeat(seq uint64, stalled bool) {
	st := c.raft().Status()
	addr := c.raftAddr(st.Leader)
	if !st.IsLeader && addr == "" {
		return
	}
	h := heartbeat{seq: seq, maxClusterVersion: catalog.ClusterVersion}
	if hooks := c.hooks.Load(); hooks != nil {
		h.loads, h.moves = hooks.Loads(), hooks.Moves()
		h.stall = Stall{Description: hooks.Stall().Description, TimedOut: stalled}
	}
	if stalled {
		h.seq = reportOnlySeq
	}
	c.leaseMu.Lock()
	c.lease.Sent(seq, c.now())
	c.lastHeartbeatSeq = seq
	c.leaseMu.Unlock()
	if st.IsLeader {
		c.acceptHeartbeat(transport.From{ID: c.id.ID, Incarnation: c.incarnation}, h)
	} else {
		c.transport.Send(addr, kindHeartbeat, h.encode())
	}
	if seq%voterHeartbeatRatio == 0 {
		h.seq = reportOnlySeq
		c.sendToVoters(st.Leader, st.Conf.Voters, h.encode())
	}
}

// notBeat is the number of a heartbeat that needs no answer.
const reportOnlySeq = 0

func (c *Cluster) sendToVoters(leader uint64, voters []uint64, payload []byte) {
	for _, id := range voters {
		if id == leader || id == c.id.RaftID {
			continue
		}
		if addr := c.raftAddr(id); addr != "" {
			c.transport.Send(addr, kindHeartbeat, payload)
		}
	}
}

// heard takes a heartbeat of another node.
func (c *Cluster) handleHeartbeat(from transport.From, payload []byte) {
	h, err := parseHeartbeat(payload)
	if err != nil {
		c.opts.Logger.Warn("refused a heartbeat", "from", from.Address, "error", err)
		return
	}
	c.acceptHeartbeat(from, h)
}

func (c *Cluster) acceptHeartbeat(from transport.From, h heartbeat) {
	c.store.read(func(s *catalog.State) {
		c.reports.Lock()
		defer c.reports.Unlock()
		c.recordHeartbeat(s, from, &h)
	})
	if h.seq == reportOnlySeq {
		return
	}
	select {
	case c.heartbeats <- pendingHeartbeat{from.ID, from.Address, from.Incarnation, h.seq}:
	default: // the next heartbeat comes in time
	}
}

// answerBeat answers a heartbeat, at an epoch of the catalog.
func (c *Cluster) respondToHeartbeat(b pendingHeartbeat, response catalog.HeartbeatResponse, epoch uint64) {
	a := heartbeatAck{b.seq, response, epoch}
	if b.id == c.id.ID && b.incarnation == c.incarnation {
		c.applyHeartbeatAck(a)
		return
	}
	c.transport.Send(b.addr, kindHeartbeatAck, a.encode())
}

func (c *Cluster) handleHeartbeatAck(from transport.From, payload []byte) {
	a, err := parseHeartbeatAck(payload)
	if err != nil {
		c.opts.Logger.Warn("refused an answer to a heartbeat", "from", from.Address, "error", err)
		return
	}
	c.applyHeartbeatAck(a)
}

func (c *Cluster) applyHeartbeatAck(a heartbeatAck) {
	if a.response == catalog.UnknownIncarnation {
		select {
		case c.rejoinNeeded <- struct{}{}:
		default:
		}
		return
	}
	c.leaseMu.Lock()
	c.lease.Acked(a.seq, a.epoch)
	if a.seq == c.lastHeartbeatSeq {
		// Nodes that were answered together send their next heartbeats together: see batchDelay.
		c.heartbeatTicker.Reset(heartbeatInterval)
	}
	c.leaseMu.Unlock()
	c.publishLease()
	c.firstLeaseOnce.Do(func() { close(c.firstLease) })
}

// joinAgain makes a node join again whose process or membership the catalog does not know, or may not know.
func (c *Cluster) rejoin() {
	if c.leaving.Load() {
		return
	}
	err := error(nil)
	if to := c.recoveredClusterNode(); to != nil {
		err = c.joinRecoveredCluster(c.ctx, to)
	} else {
		err = c.tryRegister(c.ctx, false, nil)
	}
	switch {
	case err == nil || c.ctx.Err() != nil || errors.Is(err, errNoMemberReachable): // which tellApart has said
	case errors.Is(err, catalog.DataAbandoned):
		if !c.leaving.Swap(true) {
			c.opts.Logger.Error(errRemoved.Error())
		}
	case errors.Is(err, catalog.StaleIncarnation) && c.awaitSuperseded(): // its follower says so
	case errors.Is(err, catalog.StaleIncarnation):
		c.opts.Logger.Error("the cluster has gone on without this process: it was out of the leader's reach and was taken over, "+
			"or another process has its place, as no two nodes may have one --name or one --dir", "node", c.opts.Name)
	case errors.Is(err, catalog.NameTaken):
		c.opts.Logger.Error("another process has taken this node's place: no two nodes may have one --name or one --dir", "node", c.opts.Name)
	default:
		c.opts.Logger.Warn("cannot join the cluster again", "why", oneLineError(err))
	}
}
