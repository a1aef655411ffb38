package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// round is the steps that participants have been asked to run, nil: only whether they are
// still there.
type round struct {
	steps []Step
	to    *reply.Writer // for their replies, nil: nobody wants them
	at    []stepPlace   // of each step
	errs  uint64        // error replies

	// What is known before the program runs, and locked with the first round.
	known []keyRef
	whole shardSet // shards of which every key is needed
}

// stepPlace is where a step has gone, and which of its participant's replies is to it.
type stepPlace struct{ link, shard, reply int32 }

// link returns the index of the participant that has a shard, a new one if there is none.
func (c *Coordinator) link(shard int) int {
	primary := c.topo.Assignments[shard].Primary
	if i := c.links.at(primary); i >= 0 {
		return i
	}
	l := link{to: primary}
	if m := c.topo.Member(primary); m != nil {
		l.incarnation = m.IncarnationID
	}
	c.links = append(c.links, l)
	return len(c.links) - 1
}

// findParticipants finds the participant of each step; false: one does not know its command.
func (c *Coordinator) findParticipants() bool {
	if c.env.strange(c.steps) {
		c.failure, c.over = ErrOlder, true
		return false
	}
	c.at = c.at[:0]
	for i := range c.steps {
		s := &c.steps[i]
		shard := s.Shard
		if s.Key > 0 && s.Each == nil {
			shard = c.env.ShardOf(s.Args[s.Key])
		}
		c.at = append(c.at, stepPlace{link: int32(c.link(shard)), shard: int32(shard)})
	}
	return true
}

// send sends a round of the program's steps. If it is the only one, which a plan knows, and
// writes, it also asks to prepare: those on this node first, and others only if that is
// prepared, see coordinator/participant.
func (c *Coordinator) send(steps []Step, to *reply.Writer) {
	if c.steps, c.to = steps, to; !c.findParticipants() {
		return
	}
	first := c.whole != nil // of a program
	if first {
		c.meetKnown()
	}
	vote := false
	if c.run.plan != nil {
		c.shares = reading(steps)
		vote = !c.shares && c.links.remote(c.topo.Self)
	}
	c.replies, c.ends, c.errs = c.replies[:0], c.ends[:0], 0
	self := c.links.at(c.topo.Self)
	if self >= 0 && (first || c.concerns(self)) {
		c.sendRun(self, vote)
		vote = vote && !c.links[self].waiting
	}
	for i := range c.links {
		if i != self && (first || c.concerns(i)) {
			c.sendRun(i, vote && !c.over) // else one has refused at once, perhaps the one here, which would count as prepared
		}
	}
	c.known, c.whole = nil, nil
}

// meetKnown makes links for all that is known to be needed.
func (c *Coordinator) meetKnown() {
	for i := range c.known {
		c.link(c.known[i].shard)
	}
	c.whole.each(func(shard int) { c.link(shard) })
	if c.handed != nil {
		c.link(c.handed.Shard)
	}
}

// concerns tells whether a participant has steps in this round.
func (r *round) concerns(i int) bool {
	return slices.ContainsFunc(r.at, func(p stepPlace) bool { return int(p.link) == i })
}

// sendRun sends a participant its part of the round, unless one before it has answered at once that all have committed.
func (c *Coordinator) sendRun(i int, vote bool) {
	if c.phase == committing {
		return
	}
	l := &c.links[i]
	l.round++
	l.voted = l.voted || vote
	l.out, l.ends = nil, nil
	c.dispatch(i, c.part(i, vote))
}

// part returns the order with a participant's part of the round.
func (c *Coordinator) part(i int, vote bool) *engine.SagaRequest {
	o, l := c.head(engine.RequestRun), &c.links[i]
	o.Round, o.Proto, o.ReadOnly, o.DiscardReplies = l.round, reply.RESP2, c.shares, c.to == nil
	if o.Limits = c.allowance(); c.to != nil {
		o.Proto = c.to.Proto
	}
	if vote {
		for j := range c.links {
			o.Participants = append(o.Participants, c.links[j].incarnation)
		}
	}
	if len(c.work) != c.env.Slots.Shards() {
		c.work = make([]int32, c.env.Slots.Shards())
	}
	for n := range c.at {
		if p := &c.at[n]; int(p.link) == i {
			w := c.workOn(o, int(p.shard))
			p.reply = int32(len(w.Steps))
			w.Steps = append(w.Steps, c.stepFor(&c.steps[n]))
		}
	}
	if l.round == 1 {
		c.lockKnown(o, i)
	}
	c.number(o, i)
	for n := range o.Work {
		c.work[o.Work[n].Shard] = 0
	}
	return o
}

// workOn returns the order's work for a shard.
func (c *Coordinator) workOn(o *engine.SagaRequest, shard int) *engine.Work {
	if at := c.work[shard]; at > 0 {
		return &o.Work[at-1]
	}
	n := len(o.Work)
	if n < cap(o.Work) {
		o.Work = o.Work[:n+1] // whose lists are used again
	} else {
		o.Work = append(o.Work, engine.Work{})
	}
	w := &o.Work[n]
	*w = engine.Work{Shard: shard, Epoch: c.topo.Assignments[shard].Epoch, Locks: w.Locks[:0], Steps: w.Steps[:0]}
	c.work[shard] = int32(n + 1)
	return w
}

