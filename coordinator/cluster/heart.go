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
const shareEvery = 4

// heartbeatEvery is the time from the answer to a heartbeat to the next one, and between two that are not answered.
const heartbeatEvery = catalog.HeartbeatEvery * time.Millisecond

// heart sends this node's heartbeats until it stops.
func (c *Cluster) heart() {
	defer c.beating.Stop()
	// Numbers are unique, as an answer to an earlier process must not count for this one.
	var asked time.Time
	apart := false
	for seq := c.incarnation; ; seq++ {
		stalled := c.givesUpLease()
		c.sendBeat(seq, stalled)
		if !stalled {
			apart = c.tellApart(apart)
		}
		stranger := false
		select {
		case <-c.ctx.Done():
			return
		case <-c.join:
			stranger = true
		case <-c.beating.C:
		}
		if (stranger || !stalled && c.unheard()) && time.Since(asked) > askAgain {
			asked = time.Now()
			c.done.Go(c.joinAgain)
		}
	}
}

// tellApart logs that this node has lost its connection to most voters, and that it has one again.
func (c *Cluster) tellApart(before bool) (apart bool) {
	c.leaseMu.Lock()
	until, ok := c.lease.Until()
	apart = ok && c.now() > until
	c.leaseMu.Unlock()
	switch {
	case apart && !before:
		c.o.Logger.Warn("this node has lost touch with most of the cluster: it serves no keys until enough of the others are back",
			"missing", c.missing())
	case before && !apart:
		c.o.Logger.Warn("this node is in touch with most of the cluster again, and serves")
	}
	return apart
}

// missing names the members that do not answer.
func (c *Cluster) missing() string {
	var names []string
	c.store.with(func(s *catalog.State) {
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
func (c *Cluster) unheard() bool {
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	until, ok := c.lease.Until()
	return ok && c.now() > until+askAgain.Milliseconds()
}

// sendBeat sends a heartbeat. That of a stalled node reports the stall, but does not ask for a lease.
func (c *Cluster) sendBeat(seq uint64, stalled bool) {
	st := c.raft().Status()
	addr := c.raftAddr(st.Leader)
	if !st.IsLeader && addr == "" {
		return
	}
	h := heartbeat{seq: seq, maxClusterVersion: catalog.ClusterVersion}
	if hooks := c.hooks.Load(); hooks != nil {
		h.loads, h.moves = hooks.Loads(), hooks.Moves()
		h.stall = Stall{What: hooks.Stall().What, TimedOut: stalled}
	}
	if stalled {
		h.seq = notBeat
	}
	c.leaseMu.Lock()
	c.lease.Sent(seq, c.now())
	c.beaten = seq
	c.leaseMu.Unlock()
	if st.IsLeader {
		c.takeBeat(transport.From{ID: c.id.ID, Incarnation: c.incarnation}, h)
	} else {
		c.transport.Send(addr, kindHeartbeat, h.encode())
	}
	if seq%shareEvery == 0 {
		h.seq = notBeat
		c.share(st.Leader, st.Conf.Voters, h.encode())
	}
}

// notBeat is the number of a heartbeat that needs no answer.
const notBeat = 0

func (c *Cluster) share(leader uint64, voters []uint64, beat []byte) {
	for _, id := range voters {
		if id == leader || id == c.id.RaftID {
			continue
		}
		if addr := c.raftAddr(id); addr != "" {
			c.transport.Send(addr, kindHeartbeat, beat)
		}
	}
}

// heard takes a heartbeat of another node.
func (c *Cluster) heard(from transport.From, payload []byte) {
	h, err := parseHeartbeat(payload)
	if err != nil {
		c.o.Logger.Warn("refused a heartbeat", "from", from.Address, "error", err)
		return
	}
	c.takeBeat(from, h)
}

func (c *Cluster) takeBeat(from transport.From, h heartbeat) {
	c.store.with(func(s *catalog.State) {
		c.reports.Lock()
		defer c.reports.Unlock()
		c.note(s, from, &h)
	})
	if h.seq == notBeat {
		return
	}
	select {
	case c.beats <- beat{from.ID, from.Address, from.Incarnation, h.seq}:
	default: // the next heartbeat comes in time
	}
}

// answerBeat answers a heartbeat, at an epoch of the catalog.
func (c *Cluster) answerBeat(b beat, response catalog.HeartbeatResponse, epoch uint64) {
	a := beatAck{b.seq, response, epoch}
	if b.id == c.id.ID && b.incarnation == c.incarnation {
		c.acked(a)
		return
	}
	c.transport.Send(b.addr, kindBeatAck, a.encode())
}

func (c *Cluster) heardAck(from transport.From, payload []byte) {
	a, err := parseBeatAck(payload)
	if err != nil {
		c.o.Logger.Warn("refused an answer to a heartbeat", "from", from.Address, "error", err)
		return
	}
	c.acked(a)
}

func (c *Cluster) acked(a beatAck) {
	if a.response == catalog.Stranger {
		select {
		case c.join <- struct{}{}:
		default:
		}
		return
	}
	c.leaseMu.Lock()
	c.lease.Acked(a.seq, a.epoch)
	if a.seq == c.beaten {
		// Nodes that were answered together send their next heartbeats together: see batchDelay.
		c.beating.Reset(heartbeatEvery)
	}
	c.leaseMu.Unlock()
	c.extend()
	c.leased.Do(func() { close(c.firstLease) })
}

// joinAgain makes a node join again whose process or membership the catalog does not know, or may not know.
func (c *Cluster) joinAgain() {
	if c.leaving.Load() {
		return
	}
	err := error(nil)
	if to := c.successor(); to != nil {
		err = c.follow(c.ctx, to)
	} else {
		err = c.tryEnter(c.ctx, false, nil)
	}
	switch {
	case err == nil || c.ctx.Err() != nil || errors.Is(err, errNobody): // which tellApart has said
	case errors.Is(err, catalog.GivenUp):
		if !c.leaving.Swap(true) {
			c.o.Logger.Error(errGivenUp.Error())
		}
	case errors.Is(err, catalog.StaleIncarnation) && c.awaitSuperseded(): // its follower says so
	case errors.Is(err, catalog.StaleIncarnation):
		c.o.Logger.Error("the cluster has gone on without this process: it was out of the leader's reach and was taken over, "+
			"or another process has its place, as no two nodes may have one --name or one --dir", "node", c.o.Name)
	case errors.Is(err, catalog.NameTaken):
		c.o.Logger.Error("another process has taken this node's place: no two nodes may have one --name or one --dir", "node", c.o.Name)
	default:
		c.o.Logger.Warn("cannot join the cluster again", "why", words(err))
	}
}
