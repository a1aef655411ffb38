package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Calls whose programs need more than one round, such as SINTER or COPY, form groups too. Their programs run abreast:
// what all of them want next is one round. So the calls of a group must not get into each other's way. Either all of
// them only read, or none uses a key that another one writes.

// abreast is one call of such a group.
type interleavedCall struct {
	run         *run
	duplicateOf int  // index of an earlier call with the same words, whose reply this one gets too; -1: there is none
	done        bool // its program has ended
}

// mostAlike is how many earlier calls are compared with the next one, to find one with the same words.
const maxDuplicateSearch = 4

// Abreast tells whether the call may be in a group of programs, and whether it only reads.
func (r *registry) CanInterleave(call *Call) (ok, reads bool) {
	c := &r.commands[call.Cmd.ID]
	if len(call.Queue) > 0 || call.Resumed || call.hasClientState() || c.Run == nil || r.isDynamic(call.Cmd, call.Args) ||
		call.Cmd.Route != command.RouteSaga && c.StartSlot == nil || call.Cmd.Flags&(command.Internal|command.Blocking) != 0 {
		return false, false
	}
	return true, c.SharesLocks != nil && c.SharesLocks(call.Args)
}

// runAbreast carries out a group of programs.
func runInterleaved(t *Tx) {
	g := t.Call.Batch
	outer := t.exec.(*run)
	g.startInterleaved(t, outer.onEventLoop)
	list := g.interleaved
	defer func() {
		for i := range list {
			if list[i].duplicateOf < 0 {
				list[i].run.stop()
			}
		}
	}()
	for advanceInterleaved(list) {
		runInterleavedRound(t, list)
	}
	g.Ends, g.heads.Buf = g.Ends[:0], g.heads.Buf[:0]
	for i := range list {
		p := list[i]
		if p.duplicateOf >= 0 {
			p.run = list[p.duplicateOf].run
		}
		if p.run.escalated || p.run.tooLarge {
			g.Ends = append(g.Ends, RunSeparately)
			continue
		}
		if p.duplicateOf < 0 {
			outer.finalSteps = append(outer.finalSteps, p.run.finalSteps...)
		}
		t.Out.Raw(p.run.out.Buf)
		t.Out.Errs += p.run.out.Errs
		g.Ends = append(g.Ends, len(t.Out.Buf))
	}
}

// Apart stands in Group.Ends for a call that has done nothing, as it takes so long that others must not wait for it. It
// is to run by itself.
const RunSeparately = -1

// startAbreast starts the programs of all calls, with the memory of earlier ones.
func (g *Batch) startInterleaved(t *Tx, onEventLoop bool) {
	g.interleaved = slices.Grow(g.interleaved[:0], len(g.Calls))[:len(g.Calls)]
	for i := range g.Calls {
		call, p := &g.Calls[i], &g.interleaved[i]
		call.Now = t.Now
		if p.run == nil {
			p.run = &run{}
		}
		if p.duplicateOf = findDuplicate(g.Calls[:i], call); p.duplicateOf >= 0 {
			p.done = true
			continue
		}
		p.done = false
		t.env.resetRun(p.run, call, onEventLoop, false)
		p.run.interleaved = true
	}
}

// alike returns the index of a call that only reads and has the same words, -1 if none is found.
func findDuplicate(calls []Call, call *Call) int {
	if call.Cmd.Flags&command.ReadOnly == 0 {
		return -1
	}
	for i := range calls[:min(len(calls), maxDuplicateSearch)] {
		if c := &calls[i]; c.Cmd == call.Cmd && c.NodeScope == call.NodeScope && slices.EqualFunc(c.Args[1:], call.Args[1:], bytes.Equal) {
			return i
		}
	}
	return -1
}

// advanceAbreast lets each program go on that has what it wanted. It is false if all have ended.
func advanceInterleaved(list []interleavedCall) (more bool) {
	for i := range list {
		p := &list[i]
		if !p.done && p.run.steps == nil {
			p.done = !p.run.next()
		}
		more = more || !p.done
	}
	return more
}

// roundAbreast runs what the programs want. All replies of a round are in one version of the protocol, so those who want
// another one wait for the next round.
func runInterleavedRound(t *Tx, list []interleavedCall) {
	g := t.Call.Batch
	g.steps = g.steps[:0]
	w := reply.Writer{Buf: g.heads.Buf} // which keeps what earlier rounds have brought
	for i := range list {
		if p := &list[i]; !p.done && (w.Proto == 0 || w.Proto == p.run.dest.Proto) {
			w.Proto = p.run.dest.Proto
			g.steps = append(g.steps, p.run.steps...)
		}
	}
	t.DoIn(&w, g.steps)
	done := g.steps
	for i := range list {
		p := &list[i]
		if p.done || p.run.dest.Proto != w.Proto {
			continue
		}
		to := p.run.dest
		for j := range p.run.steps {
			s := &p.run.steps[j]
			if to == &p.run.tx.scratch {
				s.Reply, s.to = done[j].Reply, replySet
				continue
			}
			s.from = len(to.Buf)
			to.Buf = append(to.Buf, done[j].Reply...)
			s.to = len(to.Buf)
		}
		done = done[len(p.run.steps):]
		p.run.steps = nil
	}
	g.heads.Buf = w.Buf
}
