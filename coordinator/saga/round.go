package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// round holds the steps that the nodes have been asked to run.
type round struct {
	// allShards sends the round to every shard of the attempt, even without steps, which confirms that the shards still
	// hold their locks. vote also asks them to vote.
	allShards, vote bool
	unsent          bool // The round waits for a transaction ID.

	steps     []Step
	dest      *reply.Writer  // receives the replies; nil discards them
	locations []stepLocation // one for each step
	errs      uint64         // the number of error replies

	// The keys that are known before the program runs, which the first round locks.
	knownKeys   []keyRef
	wholeShards shard.Set // shards in which every key is needed
}

// stepLocation records where a step was sent: the node, the shard, and the index of the step's reply in the
// node's response.
type stepLocation struct{ node, shard, reply int32 }

// nodeFor adds a shard to the attempt if necessary, and returns the index of its primary in c.nodes.
func (c *Coordinator) nodeFor(shard int) int {
	if !c.shardSet[shard] {
		c.shardSet[shard] = true
		c.shards = append(c.shards, txn.ShardEpoch{Shard: shard, Epoch: c.topo.Assignments[shard].Epoch})
	}
	primary := c.topo.Assignments[shard].Primary
	if i := c.nodes.indexOfMember(primary); i >= 0 {
		return i
	}
	node := nodeState{member: primary}
	if m := c.topo.Member(primary); m != nil {
		node.incarnation = m.IncarnationID
	}
	c.nodes = append(c.nodes, node)
	return len(c.nodes) - 1
}

// assignNodes assigns each step to its node. It fails the attempt and returns false if a node does
// not support its step's command.
func (c *Coordinator) assignNodes() bool {
	if hasUnsupportedSteps(c.topo, c.steps) {
		c.failure, c.mustAbort = ErrUnsupported, true
		return false
	}
	c.locations = c.locations[:0]
	for i := range c.steps {
		s := &c.steps[i]
		shard := s.Shard
		if s.Key > 0 && s.Each == nil {
			shard = c.shardOf(s.Args[s.Key])
		}
		c.locations = append(c.locations,
			stepLocation{node: int32(c.nodeFor(shard)), shard: int32(shard)})
	}
	return true
}

// sendRound sends a round of the program's steps. A plan has a single round, so if the plan writes and has remote
// nodes, that round also asks for the votes.
func (c *Coordinator) sendRound(steps []Step, dest *reply.Writer) {
	if c.steps, c.dest = steps, dest; !c.assignNodes() {
		return
	}
	if c.wholeShards != nil { // Only a program's first round has this set, and a plan never does.
		c.addKnownNodes()
	}
	if c.run.plan != nil {
		c.sharedLocks = readOnlySteps(steps)
		c.vote = !c.sharedLocks && c.nodes.anyRemote(c.topo.Self)
	}
	c.dispatchRound()
}

// dispatchRound sends each node its share of the current round. A round that asks for votes first needs a
// transaction ID; proceed calls dispatchRound again if that does not arrive immediately.
func (c *Coordinator) dispatchRound() {
	if c.vote && c.txn.IsZero() {
		c.beginTxn()
	}
	if c.unsent = c.vote && c.txn.IsZero(); c.unsent {
		return
	}
	c.replies, c.ends, c.errs = c.replies[:0], c.ends[:0], 0
	toAll := c.allShards || c.wholeShards != nil
	for i := range c.nodes {
		if !c.mustAbort && (toAll || c.hasStepsFor(i)) {
			c.sendRun(i)
		}
	}
	c.knownKeys, c.wholeShards = nil, nil
}

// addKnownNodes adds the nodes for all keys and shards that are known in advance.
func (c *Coordinator) addKnownNodes() {
	for i := range c.knownKeys {
		c.nodeFor(c.knownKeys[i].shard)
	}
	c.wholeShards.Each(func(shard int) { c.nodeFor(shard) })
	if c.handoff != nil {
		c.nodeFor(c.shardOf(c.handoff.Key))
	}
}

