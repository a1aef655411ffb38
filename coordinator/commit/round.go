package commit

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// participant is a shard on which the attempt has, or is about to have, a branch.
type participant struct {
	txn.ShardEpoch
	node       int32 // the index of its primary in nodes
	work       int32 // its index in the Work of the latest request that had work for it
	firstReply int32 // the index of its first reply in its node's response
}

// buffers holds the memory that an Attempt reuses when it is started again.
type buffers struct {
	nodes        []node        // in order of first use
	participants []participant // in order of first use
	// indexOf holds each shard's index in participants. It is never cleared, so an element is valid only if the
	// participant at that index is the same shard.
	indexOf    []int32
	request    engine.SagaRequest
	message    txn.Message
	replies    []byte // the replies of the latest round, except for huge ones
	ends       []int  // their end offsets, which are relative to the first reply of the same node
	replyBytes int    // the size of all of them
}

func (b *buffers) reset(shards int) {
	b.nodes, b.participants = b.nodes[:0], b.participants[:0]
	if len(b.indexOf) < shards {
		b.indexOf = make([]int32, shards)
	}
}

// Memory returns the number of bytes that the attempt may be keeping for replies.
func (a *Attempt) Memory() int { return max(cap(a.replies), a.replyBytes) }

// participant returns the participant for a shard, or nil if the shard has not been enlisted.
func (b *buffers) participant(shard int) *participant {
	if i := int(b.indexOf[shard]); i < len(b.participants) && b.participants[i].Shard == shard {
		return &b.participants[i]
	}
	return nil
}

// Enlist makes a shard a participant and includes its primary in the next round. It returns that primary.
func (a *Attempt) Enlist(shard int) topology.MemberNumber {
	p := a.participant(shard)
	if p == nil {
		a.indexOf[shard] = int32(len(a.participants))
		a.participants = append(a.participants, participant{
			ShardEpoch: txn.ShardEpoch{Shard: shard, Epoch: a.topo.Assignments[shard].Epoch},
			node:       int32(a.addPrimaryOf(shard)),
		})
		p = &a.participants[len(a.participants)-1]
	}
	n := &a.nodes[p.node]
	n.state = nodeEnlisted
	return n.member
}

// EnlistPrimary is like Enlist for a round of node steps, which does not make the shard a participant.
func (a *Attempt) EnlistPrimary(shard int) topology.MemberNumber {
	i := a.addPrimaryOf(shard)
	a.nodes[i].state = nodeEnlisted
	return a.nodes[i].member
}

// addPrimaryOf adds a shard's primary to the nodes if necessary, and returns its index.
func (a *Attempt) addPrimaryOf(shard int) int {
	for i := range a.nodes {
		if a.nodes[i].member == a.topo.Assignments[shard].Primary {
			return i
		}
	}
	a.nodes = append(a.nodes, node{address: primaryOf(a.topo, shard)})
	return len(a.nodes) - 1
}

// appendShardsOn appends the participants on node i to dst.
func (a *Attempt) appendShardsOn(dst []txn.ShardEpoch, i int) []txn.ShardEpoch {
	for k := range a.participants {
		if p := &a.participants[k]; int(p.node) == i {
			dst = append(dst, p.ShardEpoch)
		}
	}
	return dst
}

// newRequest returns an empty request for the given recipient. It reuses the memory of the previous request.
func (a *Attempt) newRequest(recipient int) *engine.SagaRequest {
	a.recipient = recipient
	a.request = engine.SagaRequest{
		Saga: a.cfg.Saga, Attempt: a.cfg.Number, Now: a.cfg.Now,
		Work: a.request.Work[:0], Participants: a.request.Participants[:0],
	}
	return &a.request
}

