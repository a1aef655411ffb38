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
	b       *saga.Blocked
	since   int64
}

func (c *blockedWait) tryClaim() bool {
	was := c.claimed
	c.claimed = true
	return !was
}

const (
	// maxBlockTime is the longest timeout of most blocked clients, in milliseconds. One in ten waits up to twenty times
	// as long.
	maxBlockTime = 500
	// forever is longer than any simulation runs.
	forever = 10 * lifetime
)

// block does what package session does when a call blocks.
func (c *client) block(o *op, call *saga.Call, b *saga.Blocked) {
	p := o.at
	if c.at != p {
		return
	}
	c.w.Stats.Blocked++
	o.waits = true
	if was := c.wait; was != nil {
		p.sagas.RemoveWaiter(was.b.Waiter, was.b.DB, was.b.Keys)
	}
	wait := &blockedWait{op: o, call: call, b: b, since: c.w.now}
	c.wait = wait
	b.Waiter.Claim = wait.tryClaim
	b.Retry = func() {
		if c.wait == wait {
			c.retryBlocked()
		}
	}
	b.Waiter.Done = func(out []byte) { c.served(o, string(out)) }
	if b.Resume || p.remote(b.Keys) {
		served := o.resume(p)
		again := c.w.call(served, call.Cmd)
		again.Post = call.Post
		begin := p.sagas.Handoff(b.Waiter.Saga, again, func() { p.replied(served, string(again.Out.Buf)) })
		b.Waiter.Handoff = func(db int, key []byte, position uint64) {
			c.w.Stats.Handoffs++
			p.submitted[again] = served
			begin(db, key, position)
		}
		p.sagas.RegisterWaiter(b.Waiter)
	}
	c.w.after(c.blockTime(), func() { c.timeOut(wait) })
	if epochs := p.epochs(); c.outdated(epochs, o.epochs) {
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
func (p *process) remote(keys [][]byte) bool {
	d := p.env.Topology.Load()
	return slices.ContainsFunc(keys, func(key []byte) bool { return !d.IsLocal(p.env.ShardOf(key)) })
}

// resume returns a new op that continues the blocked op o.
func (o *op) resume(p *process) *op {
	return &op{
		client: o.client, at: p, args: o.args, resumed: true, now: p.clock(), began: o.client.w.now, epochs: p.epochs(),
	}
}

// served handles the reply of a local shard that has claimed the blocked client.
func (c *client) served(o *op, out string) {
	served := o.resume(o.at)
	served.args = servedAt(o.args, out)
	if !strings.HasPrefix(out, "-ERR internal") && !isUnknownReply(out) && !isNoEffectReply(out) {
		m := c.w.recordEffect(served)
		m.definite = true
		m.dependsOn(o.at, o.at.last())
	} else {
		served.noEffect, served.unknown = isNoEffectReply(out), isUnknownReply(out)
	}
	c.unblock()
	c.connTo(o.at).send(o.at, len(out), logRange{}, output{o.at.last(), func() { served.reply(out, false) }})
}

// servedAt narrows the arguments of a pop from several lists to the list that the shard served it from. That need not
// be the first list that exists.
func servedAt(args []string, out string) []string {
	if v, rest := reply.Parse([]byte(out)); args[0] == "BLPOP" && v.Len == 2 {
		key, _ := reply.Parse(rest)
		return []string{args[0], string(key.Bulk), args[len(args)-1]}
	}
	return args
}

// unblock removes the client's waiter from its queues.
func (c *client) unblock() {
	if b := c.wait; b != nil && c.at != nil {
		c.at.sagas.RemoveWaiter(b.b.Waiter, b.b.DB, b.b.Keys)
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
func (c *client) onTopologyChange(before, now *topology.Topology) {
	was := make([]uint64, len(before.Assignments))
	for i := range was {
		was[i] = before.Assignments[i].Epoch
	}
	if c.wait != nil && (c.outdated(c.at.epochs(), was) || c.waitsOnDownNode(before, now)) {
		c.retryBlocked()
	}
}

func (c *client) waitsOnDownNode(before, now *topology.Topology) bool {
	return slices.ContainsFunc(c.wait.b.Keys, func(key []byte) bool {
		primary := now.Assignments[c.w.o.Setup.slots.Shard(slotOf(key))].Primary
		return now.Member(primary).State == topology.Down && before.Member(primary).State != topology.Down
	})
}

func (c *client) outdated(now, was []uint64) bool {
	return slices.ContainsFunc(c.wait.b.Keys, func(key []byte) bool {
		i := c.w.o.Setup.slots.Shard(slotOf(key))
		return now[i] != was[i]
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
	again := wait.op.resume(c.at)
	c.at.submit(again, c.w.call(again, wait.call.Cmd))
}

// allUnblocked reports whether no client is still blocked. It is called once the cluster has settled, and checks that
// no blocked client could have been served.
func (w *World) allUnblocked() bool {
	ended := true
	for _, c := range w.clients {
		if wait := c.wait; wait != nil && !wait.claimed {
			for _, key := range wait.b.Keys {
				w.checkNotServable(wait, key)
			}
			ended = false
		}
	}
	return ended
}

// checkNotServable fails the run if key holds what the blocked client is waiting for.
func (w *World) checkNotServable(wait *blockedWait, key []byte) {
	for _, n := range w.nodes[1:] {
		s := n.p.shards[w.o.Setup.slots.Shard(slotOf(key))]
		if s == nil || s.engine.Closed() {
			continue
		}
		var k keyspace.Key
		s.engine.KS.Key(&k, wait.b.DB, key)
		if r := s.engine.KS.Peek(&k); r != 0 && s.engine.KS.Kind(r) == wait.b.Waiter.Kind {
			w.fail("key %s is ready, but the blocked call is not served: %v", key, wait.op)
		}
	}
}
