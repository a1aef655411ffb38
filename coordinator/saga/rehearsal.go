package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/coordinator/commit"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Fetching each undeclared key when a script first reads it would take a round for every key. At the first such key,
// the run therefore turns into a rehearsal: the script, and the rest of its batch, continue in the workspace as if all
// keys outside it were missing. The results are discarded, the keys that were asked for are fetched together, and
// the program starts again. A run that finds all of its keys in the workspace is the real one.
//
// Invariant: a rehearsal decides only which keys are locked and fetched. It sends no step to a shard, and its replies,
// writes, messages, log lines and statistics are discarded. A function never sees one, because it can keep variables.

const (
	// maxRehearsals limits the rehearsals of an attempt. Each finds the keys that depend on the values fetched before.
	maxRehearsals = 5
	// maxRepeatedRounds is how many rounds a program may have taken before a rehearsal, which makes it repeat them.
	maxRepeatedRounds = 4

	// The real run may not read all keys that a rehearsal or the readahead has asked for, so the call must not depend
	// on them. If their fetch fails, or waits for locks during maxSpeculativeTicks, the call is retried. The retry does
	// not speculate during its first speculationBackoff fetches, and each further such retry multiplies that number by
	// speculationBackoff.
	maxSpeculativeTicks = 2
	speculationBackoff  = 8
)

// rehearsal is the state that lets a script's run start again.
type rehearsal struct {
	active    bool
	exhausted bool // A script has exceeded a limit in a rehearsal, so the rest of its batch is not rehearsed.
	remaining int  // how many more may begin; 0 once the run has had an effect outside its workspace
	rounds    int  // the rounds since the program last started
	fetches   int  // how many of them have fetched keys, and need not be repeated
	caution   int  // how many more fetches must precede a rehearsal or any readahead
	// speculative is set while keys are being fetched that the real run may not read.
	speculative bool
	waitedTicks int // in speculative fetches
	// midCommand is set if the script's current command has taken a round. The rest of that command must not be
	// rehearsed, because it relies on what it has seen on the shards.
	midCommand bool
	// time is the call's time as of the last round. Until it has been sent to a shard, it can be chosen again after all
	// keys have been locked.
	time   callTime
	killed bool // SCRIPT KILL has ended a rehearsal, and must end the real run too.
}

// cannotRehearse is the panic value that ends the rehearsal of one script.
type cannotRehearse struct{}

// runInWorkspace runs the program of a script or a batch of scripts, after as many rehearsals as it needs.
func (r *run) runInWorkspace(program Program) {
	t, m, h := &r.tx, r.memory, &r.rehearsal
	m.forgetKeys()
	r.wantKnownKeys()
	h.remaining, h.time = maxRehearsals, *t.time
	for initial := *t; ; {
		r.fetchWantedKeys()
		h.rounds, h.fetches, h.midCommand, h.speculative = 0, 0, false, false
		r.copyFetchedKeys()
		r.runOrRehearse(program)
		if !h.active {
			return
		}
		if kill := t.script.req.Kill; kill != nil && kill.Load() {
			h.killed, h.remaining = true, 0
		}
		r.closeWorkspace()
		h.active, h.speculative, r.readahead = false, len(m.keys.list)-len(m.offsets) > 1, readahead{}
		r.out = reply.Writer{Proto: r.out.Proto, Buf: r.out.Buf[:0]}
		initial.script = t.script
		*t = initial
		*t.time = h.time
		t.LimitReply(&r.out)
	}
}

// runOrRehearse runs a program. If it has become a rehearsal, whatever would have stopped the run ends only the
// program, because it may be due to the missing keys.
func (r *run) runOrRehearse(program Program) {
	defer func() {
		if !r.rehearsal.active {
			return
		}
		switch p := recover(); p.(type) {
		case nil, cannotRehearse, needsClient:
		case escalate, tooLarge, overLimit: // Another rehearsal would be as expensive.
			r.rehearsal.remaining, r.rehearsal.exhausted = 0, true
		default:
			panic(p)
		}
	}()
	program(&r.tx)
}

