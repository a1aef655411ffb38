package sim

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// blockedWait is the state of a blocked client. Several events race to end the wait, and the first to claim it wins.
type blockedWait struct {
	claimed bool
	op      *op
	call    *saga.Call
	blocked *saga.Blocked
	since   int64
}

func (w *blockedWait) tryClaim() bool {
	claimed := w.claimed
	w.claimed = true
	return !claimed
}

const (
	// maxBlockTime is the usual maximum timeout of a blocked client, in milliseconds. One client in ten waits up to
	// twenty times as long.
	maxBlockTime = 500
	// forever is longer than any simulation runs.
	forever = 10 * lifetime
)

// block registers the client's waiter and starts its timeout, as package session does when a call blocks.
func (c *client) block(o *op, call *saga.Call, b *saga.Blocked) {
	p := o.proc
	if c.proc != p {
		return
	}
	c.w.Stats.Blocked++
	o.waiting = true
	if prev := c.wait; prev != nil {
		p.sagas.RemoveWaiter(prev.blocked.Waiter, prev.blocked.DB, prev.blocked.Keys)
	}
	wait := &blockedWait{op: o, call: call, blocked: b, since: c.w.now}
	c.wait = wait
	b.Waiter.Claim = wait.tryClaim
	b.Retry = func() {
		if c.wait == wait {
			c.retryBlocked()
		}
	}
	b.Waiter.Done = func(out []byte) { c.served(o, string(out)) }
	if b.Resume || p.anyRemote(b.Keys) {
		served := o.resume(p)
		resumedCall := c.w.call(served, call.Cmd)
		resumedCall.Post = call.Post
		begin := p.sagas.Handoff(b.Waiter.Saga, resumedCall, func() { p.replied(served, string(resumedCall.Out.Buf)) })
		b.Waiter.Handoff = func(db int, key []byte, position uint64) {
			c.w.Stats.Handoffs++
			p.submitted[resumedCall] = served
			begin(db, key, position)
		}
		p.sagas.RegisterWaiter(b.Waiter)
	}
	c.w.after(c.blockTime(), func() { c.timeOut(wait) })
	if epochs := p.epochs(); c.epochChanged(epochs, o.epochs) {
		c.retryBlocked()
	}
}

func (c *client) blockTime() int64 {
	if c.w.rng.IntN(10) == 0 {
		return c.w.rng.Int64N(20 * maxBlockTime)
	}
	return c.w.rng.Int64N(maxBlockTime)
}

// anyRemote reports whether any of the keys is on another node.
func (p *process) anyRemote(keys [][]byte) bool {
	topo := p.env.Topology.Load()
	return slices.ContainsFunc(keys, func(key []byte) bool { return !topo.IsLocal(p.env.ShardOf(key)) })
}

// resume returns a new op that continues the blocked op o.
func (o *op) resume(p *process) *op {
	return &op{
		client: o.client, proc: p, args: o.args, resumed: true, now: p.clock(), began: o.client.w.now,
		epochs: p.epochs(),
	}
}

// served handles the reply from a local shard that has served the blocked client.
func (c *client) served(o *op, out string) {
	served := o.resume(o.proc)
	served.args = narrowToServedKey(o.args, out)
	if !strings.HasPrefix(out, "-ERR internal") && !isUnknownReply(out) && !isNoEffectReply(out) {
		entry := c.w.recordEffect(served)
		entry.definite = true
		entry.dependsOn(o.proc, o.proc.last())
	} else {
		served.noEffect, served.unknown = isNoEffectReply(out), isUnknownReply(out)
	}
	c.unblock()
	c.connTo(o.proc).send(o.proc, len(out), logRange{}, output{o.proc.last(), func() { served.reply(out, false) }})
}

// narrowToServedKey rewrites a multi-key BLPOP to name only the list that served it. That list is not necessarily the
// first non-empty one, so replaying the original arguments could pop from a different list.
func narrowToServedKey(args []string, out string) []string {
	if v, rest := reply.Parse([]byte(out)); args[0] == "BLPOP" && v.Len == 2 {
		key, _ := reply.Parse(rest)
		return []string{args[0], string(key.Bulk), args[len(args)-1]}
	}
	return args
}

// unblock removes the client's waiter from its queues.
func (c *client) unblock() {
	if b := c.wait; b != nil && c.proc != nil {
		c.proc.sagas.RemoveWaiter(b.blocked.Waiter, b.blocked.DB, b.blocked.Keys)
	}
	c.wait = nil
}

// timeOut ends the wait, unless another event has already claimed it.
func (c *client) timeOut(wait *blockedWait) {
	if c.wait != wait || !wait.tryClaim() {
		return
	}
	c.unblock()
	c.finishCall()
}

// onTopologyChange retries the client's blocked call if one of its shards has moved or restarted, because the shard has
// lost the waiter. It also retries if the primary of one of its shards has gone down.
func (c *client) onTopologyChange(before, after *topology.Topology) {
	oldEpochs := make([]uint64, len(before.Assignments))
	for i := range oldEpochs {
		oldEpochs[i] = before.Assignments[i].Epoch
	}
	if c.wait != nil && (c.epochChanged(c.proc.epochs(), oldEpochs) || c.waitsOnDownNode(before, after)) {
		c.retryBlocked()
	}
}

func (c *client) waitsOnDownNode(before, after *topology.Topology) bool {
	return slices.ContainsFunc(c.wait.blocked.Keys, func(key []byte) bool {
		primary := after.Assignments[c.w.opts.Setup.slots.Shard(slotOf(key))].Primary
		return after.Member(primary).State == topology.Down && before.Member(primary).State != topology.Down
	})
}

func (c *client) epochChanged(newEpochs, oldEpochs []uint64) bool {
	return slices.ContainsFunc(c.wait.blocked.Keys, func(key []byte) bool {
		i := c.w.opts.Setup.slots.Shard(slotOf(key))
		return newEpochs[i] != oldEpochs[i]
	})
}

// retryBlocked runs the blocked call again.
func (c *client) retryBlocked() {
	wait := c.wait
	if !wait.tryClaim() {
		return
	}
	c.w.trace("retrying blocked call: %v", wait.op)
	c.unblock()
	resumed := wait.op.resume(c.proc)
	c.proc.submit(resumed, c.w.call(resumed, wait.call.Cmd))
}

// allUnblocked reports whether all clients have stopped blocking. It is called once the cluster has settled, and fails
// the run if a client is still blocked on a key that could serve it.
func (w *World) allUnblocked() bool {
	noneBlocked := true
	for _, c := range w.clients {
		if wait := c.wait; wait != nil && !wait.claimed {
			for _, key := range wait.blocked.Keys {
				w.checkNotServable(wait, key)
			}
			noneBlocked = false
		}
	}
	return noneBlocked
}

// checkNotServable fails the run if key holds what the blocked client is waiting for.
func (w *World) checkNotServable(wait *blockedWait, key []byte) {
	for _, n := range w.nodes[1:] {
		s := n.p.shards[w.opts.Setup.slots.Shard(slotOf(key))]
		if s == nil || s.engine.Closed() {
			continue
		}
		var k keyspace.Key
		s.engine.KS.Key(&k, wait.blocked.DB, key)
		if r := s.engine.KS.Peek(&k); r != 0 && s.engine.KS.Kind(r) == wait.blocked.Waiter.Kind {
			w.fail("key %s is ready, but the blocked call is not served: %v", key, wait.op)
		}
	}
}