// fillRound turns req into the next round of node i, without any steps. A final round addresses each of the node's
// participants, and asks for their votes if the attempt has an ID.
func (a *Attempt) fillRound(req *engine.SagaRequest, i int) {
	n := &a.nodes[i]
	n.state, n.holds, n.silentSince, n.out, n.ends = nodeRunning, holdsLocks, 0, nil, nil
	n.round++
	req.Kind, req.Round = engine.RequestRun, n.round
	if a.state != preparing {
		return
	}
	for k := range a.participants {
		if p := &a.participants[k]; int(p.node) == i {
			a.Work(p.Shard)
		}
	}
	if a.id.IsZero() {
		return
	}
	req.Txn, req.Participants = a.id, slices.Grow(req.Participants, len(a.participants))
	for k := range a.participants {
		req.Participants = append(req.Participants, a.participants[k].ShardEpoch)
	}
	if req.SharesLog = a.sharesHomeLog(n); !req.SharesLog {
		n.holds = holdsPrepared
	}
}

// Work returns a shard's part of the request of a SendRound action, to which the caller appends locks and steps. The
// shard must have been enlisted, and its primary must be the recipient. The result is valid until the next call.
func (a *Attempt) Work(shard int) *engine.Work {
	p, req := a.participant(shard), &a.request
	if int(p.work) < len(req.Work) && req.Work[p.work].Shard == shard {
		return &req.Work[p.work]
	}
	p.work = int32(len(req.Work))
	req.Work = slices.Grow(req.Work, 1)[:p.work+1] // This keeps the slices of an earlier element.
	w := &req.Work[p.work]
	*w = engine.Work{Shard: shard, Epoch: p.Epoch, Locks: w.Locks[:0], Steps: w.Steps[:0]}
	return w
}

// NodeWork is like Work for a round that consists of node steps.
func (a *Attempt) NodeWork() *engine.Work {
	if len(a.request.Work) == 0 {
		a.request.Work = append(a.request.Work, engine.Work{Shard: engine.WholeNode})
	}
	return &a.request.Work[0]
}

// indexReplies records where each shard's replies will be in the response to the round that has just been sent.
func (a *Attempt) indexReplies() {
	count := 0
	for i := range a.request.Work {
		if w := &a.request.Work[i]; w.Shard != engine.WholeNode {
			a.participant(w.Shard).firstReply = int32(count)
			count += len(w.Steps)
		}
	}
}

// saveReplies keeps the replies in a node's response.
func (a *Attempt) saveReplies(n *node, resp *engine.SagaResponse) {
	from, first := len(a.replies), len(a.ends)
	a.ends, a.errs = append(a.ends, resp.Ends...), a.errs+resp.Errs
	n.out, n.ends = resp.Out, slices.Clip(a.ends[first:])
	if !bulk.IsHuge(resp.Out) {
		a.replies = bulk.Append(a.replies, resp.Out)
		n.out = slices.Clip(a.replies[from:])
	}
}

// ReleaseReplies lets the memory of the latest round's replies be freed if they are huge. Reply must not be called
// afterwards.
func (a *Attempt) ReleaseReplies() {
	if a.replyBytes > bulk.MaxPooled {
		a.replies = nil
		for i := range a.nodes {
			a.nodes[i].out = nil
		}
	}
}

// Reply returns the reply to the step at the given index in a shard's Work, once the round is complete. The result is
// valid until the next round starts.
func (a *Attempt) Reply(shard, index int) []byte {
	p := a.participant(shard)
	return a.nodes[p.node].reply(int(p.firstReply) + index)
}

// NodeReply is like Reply for a node step on the primary of a shard.
func (a *Attempt) NodeReply(shard, index int) []byte {
	return a.nodes[a.addPrimaryOf(shard)].reply(index)
}

func (n *node) reply(i int) []byte {
	from := 0
	if i > 0 {
		from = n.ends[i-1]
	}
	return n.out[from:n.ends[i]]
}

// ReplyTotals returns the size in bytes of the latest round's replies, and how many of them are errors.
func (a *Attempt) ReplyTotals() (bytes int, errs uint64) { return a.replyBytes, a.errs }

// TakeTiming returns the merged Timing of the responses that have arrived since its previous call.
func (a *Attempt) TakeTiming() (timing engine.Timing) {
	timing, a.timing = a.timing, engine.Timing{}
	return timing
}