// hasStepsFor reports whether node i has steps in this round.
func (r *round) hasStepsFor(i int) bool {
	return slices.ContainsFunc(r.locations, func(loc stepLocation) bool { return int(loc.node) == i })
}

// sendRun sends node i its share of the round's steps.
func (c *Coordinator) sendRun(i int) {
	node := &c.nodes[i]
	node.round++
	node.out, node.ends = nil, nil
	req := c.buildRunRequest(i)
	node.mayBePrepared = c.vote && !req.SharesLog
	c.dispatch(i, req)
}

// buildRunRequest returns the request that carries node i's share of the round's steps.
func (c *Coordinator) buildRunRequest(i int) *engine.SagaRequest {
	req, node := c.newRequest(engine.RequestRun), &c.nodes[i]
	req.Round, req.Proto, req.ReadOnly, req.DiscardReplies = node.round, reply.RESP2, c.sharedLocks, c.dest == nil
	if req.Limits = c.limitClass(); c.dest != nil {
		req.Proto = c.dest.Proto
	}
	if c.vote {
		req.Txn, req.Participants = c.txn, append(req.Participants, c.shards...)
		req.SharesLog = c.sharesHomeLog(node.member)
	}
	if len(c.work) != c.topo.Shards() {
		c.work = make([]int32, c.topo.Shards())
	}
	for n := range c.locations {
		if loc := &c.locations[n]; int(loc.node) == i {
			w := c.workFor(req, int(loc.shard))
			loc.reply = int32(len(w.Steps))
			w.Steps = append(w.Steps, c.stepFor(&c.steps[n]))
		}
	}
	if node.round == 1 {
		c.lockKnown(req, i)
	}
	if c.allShards {
		for _, s := range c.shards {
			if c.topo.Assignments[s.Shard].Primary == node.member {
				c.workFor(req, s.Shard)
			}
		}
	}
	c.indexReplies(req, i)
	for n := range req.Work {
		c.work[req.Work[n].Shard] = 0
	}
	return req
}

// workFor returns the request's work for a shard, and adds it if necessary.
func (c *Coordinator) workFor(req *engine.SagaRequest, shard int) *engine.Work {
	if at := c.work[shard]; at > 0 {
		return &req.Work[at-1]
	}
	n := len(req.Work)
	if n < cap(req.Work) {
		req.Work = req.Work[:n+1] // Reuse the slices of an earlier element.
	} else {
		req.Work = append(req.Work, engine.Work{})
	}
	w := &req.Work[n]
	*w = engine.Work{Shard: shard, Epoch: c.topo.Assignments[shard].Epoch, Locks: w.Locks[:0], Steps: w.Steps[:0]}
	c.work[shard] = int32(n + 1)
	return w
}

func (c *Coordinator) stepFor(s *Step) engine.SagaStep {
	return engine.SagaStep{
		Cmd: s.Cmd, DB: c.run.tx.DB, Key: s.Key, Args: s.Args, Each: s.Each, Wait: s.Wait, Position: s.Position,
		Client: c.run.tx.clientOf(s), Seed: s.seed, Expect: s.expect,
	}
}

// lockKnown adds explicit locks to node i's request for keys that are known in advance but not used by any step
// in this round.
func (c *Coordinator) lockKnown(req *engine.SagaRequest, i int) {
	c.wholeShards.Each(func(shard int) {
		if c.nodeFor(shard) == i {
			w := c.workFor(req, shard)
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{All: true}})
		}
	})
	for n := range c.knownKeys {
		k := &c.knownKeys[n]
		if c.nodeFor(k.shard) != i {
			continue
		}
		if w := c.workFor(req, k.shard); len(w.Steps) > maxSearchedSteps || !hasStepOn(w, k) {
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(k.db), Name: string(k.name)}})
		}
	}
	if h := c.handoff; h != nil && c.nodeFor(c.shardOf(h.Key)) == i {
		w := c.workFor(req, c.shardOf(h.Key))
		w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(h.DB), Name: string(h.Key)}, Serve: true})
	}
}