func (c *Coordinator) stepFor(s *Step) engine.SagaStep {
	step := engine.SagaStep{Cmd: s.Cmd, DB: c.run.tx.DB, Key: s.Key, Args: s.Args, Each: s.Each, Wait: s.Wait, Client: c.run.tx.clientOf(s)}
	step.Expect = s.expect
	if h := c.handed; h != nil && s.Wait != nil && h.DB == step.DB && string(h.Key) == string(s.Args[s.Key]) {
		step.Position = h.Position
	}
	return step
}

// lockKnown adds the locks of known keys that no step names.
func (c *Coordinator) lockKnown(o *engine.SagaRequest, i int) {
	c.whole.each(func(shard int) {
		if c.link(shard) == i {
			w := c.workOn(o, shard)
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{All: true}})
		}
	})
	for n := range c.known {
		k := &c.known[n]
		if c.link(k.shard) != i {
			continue
		}
		if w := c.workOn(o, k.shard); len(w.Steps) > maxSearchedSteps || !named(w, k) {
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(k.db), Name: string(k.name)}})
		}
	}
	if h := c.handed; h != nil && c.link(h.Shard) == i {
		w := c.workOn(o, h.Shard)
		w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(h.DB), Name: string(h.Key)}, Serve: true})
	}
}

// number makes the places of replies, which were counted by shard, count for the participant.
func (c *Coordinator) number(o *engine.SagaRequest, i int) {
	c.starts = append(c.starts[:0], 0)
	for n := range o.Work {
		c.starts = append(c.starts, c.starts[n]+int32(len(o.Work[n].Steps)))
	}
	for n := range c.at {
		if p := &c.at[n]; int(p.link) == i {
			p.reply += c.starts[c.work[p.shard]-1]
		}
	}
}

// maxSearchedSteps is how many steps lockKnown searches for a key. With more steps it asks for the lock a second time,
// which is harmless, because the search would take quadratic time.
const maxSearchedSteps = 64

// named tells whether a step of w is on the key.
func named(w *engine.Work, k *keyRef) bool {
	for i := range w.Steps {
		s := &w.Steps[i]
		if s.Key > 0 && s.DB == k.db && string(s.Args[s.Key]) == string(k.name) {
			return true
		}
	}
	return false
}

// deliver puts the replies of the round where the program wants them, in the
// order of its steps. It returns false if they exceed the limit of that writer.
func (c *Coordinator) deliver() (complete bool) {
	if c.to == nil {
		return true
	}
	w := c.to
	w.Buf = slices.Grow(w.Buf, len(c.replies))
	for i, p := range c.at {
		l, from := &c.links[p.link], 0
		if p.reply > 0 {
			from = l.ends[p.reply-1]
		}
		s := &c.steps[i]
		s.from = len(w.Buf)
		w.Raw(l.out[from:l.ends[p.reply]])
		s.to = len(w.Buf)
	}
	w.Errs += c.errs
	c.steps, c.to = nil, nil
	return !w.Exceeded()
}

// head returns an empty order, whose memory is the coordinator's.
func (c *Coordinator) head(kind engine.RequestKind) *engine.SagaRequest {
	era := c.era
	if !c.ending && !c.kept {
		era = c.env.Eras.Now()
	}
	o := &c.request
	*o = engine.SagaRequest{
		Kind: kind, Saga: c.id, Attempt: c.attempt, Era: era, Now: c.call.Now,
		Work: o.Work[:0], Participants: o.Participants[:0],
	}
	return o
}

// sendEnd tells a participant how the saga ends.
func (c *Coordinator) sendEnd(i int, kind engine.RequestKind) {
	o := c.head(kind)
	o.WillRetry = kind == engine.RequestAbort && c.failure == ""
	o.RetainOutcome = kind == engine.RequestCommit && c.kept
	c.dispatch(i, o)
}

func (c *Coordinator) dispatch(i int, o *engine.SagaRequest) {
	l := &c.links[i]
	if !l.waiting {
		l.waiting = true
		c.waiting++
	}
	l.kind, l.quiet, l.stuck = o.Kind, false, false
	before := l.reached
	l.reached = true // also if this panics
	if a := c.port.SendRequest(l.to, l.incarnation, o); a != nil {
		l.reached = before || a.Kind < engine.ResponseLost
		c.take(i, a)
	} else if o.Kind == engine.RequestRun {
		l.sent = true
	}
}

// repeat sends the last order of a participant again.
func (c *Coordinator) repeat(i int) {
	l := &c.links[i]
	if l.kind == engine.RequestRun {
		c.dispatch(i, c.part(i, l.voted))
		return
	}
	c.sendEnd(i, l.kind)
}