// shouldRehearse reports whether the steps read a key that could be fetched, and the run may become a rehearsal.
func (r *run) shouldRehearse(t *Tx, steps []Step) bool {
	h := &r.rehearsal
	return h.remaining > 0 && h.caution <= 0 && h.rounds-h.fetches <= maxRepeatedRounds && !h.midCommand &&
		!t.script.caller.isSlow() && !r.memory.isFull() &&
		slices.ContainsFunc(steps, func(s Step) bool { return r.isMissing(t, &s) })
}

func (r *run) beginRehearsal() {
	r.rehearsal.active = true
	r.rehearsal.remaining--
	r.tx.env.Rehearsals.Add(1)
	r.tx.discardScript()
}

// noteRound records that a round or a local call with the given steps has completed.
func (h *rehearsal) noteRound(steps []Step, time *callTime) {
	h.rounds, h.midCommand, h.time = h.rounds+1, true, *time
	if h.remaining > 0 && !readOnlySteps(steps) {
		h.remaining = 0
	}
}

// discardScript marks the running script as one whose results will be discarded. It disables redis.log, and limits the
// Lua steps, because a script that sees an inconsistent state may never end.
func (t *Tx) discardScript() {
	req := &t.script.req
	req.MaxSteps, req.OutOfSteps, req.DiscardLog = inlineSteps, tooLong, true
}

// isMissing reports whether the script needs the reply to a step whose key it has not asked to fetch yet.
func (r *run) isMissing(t *Tx, s *Step) bool {
	return !s.ReplyUnused && s.fitsWorkspace(t) && !r.memory.keys.contains(s.Args[s.Key])
}

// rehearse runs steps in the workspace, whether or not it has their keys.
func (r *run) rehearse(t *Tx, steps []Step, w *reply.Writer) {
	ws := r.ensureWorkspace()
	for i := range steps {
		s := &steps[i]
		switch {
		case !s.isSingleKey(t),
			s.Cmd.Flags&(command.Internal|command.Blocking) != 0 && !t.env.registry.workspaceSafe[s.Cmd.ID]:
			panic(cannotRehearse{})
		case r.memory.isFull(), ws.engine.KS.Arena.Resident() > 4*maxFetchedBytes:
			panic(tooLarge{})
		case r.isMissing(t, s):
			r.memory.want(bytes.Clone(s.Args[s.Key]))
		}
		if s.ReplyUnused && !s.fitsWorkspace(t) { // For example, nothing depends on the XADD of an event.
			s.replyOK(w)
		} else {
			ws.step(t, s, w)
		}
	}
}

// beginScript adjusts the request of a script that is about to run.
func (r *run) beginScript(req *script.Request) {
	if req.Function != nil && !r.rehearsal.active { // Running it again would change its variables twice.
		r.rehearsal.remaining = 0
	}
	switch {
	case r.rehearsal.active && req.Function != nil:
		panic(cannotRehearse{})
	case r.rehearsal.active, r.outdatedRounds > 0:
		r.tx.discardScript()
	case r.rehearsal.killed:
		req.Kill.Store(true)
	}
}

// abortIfSpeculationWaits is called at each tick; see maxSpeculativeTicks.
func (c *Coordinator) abortIfSpeculationWaits() {
	if !c.WaitsForLocks() || !c.run.rehearsal.speculative {
		return
	}
	c.run.rehearsal.waitedTicks++
	if c.run.rehearsal.waitedTicks == maxSpeculativeTicks {
		c.attempt.Abort(commit.Restarted)
	}
}

// failedSpeculatively reports whether the attempt has failed for a key that the call may not need.
func (c *Coordinator) failedSpeculatively() bool {
	return c.phase == attempting && c.run.rehearsal.speculative && c.attempt.Cause() == commit.Unavailable
}
