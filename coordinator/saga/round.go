package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// round holds the steps that the nodes have been asked to run.
type round struct {
	steps     []Step
	dest      *reply.Writer  // receives the replies; nil discards them
	locations []stepLocation // one for each step
	known     knownLocks     // empty except in the first round
	// firstSequence is the engine.SagaStep.Sequence of the first step.
	firstSequence uint64
}

// stepLocation records where a step is sent.
type stepLocation struct {
	primary topology.MemberNumber
	shard   int32
	index   int32 // the step's index among those of its shard
}

// knownLocks holds the locks that a program is known to need before it runs.
type knownLocks struct {
	keys        []keyRef
	wholeShards shard.Set // shards in which every key is needed
	handoff     *Handoff
}

// runRound runs the steps that the program is waiting for. A plan has a single round, so if the plan writes, that round
// is also the one in which the shards vote.
func (c *Coordinator) runRound() {
	r := c.run
	if !c.enlist(r.steps, r.dest) {
		return
	}
	if !r.loading {
		r.tx.chooseTime()
	}
	switch {
	case r.plan == nil:
		c.attempt.Run()
	case readOnlySteps(r.steps):
		c.sharedLocks = !c.locksFirst
		c.attempt.Run()
	default:
		c.sharedLocks = false
		c.attempt.Prepare(true)
	}
}

// runFinalRound prepares the attempt of a finished program, along with the steps that the program has deferred.
func (c *Coordinator) runFinalRound() {
	r := c.run
	var dest *reply.Writer
	if r.finalHasReply {
		dest = &r.out
	}
	if len(r.finalSteps) > 0 {
		r.tx.chooseTime()
	}
	if len(r.finalSteps) == 0 || c.enlist(r.finalSteps, dest) {
		c.attempt.Prepare(len(r.finalSteps) > 0 || r.blocked != nil)
	}
}

// enlist makes steps the current round, and enlists their shards in the attempt. It fails the call and returns false if
// a node does not support its step's command.
func (c *Coordinator) enlist(steps []Step, dest *reply.Writer) bool {
	// Nothing that a rehearsal does may reach a shard (calls.md, invariant 3).
	if invariants.Enabled && c.run.rehearsal.active {
		panic("saga: a rehearsal has started a round")
	}
	if hasUnsupportedSteps(c.attempt.Topology(), steps) {
		c.fail(ErrUnsupported)
		return false
	}
	r := &c.round
	*r = round{steps: steps, dest: dest, locations: slices.Grow(r.locations[:0], len(steps)), known: c.unlocked}
	r.firstSequence = uint64(c.tally.steps) + 1
	c.tally.steps += int64(len(steps))
	c.tally.rounds++
	c.unlocked = knownLocks{}
	for i := range steps {
		s := &steps[i]
		shard := s.Shard
		if s.OnNode {
			primary := c.attempt.EnlistPrimary(shard)
			r.locations = append(r.locations, stepLocation{primary: primary, shard: int32(shard)})
			continue
		}
		if s.Key > 0 && s.Each == nil {
			shard = c.shardOf(s.Args[s.Key])
		}
		r.locations = append(r.locations, stepLocation{primary: c.attempt.Enlist(shard), shard: int32(shard)})
	}
	for i := range r.known.keys {
		c.attempt.Enlist(r.known.keys[i].shard)
	}
	r.known.wholeShards.Each(func(shard int) { c.attempt.Enlist(shard) })
	if h := r.known.handoff; h != nil {
		c.attempt.Enlist(c.shardOf(h.Key))
	}
	return true
}

// fillRound adds a node's share of the current round to the request for that node.
func (c *Coordinator) fillRound(req *engine.SagaRequest, to topology.MemberNumber) {
	if to != c.attempt.Topology().Self {
		c.env.RemoteRounds.Add(1)
		c.spansNodes = true
	}
	r := &c.round
	req.Proto, req.ReadOnly, req.DiscardReplies, req.Limits = reply.RESP2, c.sharedLocks, r.dest == nil, c.limitClass()
	if r.dest != nil {
		req.Proto = r.dest.Proto
	}
	for i := range r.locations {
		if loc := &r.locations[i]; loc.primary == to {
			w := c.workFor(&r.steps[i], loc)
			loc.index = int32(len(w.Steps))
			w.Steps = append(w.Steps, c.stepFor(&r.steps[i], r.firstSequence+uint64(i)))
		}
	}
	c.lockKnown(to)
}

func (c *Coordinator) workFor(s *Step, loc *stepLocation) *engine.Work {
	if s.OnNode {
		return c.attempt.NodeWork()
	}
	return c.attempt.Work(int(loc.shard))
}

func (c *Coordinator) stepFor(s *Step, sequence uint64) engine.SagaStep {
	return engine.SagaStep{
		Cmd: s.Cmd, DB: c.run.tx.DB, Key: s.Key, Args: s.Args, Each: s.Each, Wait: s.Wait, Position: s.Position,
		Client: c.run.tx.clientOf(s), Seed: s.seed, Sequence: sequence, Expect: s.expect,
	}
}

// lockKnown adds explicit locks to a node's request for keys that are known in advance but not used by any step in this
// round.
func (c *Coordinator) lockKnown(to topology.MemberNumber) {
	known, assignments := &c.round.known, c.attempt.Topology().Assignments
	known.wholeShards.Each(func(shard int) {
		if assignments[shard].Primary == to {
			w := c.attempt.Work(shard)
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{All: true}})
		}
	})
	for i := range known.keys {
		k := &known.keys[i]
		if assignments[k.shard].Primary != to {
			continue
		}
		if w := c.attempt.Work(k.shard); len(w.Steps) > maxSearchedSteps || !hasStepOn(w, k) {
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(k.db), Name: string(k.name)}})
		}
	}
	if h := known.handoff; h != nil && assignments[c.shardOf(h.Key)].Primary == to {
		w := c.attempt.Work(c.shardOf(h.Key))
		w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(h.DB), Name: string(h.Key)}, Serve: true})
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

// deliverReplies ends the current round, if there is one, by appending its replies in step order to the program's
// destination writer. It returns false if they exceed that writer's limit.
func (c *Coordinator) deliverReplies() (complete bool) {
	r := c.round
	c.round = round{locations: r.locations[:0]}
	if r.dest == nil {
		return true
	}
	w := r.dest
	size, errs := c.attempt.ReplyTotals()
	w.Buf = bulk.Reserve(w.Buf, size)
	for i, loc := range r.locations {
		s := &r.steps[i]
		s.from = len(w.Buf)
		if s.OnNode {
			w.Raw(c.attempt.NodeReply(int(loc.shard), int(loc.index)))
		} else {
			w.Raw(c.attempt.Reply(int(loc.shard), int(loc.index)))
		}
		s.to = len(w.Buf)
	}
	w.Errs += errs
	c.attempt.ReleaseReplies()
	return !w.Exceeded()
}

// shardOf returns the shard that holds key in the attempt's topology.
func (c *Coordinator) shardOf(key []byte) int { return slot.ShardIn(c.attempt.Topology().Slots, key) }

// readOnlySteps reports whether all steps are read-only.
func readOnlySteps(steps []Step) bool {
	return !slices.ContainsFunc(steps, func(s Step) bool { return s.Cmd.Flags&command.ReadOnly == 0 })
}
