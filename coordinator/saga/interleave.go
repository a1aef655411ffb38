package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Calls whose programs need several rounds, such as SINTER or COPY, can be batched too. Their programs are interleaved:
// the next steps of all of them form one round. The calls of such a batch must therefore not conflict. Either all of
// them are read-only, or none uses a key that another one writes.

// interleavedCall is one call of an interleaved batch.
type interleavedCall struct {
	run         *run
	duplicateOf int  // the index of an identical earlier call whose reply this one shares, or -1
	done        bool // Its program has finished.
}

// maxDuplicateSearch is how many earlier calls are searched for one with identical arguments.
const maxDuplicateSearch = 4

// CanInterleave reports whether the call can join an interleaved batch, and whether it is read-only.
func (e *Env) CanInterleave(call *Call) (ok, reads bool) {
	c := &e.registry.commands[call.Cmd.ID]
	if len(call.Queue) > 0 || call.Resumed || call.hasClientState() || c.Run == nil ||
		e.isDynamic(call.Cmd, call.Args) ||
		call.Cmd.Route != command.RouteSaga && c.StartSlot == nil ||
		call.Cmd.Flags&(command.Internal|command.Blocking) != 0 {
		return false, false
	}
	return true, c.SharesLocks != nil && c.SharesLocks(call.Args)
}

// runInterleaved is the program of an interleaved batch.
func runInterleaved(t *Tx) {
	batch := t.Call.Batch
	outer := t.exec.(*run)
	batch.startInterleaved(t, outer.onEventLoop)
	list := batch.interleaved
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
	batch.Ends, batch.heads.Buf = batch.Ends[:0], batch.heads.Buf[:0]
	for i := range list {
		p := list[i]
		if p.duplicateOf >= 0 {
			p.run = list[p.duplicateOf].run
		}
		if p.run.escalated || p.run.tooLarge {
			batch.Ends = append(batch.Ends, RunSeparately)
			continue
		}
		if p.duplicateOf < 0 {
			outer.finalSteps = append(outer.finalSteps, p.run.finalSteps...)
		}
		t.Out.Raw(p.run.out.Buf)
		t.Out.Errs += p.run.out.Errs
		batch.Ends = append(batch.Ends, len(t.Out.Buf))
	}
}

// RunSeparately marks a call in Batch.Ends that was stopped without effect because it would have kept the others
// waiting. The caller must run it by itself.
const RunSeparately = -1

// startInterleaved starts the programs of all calls, reusing the memory of earlier runs.
func (b *Batch) startInterleaved(t *Tx, onEventLoop bool) {
	b.interleaved = slices.Grow(b.interleaved[:0], len(b.Calls))[:len(b.Calls)]
	for i := range b.Calls {
		call, p := &b.Calls[i], &b.interleaved[i]
		call.Now = t.Now
		if p.run == nil {
			p.run = &run{}
		}
		if p.duplicateOf = findDuplicate(b.Calls[:i], call); p.duplicateOf >= 0 {
			p.done = true
			continue
		}
		p.done = false
		t.env.resetRun(p.run, call, onEventLoop, false)
		p.run.interleaved = true
	}
}

// findDuplicate returns the index of a read-only call that is identical to call, or -1 if it finds none.
func findDuplicate(calls []Call, call *Call) int {
	if call.Cmd.Flags&command.ReadOnly == 0 {
		return -1
	}
	for i := range calls[:min(len(calls), maxDuplicateSearch)] {
		if c := &calls[i]; c.Cmd == call.Cmd && c.NodeScope == call.NodeScope &&
			slices.EqualFunc(c.Args[1:], call.Args[1:], bytes.Equal) {
			return i
		}
	}
	return -1
}

// advanceInterleaved resumes each program whose steps have been answered. It returns false once all programs have
// finished.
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

// runInterleavedRound runs the pending steps of the programs as one round. All replies of a round use the same RESP
// version, so programs that need the other version wait for the next round.
func runInterleavedRound(t *Tx, list []interleavedCall) {
	batch := t.Call.Batch
	batch.steps = batch.steps[:0]
	w := reply.Writer{Buf: batch.heads.Buf} // Append, because the replies of earlier rounds are still in use.
	for i := range list {
		if p := &list[i]; !p.done && (w.Proto == 0 || w.Proto == p.run.dest.Proto) {
			w.Proto = p.run.dest.Proto
			batch.steps = append(batch.steps, p.run.steps...)
		}
	}
	t.DoIn(&w, batch.steps)
	done := batch.steps
	for i := range list {
		p := &list[i]
		if p.done || p.run.dest.Proto != w.Proto {
			continue
		}
		dest := p.run.dest
		for j := range p.run.steps {
			s := &p.run.steps[j]
			if dest == &p.run.tx.scratch {
				s.Reply, s.to = done[j].Reply, replySet
				continue
			}
			s.from = len(dest.Buf)
			dest.Buf = append(dest.Buf, done[j].Reply...)
			s.to = len(dest.Buf)
		}
		done = done[len(p.run.steps):]
		p.run.steps = nil
	}
	batch.heads.Buf = w.Buf
}
