package saga

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// homeState is a coordinator's state for the home of its transaction, or for the shard that it has asked to be the
// home.
type homeState struct {
	shard       int
	member      topology.MemberNumber
	incarnation topology.IncarnationID
	next        int   // the position from which nextHomeCandidate continues
	waiting     bool  // A RequestBegin or a RequestDecide is unanswered.
	silentSince int64 // when a tick first found the request unanswered (Liveness.Clock), or 0
}

// sharesHomeLog reports whether the branches on a member commit in the same record as the decision.
func (c *Coordinator) sharesHomeLog(member topology.MemberNumber) bool {
	return member == c.topo.Self && c.home.member == c.topo.Self
}

// nextHomeCandidate returns the next shard to try as the home. This node's shards come first, because they cost no
// round trip. Their order is fixed, so that a participant usually has to deal with only one home per node. The
// attempt's remote shards follow, for a node that has no usable shard.
func (c *Coordinator) nextHomeCandidate() (shard int, ok bool) {
	for count := len(c.topo.Assignments); c.home.next < count+len(c.shards); {
		i := c.home.next
		c.home.next++
		if i < count && c.topo.IsLocal(i) {
			return i, true
		}
		if i >= count && !c.topo.IsLocal(c.shards[i-count].Shard) {
			return c.shards[i-count].Shard, true
		}
	}
	return 0, false
}

// homeTimeoutMillis is how long a call keeps looking for a home, and how long a remote home may take to respond
// to a RequestDecide.
const homeTimeoutMillis = 10_000

// beginTxn asks the next candidate for a transaction ID. If all have refused, it aborts the attempt.
func (c *Coordinator) beginTxn() {
	shard, ok := c.nextHomeCandidate()
	if !ok {
		c.delayRetry, c.mustAbort = true, true
		if wall := c.env.Liveness.Wall; wall != nil && wall()-c.call.Now > homeTimeoutMillis {
			c.failure = ErrDown
		}
		return
	}
	c.home.shard, c.home.member, c.home.incarnation = shard, c.topo.Assignments[shard].Primary, 0
	if m := c.topo.Member(c.home.member); m != nil {
		c.home.incarnation = m.IncarnationID
	}
	req := c.newRequest(engine.RequestBegin)
	req.Txn.Home, req.Timeouts = shard, c.timeouts
	c.askHome(req)
}

// askHome sends a request to the home and starts waiting for the response.
func (c *Coordinator) askHome(req *engine.SagaRequest) {
	c.home.waiting, c.home.silentSince = true, 0
	if resp := c.port.SendRequest(c.home.member, c.home.incarnation, req); resp != nil {
		c.recordHomeResponse(resp)
	}
}

// notifyHome sends the home a one-way request, if the attempt has a home. If the request cannot be delivered, it
// returns a response that says why.
func (c *Coordinator) notifyHome(kind engine.RequestKind) *engine.SagaResponse {
	if c.txn.IsZero() {
		return nil
	}
	req := c.newRequest(kind)
	req.Txn = c.txn
	return c.port.SendRequest(c.home.member, c.home.incarnation, req)
}

// recordHomeResponse records the response of the home, or the reason why the request was not sent.
func (c *Coordinator) recordHomeResponse(resp *engine.SagaResponse) {
	if !c.home.waiting {
		return
	}
	c.home.waiting = false
	switch {
	case resp.Kind == engine.ResponseBegun:
		c.txn = resp.Txn
	case resp.Kind == engine.ResponseDecided:
		c.phase.to(committing)
	case c.phase == deciding:
		c.recordIfTimedOut(c.began) // If the attempt was slow, the home may have given up on it.
		c.delayRetry = true
		c.abort()
	case resp.Kind != engine.ResponseHomeRefused: // After a refusal, proceed tries the next candidate.
		c.abortUndelivered(resp.Kind)
	}
}

// decide asks the home to commit the transaction, for which all shards have voted yes.
func (c *Coordinator) decide() {
	req, latest := c.newRequest(engine.RequestDecide), c.env.Topology.Load()
	req.Txn = c.txn
	for _, s := range c.shards {
		switch {
		case !c.sharesHomeLog(c.topo.Assignments[s.Shard].Primary):
			req.Participants = append(req.Participants, s)
		case latest.Assignments[s.Shard].Epoch != s.Epoch: // The branch was not prepared, so its locks are gone.
			c.mustAbort = true
			return
		default:
			req.SharesLog = true
		}
	}
	c.phase.to(deciding)
	c.askHome(req)
}

// commit tells the participants of a committed attempt to apply it. It replies after notifying the local shards, so
// that the output gate holds the reply until their changes have reached the commit position. It does not wait for
// remote shards, whose keys stay locked until they apply the changes. If a Commit is lost, the home sends it again.
func (c *Coordinator) commit() {
	for i := range c.nodes {
		node := &c.nodes[i]
		if !node.mayBePrepared {
			c.notify(i, engine.RequestCommit)
			continue
		}
		c.message = txn.Message{
			Kind: txn.Commit, Home: txn.ShardEpoch{Shard: c.txn.Home, Epoch: c.txn.Epoch}, Txn: c.txn,
			Saga: uint64(c.id), Shards: c.appendShardsOf(c.message.Shards[:0], node.member),
		}
		c.port.SendMessage(&c.message)
	}
	c.reply()
	c.phase.to(ended)
}

// tickHome keeps the transaction pending, and gives up on a remote home that does not respond.
func (c *Coordinator) tickHome() {
	if c.phase > deciding {
		return
	}
	undelivered := c.notifyHome(engine.RequestKeepPending)
	switch {
	case !c.home.waiting || c.home.member == c.topo.Self:
	case c.phase < deciding:
		c.mustAbort = c.mustAbort || c.silentTooLong(&c.home.silentSince)
	case undelivered != nil && undelivered.Kind != engine.ResponseUnsent:
		c.giveUpDeciding()
	case c.home.silentSince == 0:
		c.home.silentSince = c.env.Liveness.now()
	case c.env.Liveness.now()-c.home.silentSince > homeTimeoutMillis:
		c.giveUpDeciding()
	}
}

// giveUpDeciding ends a saga whose RequestDecide may or may not have been executed. It must not abort the participants,
// which learn the outcome from the home.
func (c *Coordinator) giveUpDeciding() {
	c.home.waiting = false
	c.replyWithError(ErrUnknown)
	c.phase.to(ended)
}