// indexReplies converts the steps' reply indexes from per-shard to per-node.
func (c *Coordinator) indexReplies(req *engine.SagaRequest, i int) {
	c.starts = append(c.starts[:0], 0)
	for n := range req.Work {
		c.starts = append(c.starts, c.starts[n]+int32(len(req.Work[n].Steps)))
	}
	for n := range c.locations {
		if loc := &c.locations[n]; int(loc.node) == i {
			loc.reply += c.starts[c.work[loc.shard]-1]
		}
	}
}

// maxSearchedSteps limits how many steps lockKnown searches for a key, which avoids quadratic time. Above the limit,
// lockKnown may request a lock twice, which is harmless.
const maxSearchedSteps = 64

// hasStepOn reports whether any step of w uses the key.
func hasStepOn(w *engine.Work, k *keyRef) bool {
	for i := range w.Steps {
		s := &w.Steps[i]
		if s.Key > 0 && s.DB == k.db && string(s.Args[s.Key]) == string(k.name) {
			return true
		}
	}
	return false
}

// deliver appends the round's replies, in step order, to the program's destination writer. It returns false if they
// exceed that writer's limit.
func (c *Coordinator) deliver() (complete bool) {
	if c.dest == nil {
		return true
	}
	w := c.dest
	w.Buf = slices.Grow(w.Buf, len(c.replies))
	for i, loc := range c.locations {
		node, from := &c.nodes[loc.node], 0
		if loc.reply > 0 {
			from = node.ends[loc.reply-1]
		}
		s := &c.steps[i]
		s.from = len(w.Buf)
		w.Raw(node.out[from:node.ends[loc.reply]])
		s.to = len(w.Buf)
	}
	w.Errs += c.errs
	c.steps, c.dest = nil, nil
	return !w.Exceeded()
}

// newRequest returns an empty request of the given kind. The request is valid only until the next call to newRequest,
// which reuses its memory.
func (c *Coordinator) newRequest(kind engine.RequestKind) *engine.SagaRequest {
	req := &c.request
	*req = engine.SagaRequest{
		Kind: kind, Saga: c.id, Attempt: c.attempt, Now: c.call.Now,
		Work: req.Work[:0], Participants: req.Participants[:0],
	}
	return req
}

// dispatch sends a request to node i and starts waiting for the response.
func (c *Coordinator) dispatch(i int, req *engine.SagaRequest) {
	node := &c.nodes[i]
	if !node.waiting {
		node.waiting = true
		c.waiting++
	}
	node.kind, node.idleSinceTick, node.waitsForLocks, node.silentSince = req.Kind, false, false, 0
	arrivedEarlier := node.mayHaveArrived
	node.mayHaveArrived = true // Set this first, in case sending panics.
	resp := c.port.SendRequest(node.member, node.incarnation, req)
	if resp == nil {
		node.stepsSent = node.stepsSent || req.Kind == engine.RequestRun
		return
	}
	if resp.Kind >= engine.ResponseLost {
		node.mayHaveArrived = arrivedEarlier
		node.mayBePrepared = node.mayBePrepared && req.Kind != engine.RequestRun
	}
	c.recordResponse(i, resp)
}

// notify sends node i a request that has no response.
func (c *Coordinator) notify(i int, kind engine.RequestKind) {
	node := &c.nodes[i]
	c.port.SendRequest(node.member, node.incarnation, c.newRequest(kind))
}

// appendShardsOf appends the attempt's shards whose primary is the given member.
func (c *Coordinator) appendShardsOf(dst []txn.ShardEpoch, member topology.MemberNumber) []txn.ShardEpoch {
	for _, s := range c.shards {
		if c.topo.Assignments[s.Shard].Primary == member {
			dst = append(dst, s)
		}
	}
	return dst
}

// shardOf returns the shard that holds key in the attempt's topology.
func (c *Coordinator) shardOf(key []byte) int { return c.topo.Shard(slot.Of(key)) }
