package cluster

import (
	"errors"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// One in every voterHeartbeatRatio heartbeats is also sent to the other voters. One of them will be the next leader,
// and needs to know what is lost if the current leader fails.
const voterHeartbeatRatio = 4

// heartbeatInterval is the time from an acknowledgement to the next heartbeat, and between unacknowledged heartbeats.
const heartbeatInterval = catalog.HeartbeatInterval * time.Millisecond

// heartbeatLoop sends heartbeats until the node stops.
func (c *Cluster) heartbeatLoop() {
	defer c.heartbeatTicker.Stop()
	// Sequence numbers start at the incarnation, so that an acknowledgement meant for a previous incarnation cannot
	// renew this one's lease.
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

// logQuorumChange logs when this node loses or regains quorum, and reports whether quorum is currently lost.
func (c *Cluster) logQuorumChange(wasLost bool) (lost bool) {
	c.leaseMu.Lock()
	until, ok := c.lease.Until()
	lost = ok && c.now() > until
	c.leaseMu.Unlock()
	switch {
	case lost && !wasLost:
		c.opts.Logger.Warn("quorum lost: this node cannot serve keys until a majority of voters is reachable",
			"missing", c.unresponsiveMembers())
	case wasLost && !lost:
		c.opts.Logger.Warn("quorum restored: this node is serving again")
	}
	return lost
}

// unresponsiveMembers lists the members that gossip does not consider alive.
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

// leaseLongExpired reports whether this node has been without a lease for so long that it may have been removed from
// the Raft group, in which case it would never learn who the leader is.
func (c *Cluster) leaseLongExpired() bool {
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	until, ok := c.lease.Until()
	return ok && c.now() > until+joinRetryInterval.Milliseconds()
}

// sendHeartbeat sends one heartbeat. A stalled node reports the stall, but does not request a lease.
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

// reportOnlySeq is the sequence number of a heartbeat that does not request a lease.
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

// handleHeartbeat receives a heartbeat from another node.
func (c *Cluster) handleHeartbeat(from transport.From, payload []byte) {
	h, err := parseHeartbeat(payload)
	if err != nil {
		c.opts.Logger.Warn("invalid heartbeat", "from", from.Address, "error", err)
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
	default: // Drop it. The sender will send another soon.
	}
}

// respondToHeartbeat sends the response to a heartbeat, along with the current catalog epoch.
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
		c.opts.Logger.Warn("invalid heartbeat response", "from", from.Address, "error", err)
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
		// Nodes that are acknowledged together send their next heartbeats together. See batchDelay.
		c.heartbeatTicker.Reset(heartbeatInterval)
	}
	c.leaseMu.Unlock()
	c.publishLease()
	c.firstLeaseOnce.Do(func() { close(c.firstLease) })
}

// rejoin tries to join again when the catalog may no longer know this member or its incarnation.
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
	case err == nil || c.ctx.Err() != nil || errors.Is(err, errNoMemberReachable): // already logged by logQuorumChange
	case errors.Is(err, catalog.DataAbandoned):
		if !c.leaving.Swap(true) {
			c.opts.Logger.Error(errRemoved.Error())
		}
	case errors.Is(err, catalog.StaleIncarnation) && c.awaitSuperseded(): // logged by catalogWatcher
	case errors.Is(err, catalog.StaleIncarnation):
		c.opts.Logger.Error("this process was superseded: it was failed over while unreachable, or another process is using the same --name or --dir", "node", c.opts.Name)
	case errors.Is(err, catalog.NameTaken):
		c.opts.Logger.Error("another process has replaced this node: each node needs its own --name and --dir", "node", c.opts.Name)
	default:
		c.opts.Logger.Warn("cannot rejoin the cluster", "why", oneLineError(err))
	}
}
