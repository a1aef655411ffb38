package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Calls whose programs need several rounds, such as SINTER or COPY, are batched by interleaving their programs: each
// round combines the next steps of every program. The calls in such a batch must therefore not conflict. Either all of
// them are read-only, or no call uses a key that another call writes.

// interleavedCall is one call of an interleaved batch.
type interleavedCall struct {
	run         *run
	duplicateOf int  // the index of an identical earlier call whose reply is reused, or -1
	done        bool // Its program has finished.
}

// maxDuplicateSearch is how many calls at the start of a batch are searched for one with identical arguments.
const maxDuplicateSearch = 4

// CanInterleave reports whether the call can join an interleaved batch, and whether it is read-only.
func (e *Env) CanInterleave(call *Call) (ok, readOnly bool) {
	c := &e.registry.commands[call.Cmd.ID]
	if len(call.Queue) > 0 || call.Resumed != nil || call.hasClientState() || c.Run == nil ||
		e.isDynamic(call.Cmd, call.Args) ||
		call.Cmd.Route != command.RouteSaga && c.StartSlot == nil && !c.ReadsSnapshot ||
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
		call := list[i]
		if call.duplicateOf >= 0 {
			call.run = list[call.duplicateOf].run
		}
		if call.run.limitError != "" { // Its changes can be undone only with those of the batch.
			t.AbortAtLimit(call.run.limitError)
		}
		if call.run.escalated || call.run.tooLarge {
			batch.Ends = append(batch.Ends, RunSeparately)
			continue
		}
		if call.duplicateOf < 0 {
			outer.finalSteps = append(outer.finalSteps, call.run.finalSteps...)
		}
		t.Out.Raw(call.run.out.Buf)
		t.Out.Errs += call.run.out.Errs
		batch.Ends = append(batch.Ends, len(t.Out.Buf))
	}
}

// RunSeparately in Batch.Ends marks a call that was stopped, without effect, because it would have delayed the rest of
// the batch. The caller must run that call individually.
const RunSeparately = -1

// startInterleaved starts the programs of all calls, reusing the memory of earlier runs.
func (b *Batch) startInterleaved(t *Tx, onEventLoop bool) {
	b.interleaved = slices.Grow(b.interleaved[:0], len(b.Calls))[:len(b.Calls)]
	for i := range b.Calls {
		call, entry := &b.Calls[i], &b.interleaved[i]
		call.Now = t.Call.Now
		if entry.run == nil {
			entry.run = &run{}
		}
		if entry.duplicateOf = t.env.findDuplicate(b.Calls[:i], call); entry.duplicateOf >= 0 {
			entry.done = true
			continue
		}
		entry.done = false
		t.env.resetRun(entry.run, call, t.slots, onEventLoop, false)
		entry.run.interleaved, entry.run.topo, entry.run.tx.time = true, t.exec.(*run).topo, t.time
	}
}

// findDuplicate returns the index of a read-only call that is identical to call, or -1 if it finds none. A
// search has no duplicates, because its reply depends on the permissions of its user.
func (e *Env) findDuplicate(calls []Call, call *Call) int {
	if call.Cmd.Flags&command.ReadOnly == 0 || e.ReadsSnapshot(call.Cmd) {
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

// advanceInterleaved resumes each program whose steps have completed. It returns false once all programs have finished.
func advanceInterleaved(list []interleavedCall) (more bool) {
	for i := range list {
		call := &list[i]
		if !call.done && call.run.steps == nil {
			call.done = !call.run.next()
		}
		more = more || !call.done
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
		if call := &list[i]; !call.done && (w.Proto == 0 || w.Proto == call.run.dest.Proto) {
			w.Proto = call.run.dest.Proto
			batch.steps = append(batch.steps, call.run.steps...)
		}
	}
	t.DoIn(&w, batch.steps)
	executed := batch.steps
	for i := range list {
		call := &list[i]
		if call.done || call.run.dest.Proto != w.Proto {
			continue
		}
		dest := call.run.dest
		for j := range call.run.steps {
			s := &call.run.steps[j]
			if dest == &call.run.tx.scratch {
				s.Reply, s.to = executed[j].Reply, replySet
				continue
			}
			s.from = len(dest.Buf)
			dest.Buf = append(dest.Buf, executed[j].Reply...)
			s.to = len(dest.Buf)
		}
		executed = executed[len(call.run.steps):]
		call.run.steps = nil
	}
	batch.heads.Buf = w.Buf
}
