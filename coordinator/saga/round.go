package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// round holds the steps that the participants have been asked to run. A round without steps only confirms their locks.
type round struct {
	steps  []Step
	dest   *reply.Writer  // receives the replies; nil discards them
	places []stepLocation // one for each step
	errs   uint64         // the number of error replies

	// The keys that are known before the program runs, which the first round locks.
	known []keyRef
	whole shard.Set // shards in which every key is needed
}

// stepLocation identifies the participant and shard that a step was sent to, and the index of its reply in that
// participant's response.
type stepLocation struct{ link, shard, reply int32 }

// participantFor returns the index of the participant on a shard's primary, and adds one if necessary.
func (c *Coordinator) linkFor(shard int) int {
	primary := c.topo.Assignments[shard].Primary
	if i := c.links.indexOfMember(primary); i >= 0 {
		return i
	}
	l := link{to: primary}
	if m := c.topo.Member(primary); m != nil {
		l.incarnation = m.IncarnationID
	}
	c.links = append(c.links, l)
	return len(c.links) - 1
}

// findParticipants assigns each step to its participant. It fails the attempt and returns false if a participant does
// not support its step's command.
func (c *Coordinator) findParticipants() bool {
	if c.env.unsupportedSteps(c.steps) {
		c.failure, c.mustAbort = ErrUnsupported, true
		return false
	}
	c.places = c.places[:0]
	for i := range c.steps {
		s := &c.steps[i]
		shard := s.Shard
		if s.Key > 0 && s.Each == nil {
			shard = c.env.ShardOf(s.Args[s.Key])
		}
		c.places = append(c.places, stepLocation{link: int32(c.linkFor(shard)), shard: int32(shard)})
	}
	return true
}

// sendRound sends a round of the program's steps. A plan has a single round, so if the plan writes and has remote
// participants, that round also carries the prepare request. The local participant goes first, and the others are asked
// to prepare only if it has prepared; package participant explains why.
func (c *Coordinator) sendRound(steps []Step, to *reply.Writer) {
	if c.steps, c.dest = steps, to; !c.findParticipants() {
		return
	}
	first := c.whole != nil // the first round of a program
	if first {
		c.linkKnownShards()
	}
	vote := false
	if c.run.plan != nil {
		c.sharedLocks = readOnlySteps(steps)
		vote = !c.sharedLocks && c.links.anyRemote(c.topo.Self)
	}
	c.replies, c.ends, c.errs = c.replies[:0], c.ends[:0], 0
	self := c.links.indexOfMember(c.topo.Self)
	if self >= 0 && (first || c.hasStepsFor(self)) {
		c.sendRun(self, vote)
		vote = vote && !c.links[self].waiting
	}
	for i := range c.links {
		if i != self && (first || c.hasStepsFor(i)) {
			// Do not ask for votes once a participant has refused. If the local one refused and this node then failed,
			// the others would count it as a yes and commit.
			c.sendRun(i, vote && !c.mustAbort)
		}
	}
	c.known, c.whole = nil, nil
}

// addKnownParticipants adds the participants for all keys and shards that are known in advance.
func (c *Coordinator) linkKnownShards() {
	for i := range c.known {
		c.linkFor(c.known[i].shard)
	}
	c.whole.Each(func(shard int) { c.linkFor(shard) })
	if c.handoff != nil {
		c.linkFor(c.handoff.Shard)
	}
}

// hasStepsFor reports whether participant i has steps in this round.
func (r *round) hasStepsFor(i int) bool {
	return slices.ContainsFunc(r.places, func(p stepLocation) bool { return int(p.link) == i })
}

// sendRun sends participant i its part of the round, unless an earlier participant has just reported that the saga
// committed.
func (c *Coordinator) sendRun(i int, vote bool) {
	if c.phase == committing {
		return
	}
	l := &c.links[i]
	l.round++
	l.prepareSent = l.prepareSent || vote
	l.out, l.ends = nil, nil
	c.dispatch(i, c.buildRunRequest(i, vote))
}

// buildRunRequest returns the request with participant i's part of the round.
func (c *Coordinator) buildRunRequest(i int, vote bool) *engine.SagaRequest {
	o, l := c.newRequest(engine.RequestRun), &c.links[i]
	o.Round, o.Proto, o.ReadOnly, o.DiscardReplies = l.round, reply.RESP2, c.sharedLocks, c.dest == nil
	if o.Limits = c.allowance(); c.dest != nil {
		o.Proto = c.dest.Proto
	}
	if vote {
		for j := range c.links {
			o.Participants = append(o.Participants, c.links[j].incarnation)
		}
	}
	if len(c.work) != c.env.Slots.Shards() {
		c.work = make([]int32, c.env.Slots.Shards())
	}
	for n := range c.places {
		if p := &c.places[n]; int(p.link) == i {
			w := c.workOn(o, int(p.shard))
			p.reply = int32(len(w.Steps))
			w.Steps = append(w.Steps, c.stepFor(&c.steps[n]))
		}
	}
	if l.round == 1 {
		c.lockKnown(o, i)
	}
	c.indexReplies(o, i)
	for n := range o.Work {
		c.work[o.Work[n].Shard] = 0
	}
	return o
}

