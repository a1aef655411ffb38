package commit

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// node is an attempt's state for one node that has participants. The node's dispatcher answers for all of them.
type node struct {
	address
	state          nodeState
	holds          holdings
	round          uint32 // the number of rounds that the node has been sent
	completedRound uint32 // the latest round that it has run; only the assertions read it
	ticks          int    // the ticks since the latest request
	silentSince    int64  // when its silence was first noticed, by Env.Elapsed, or 0

	// See Attempt.MayHaveCrashedNode.
	stepsSent bool // A round was sent to the node and got no immediate response.
	lost      bool // The node became unreachable before the attempt was decided.

	// The replies of the node's latest round.
	out  []byte
	ends []int // where each reply ends in out
}

// nodeState says which request a node must be sent, or which response it owes.
type nodeState uint8

const (
	nodeIdle     nodeState = iota
	nodeEnlisted           // It has a share in the next round.
	nodeRoundDue
	nodeRunning // It has not responded to its round.
	nodeBlocked // It has not responded to its round, and has reported that it is waiting for locks.
	nodeCommitDue
	nodeAbortDue
	nodeAborting // It has not confirmed the abort.
)

// holdings is the most that a node may hold for the attempt. It errs on the high side, because a request may take
// effect even if its response never arrives.
type holdings uint8

const (
	holdsNothing            holdings = iota // No round has reached the node, or it has confirmed the abort.
	holdsLocks                              // Its branches are not prepared.
	holdsPrepared                           // It has been asked to prepare.
	holdsPreparedAfterAbort                 // It has ignored the abort; see engine.ResponseStillPrepared.
)

func (n *node) isInRound() bool { return n.state == nodeRunning || n.state == nodeBlocked }

// isDue reports whether the node must be sent a request.
func (n *node) isDue() bool {
	switch n.state {
	case nodeRoundDue, nodeCommitDue, nodeAbortDue:
		return true
	case nodeRunning, nodeBlocked, nodeAborting:
		return n.ticks >= repeatTicks
	}
	return false
}

// confirmAbort records a ResponseAborted or a ResponseStillPrepared.
func (n *node) confirmAbort(kind engine.ResponseKind) {
	if n.state != nodeAborting {
		return
	}
	n.state = nodeIdle
	if kind == engine.ResponseStillPrepared {
		n.holds = holdsPreparedAfterAbort
	} else if n.holds != holdsPreparedAfterAbort {
		n.holds = holdsNothing
	}
}

// nodeRequest returns the request or the message that is due for node i.
func (a *Attempt) nodeRequest(i int) Action {
	n, req := &a.nodes[i], a.newRequest(i)
	switch n.ticks = 0; n.state {
	case nodeRoundDue:
		a.fillRound(req, i)
		return n.action(SendRound, req)
	case nodeRunning, nodeBlocked:
		req.Kind, req.Round = engine.RequestProbe, n.round
	case nodeAbortDue, nodeAborting:
		n.state = nodeAborting
		req.Kind, req.Txn, req.WillRetry = engine.RequestAbort, a.id, a.cause.allowsRetry()
		req.Participants = a.appendShardsOn(req.Participants, i)
	case nodeCommitDue:
		n.state = nodeIdle
		if n.holds == holdsPrepared {
			return a.commitMessage(i)
		}
		req.Kind, req.Version = engine.RequestCommit, a.version
	}
	return n.action(SendRequest, req)
}

// commitMessage returns the first Commit for the prepared shards of node i, which is sent on behalf of the home.
func (a *Attempt) commitMessage(i int) Action {
	a.message = txn.Message{
		Kind: txn.Commit, Home: txn.ShardEpoch{Shard: a.id.Home, Epoch: a.id.Epoch}, Txn: a.id, Version: a.version,
		Saga: uint64(a.cfg.Saga), Shards: a.appendShardsOn(a.message.Shards[:0], i),
	}
	return Action{Kind: SendMessage, Message: &a.message}
}

// sentToNode handles the immediate response to the latest request, which is nil if there is none.
func (a *Attempt) sentToNode(n *node, resp *engine.SagaResponse) {
	if a.request.Kind == engine.RequestRun {
		a.indexReplies()
		switch {
		case resp == nil:
			n.stepsSent = true
		case isUndelivered(resp.Kind) && n.round == 1:
			n.holds = holdsNothing
		case isUndelivered(resp.Kind):
			n.holds = holdsLocks
		}
	}
	if resp != nil && a.request.Kind != engine.RequestCommit {
		a.handleNodeResponse(n, resp)
	}
}

// nodeWithIncarnation returns the node with the given incarnation, or nil if there is none.
func (a *Attempt) nodeWithIncarnation(id topology.IncarnationID) *node {
	for i := range a.nodes {
		if a.nodes[i].incarnation == id {
			return &a.nodes[i]
		}
	}
	return nil
}

func (a *Attempt) involvesOtherNodes() bool {
	return len(a.nodes) > 1 || len(a.nodes) == 1 && a.nodes[0].member != a.topo.Self
}

func (a *Attempt) anyNodeIs(s nodeState) bool {
	for i := range a.nodes {
		if a.nodes[i].state == s {
			return true
		}
	}
	return false
}

func (a *Attempt) allNodesIdle() bool {
	for i := range a.nodes {
		if a.nodes[i].state != nodeIdle {
			return false
		}
	}
	return true
}

// mostHeld returns the highest holdings of any node.
func (a *Attempt) mostHeld() (most holdings) {
	for i := range a.nodes {
		most = max(most, a.nodes[i].holds)
	}
	return most
}

func (a *Attempt) setAllNodes(s nodeState) {
	for i := range a.nodes {
		a.nodes[i].state = s
	}
}

// address identifies the process that receives a request.
type address struct {
	member      topology.MemberNumber
	incarnation topology.IncarnationID // 0 if the member is unknown
}

// primaryOf returns the address of a shard's primary.
func primaryOf(topo *topology.Topology, shard int) address {
	addr := address{member: topo.Assignments[shard].Primary}
	if m := topo.Member(addr.member); m != nil {
		addr.incarnation = m.IncarnationID
	}
	return addr
}

func (addr address) action(kind ActionKind, req *engine.SagaRequest) Action {
	return Action{Kind: kind, To: addr.member, Incarnation: addr.incarnation, Request: req}
}
