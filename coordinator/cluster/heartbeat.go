package cluster

import (
	"time"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// voterHeartbeatRatio controls how often a heartbeat is also sent to the other voters: one in every
// voterHeartbeatRatio. One of those voters will be the next leader, and it needs the key counts to report any data lost
// with the current leader.
const voterHeartbeatRatio = 4

// heartbeatInterval is the time from an acknowledgement to the next heartbeat, and between unacknowledged heartbeats.
const heartbeatInterval = catalog.HeartbeatInterval * time.Millisecond

// heartbeatSender sends this node's heartbeats, and makes the node rejoin if they no longer renew its lease.
type heartbeatSender struct {
	opts     *Options
	self     *localNode
	tasks    *taskGroup
	net      *nodeNetwork
	raft     *raftGroup
	lease    *leaseHolder
	leader   *leader
	joiner   *joiner
	observer *observer
}

// run sends heartbeats until the node stops.
func (hs *heartbeatSender) run() {
	var lastRejoin time.Time
	quorumLost := false
	// Sequence numbers start at the incarnation number, so that an acknowledgement meant for a previous incarnation
	// cannot renew the current lease.
	for seq := hs.self.incarnation; ; seq++ {
		stalled := hs.raft.givesUpLease()
		hs.send(seq, stalled)
		if !stalled {
			quorumLost = hs.logQuorumChange(quorumLost)
		}
		rejoinRequested := false
		select {
		case <-hs.tasks.ctx.Done():
			return
		case <-hs.lease.rejoinNeeded:
			rejoinRequested = true
		case <-hs.lease.renew.C:
		}
		if (rejoinRequested || !stalled && hs.lease.longExpired()) && time.Since(lastRejoin) > joinRetryInterval {
			lastRejoin = time.Now()
			hs.tasks.start(hs.joiner.rejoin)
		}
	}
}

// logQuorumChange logs when this node loses or regains quorum, and reports whether quorum is currently lost.
func (hs *heartbeatSender) logQuorumChange(wasLost bool) (lost bool) {
	lost = hs.lease.expired()
	switch {
	case lost && !wasLost:
		hs.opts.Logger.Warn("quorum lost: this node cannot serve keys until a majority of voters is reachable",
			"missing", hs.net.unresponsiveMembers())
	case wasLost && !lost:
		hs.opts.Logger.Warn("quorum restored: this node is serving again")
	}
	return lost
}

// send sends one heartbeat. A stalled node reports the stall, but does not request a lease.
func (hs *heartbeatSender) send(seq uint64, stalled bool) {
	st := hs.raft.status()
	addr := hs.net.raftAddr(st.Leader)
	if !st.IsLeader && addr == "" {
		return
	}
	h := heartbeat{seq: seq, maxClusterVersion: clusterversion.Newest(), observations: hs.observer.observations()}
	node := hs.self.serving.Load()
	if node != nil {
		h.loads, h.moves, h.resources = node.ShardLoads(), node.MoveProgress(), node.Resources()
		h.durableOffset, h.unusableReplicas = node.DurableOffset(), node.UnusableReplicas()
		h.stall = Stall{Description: node.Stall().Description, TimedOut: stalled}
	}
	if stalled {
		h.seq = reportOnlySeq
	}
	hs.lease.sent(seq)
	if st.IsLeader {
		hs.leader.acceptHeartbeat(transport.From{ID: hs.self.id.ID, Incarnation: hs.self.incarnation}, h)
		hs.leader.hasOwnReport.Store(node != nil)
	} else {
		hs.net.transport.Send(addr, kindHeartbeat, h.encode())
	}
	if seq%voterHeartbeatRatio == 0 {
		h.seq = reportOnlySeq
		hs.sendToVoters(st.Leader, st.Conf.Voters, h.encode())
	}
}

// reportOnlySeq is the sequence number of a heartbeat that does not request a lease.
const reportOnlySeq = 0

func (hs *heartbeatSender) sendToVoters(leader uint64, voters []uint64, payload []byte) {
	for _, id := range voters {
		if id == leader || id == hs.self.id.RaftID {
			continue
		}
		if addr := hs.net.raftAddr(id); addr != "" {
			hs.net.transport.Send(addr, kindHeartbeat, payload)
		}
	}
}