// workFor returns the request's work for a shard, and adds it if necessary.
func (c *Coordinator) workOn(o *engine.SagaRequest, shard int) *engine.Work {
	if at := c.work[shard]; at > 0 {
		return &o.Work[at-1]
	}
	n := len(o.Work)
	if n < cap(o.Work) {
		o.Work = o.Work[:n+1] // Reuse the slices of an earlier element.
	} else {
		o.Work = append(o.Work, engine.Work{})
	}
	w := &o.Work[n]
	*w = engine.Work{Shard: shard, Epoch: c.topo.Assignments[shard].Epoch, Locks: w.Locks[:0], Steps: w.Steps[:0]}
	c.work[shard] = int32(n + 1)
	return w
}

func (c *Coordinator) stepFor(s *Step) engine.SagaStep {
	step := engine.SagaStep{
		Cmd: s.Cmd, DB: c.run.tx.DB, Key: s.Key, Args: s.Args, Each: s.Each, Wait: s.Wait, Client: c.run.tx.clientOf(s),
	}
	step.Expect = s.expect
	if h := c.handoff; h != nil && s.Wait != nil && h.DB == step.DB && string(h.Key) == string(s.Args[s.Key]) {
		step.Position = h.Position
	}
	return step
}

// lockKnown adds locks for the known keys that no step uses.
func (c *Coordinator) lockKnown(o *engine.SagaRequest, i int) {
	c.whole.Each(func(shard int) {
		if c.linkFor(shard) == i {
			w := c.workOn(o, shard)
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{All: true}})
		}
	})
	for n := range c.known {
		k := &c.known[n]
		if c.linkFor(k.shard) != i {
			continue
		}
		if w := c.workOn(o, k.shard); len(w.Steps) > maxSearchedSteps || !hasStepOn(w, k) {
			w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(k.db), Name: string(k.name)}})
		}
	}
	if h := c.handoff; h != nil && c.linkFor(h.Shard) == i {
		w := c.workOn(o, h.Shard)
		w.Locks = append(w.Locks, engine.Lock{Key: locks.Key{DB: uint8(h.DB), Name: string(h.Key)}, Serve: true})
	}
}

// indexReplies converts the steps' reply indexes from per-shard to per-participant.
func (c *Coordinator) indexReplies(o *engine.SagaRequest, i int) {
	c.starts = append(c.starts[:0], 0)
	for n := range o.Work {
		c.starts = append(c.starts, c.starts[n]+int32(len(o.Work[n].Steps)))
	}
	for n := range c.places {
		if p := &c.places[n]; int(p.link) == i {
			p.reply += c.starts[c.work[p.shard]-1]
		}
	}
}

// maxSearchedSteps limits how many steps lockKnown searches for a key, which avoids quadratic time. With more steps it
// may request a lock twice, which is harmless.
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

// deliver appends the round's replies, in step order, to the writer that the program chose. It returns false if they
// exceed that writer's limit.
func (c *Coordinator) deliver() (complete bool) {
	if c.dest == nil {
		return true
	}
	w := c.dest
	w.Buf = slices.Grow(w.Buf, len(c.replies))
	for i, p := range c.places {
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
	c.steps, c.dest = nil, nil
	return !w.Exceeded()
}

// newRequest returns an empty request of the given kind. It is valid until the next call, because its memory is reused.
func (c *Coordinator) newRequest(kind engine.RequestKind) *engine.SagaRequest {
	era := c.era
	if !c.inEra && !c.retainOutcome {
		era = c.env.Eras.Current()
	}
	o := &c.request
	*o = engine.SagaRequest{
		Kind: kind, Saga: c.id, Attempt: c.attempt, Era: era, Now: c.call.Now,
		Work: o.Work[:0], Participants: o.Participants[:0],
	}
	return o
}

// sendDecision tells participant i to commit or abort.
func (c *Coordinator) sendDecision(i int, kind engine.RequestKind) {
	o := c.newRequest(kind)
	o.WillRetry = kind == engine.RequestAbort && c.failure == ""
	o.RetainOutcome = kind == engine.RequestCommit && c.retainOutcome
	c.dispatch(i, o)
}

func (c *Coordinator) dispatch(i int, o *engine.SagaRequest) {
	l := &c.links[i]
	if !l.waiting {
		l.waiting = true
		c.waiting++
	}
	l.kind, l.idleSinceTick, l.waitsForLocks = o.Kind, false, false
	before := l.mayHaveArrived
	l.mayHaveArrived = true // Set this first, in case sending panics.
	if a := c.port.SendRequest(l.to, l.incarnation, o); a != nil {
		l.mayHaveArrived = before || a.Kind < engine.ResponseLost
		c.recordResponse(i, a)
	} else if o.Kind == engine.RequestRun {
		l.stepsSent = true
	}
}

// resend sends participant i its latest request again.
func (c *Coordinator) resend(i int) {
	l := &c.links[i]
	if l.kind == engine.RequestRun {
		c.dispatch(i, c.buildRunRequest(i, l.prepareSent))
		return
	}
	c.sendDecision(i, l.kind)
}
