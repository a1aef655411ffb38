package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// diverged is the panic value that unwinds a script whose workspace may have given different replies than the shards.
type diverged struct{}

// ensureWorkspace returns the script's workspace, and opens an empty one if there is none.
func (r *run) ensureWorkspace() *workspace {
	if r.workspace == nil {
		r.workspace = r.tx.env.openWorkspace(r.tx.chooseTime())
		r.workspace.pendingWrites = &r.memory.writes
		r.workspace.resetPending()
	}
	return r.workspace
}

// tryInWorkspace runs a script's steps in its workspace, or postpones them. It returns false if they must run on the
// shards.
func (r *run) tryInWorkspace(t *Tx, steps []Step, w *reply.Writer) bool {
	if slices.ContainsFunc(steps, func(s Step) bool { return !s.isSingleKey(t) }) {
		return false
	}
	if r.workspace == nil || !r.workspace.canRun(t, steps) {
		if r.postpone(t, steps, w) {
			return true
		}
		if r.shouldRehearse(t, steps) {
			r.beginRehearsal()
			r.rehearse(t, steps, w)
			return true
		}
		if !r.loadStepKeys(t, steps) || !r.workspace.canRun(t, steps) {
			return false
		}
	}
	for i := range steps {
		if r.workspace.revealsOrder(t, &steps[i]) {
			return false
		}
	}
	if !r.workspace.canAdd(steps) {
		r.flush()
		if !r.workspace.canAdd(steps) {
			return false
		}
	}
	r.workspace.do(t, steps, w)
	return true
}

// postpone defers a command whose reply the script ignores, and reports whether it could. An error from the command is
// detected only when it finally runs.
func (r *run) postpone(t *Tx, steps []Step, w *reply.Writer) bool {
	if len(steps) != 1 || !steps[0].ReplyUnused || steps[0].Cmd.Flags&command.Blocking != 0 {
		return false
	}
	ws, s := r.ensureWorkspace(), &steps[0]
	if !ws.canAdd(steps) {
		r.flush()
		if !ws.canAdd(steps) {
			return false
		}
	}
	ws.add(s)
	ws.ends = append(ws.ends, len(ws.replies.Buf))
	ws.postponed++
	postponed := &ws.steps[len(ws.steps)-1]
	postponed.ReplyUnused = true
	if !ws.shardOnly.contains(postponed.Args[s.Key]) {
		ws.shardOnly.add(bytes.Clone(postponed.Args[s.Key]))
	}
	s.replyOK(w)
	return true
}

// replyOK answers a step that has not run, and whose reply the script ignores.
func (s *Step) replyOK(w *reply.Writer) {
	s.from = len(w.Buf)
	w.OK()
	s.to = len(w.Buf)
}

// loadStepKeys loads the steps' keys into the workspace, along with other keys that the script will probably use next.
// It returns false if the steps could not run in the workspace even then.
func (r *run) loadStepKeys(t *Tx, steps []Step) bool {
	var names [][]byte
	for i := range steps {
		name := steps[i].Args[steps[i].Key]
		switch ws := r.workspace; {
		case !steps[i].fitsWorkspace(t), ws != nil && ws.shardOnly.contains(name):
			return false
		case ws == nil || !ws.keys.contains(name):
			names = append(names, bytes.Clone(name))
		}
	}
	needed := len(names)
	if len(steps) == 1 && r.rehearsal.caution <= 0 {
		names = append(names, r.readahead.predict(names[0], r.workspace)...)
	}
	if r.memory.isFull() {
		r.flush()
		r.endWorkspace()
	}
	for _, name := range names {
		r.memory.want(name)
	}
	r.rehearsal.speculative = len(names) > needed
	r.fetchWantedKeys()
	r.rehearsal.speculative = false
	r.copyFetchedKeys()
	r.rehearsal.fetches++
	r.rehearsal.caution--
	if len(steps) == 1 && !r.workspace.holds(names[0]) {
		// The key turned out to be shard-only, so stop reading ahead from this reply.
		r.readahead.window = 0
	}
	return true
}

// runAtShards runs steps on their shards, after any pending writes to the same keys. A step that is not a single-key
// step (see isSingleKey) may use any key, so all pending writes run first, and the workspace is closed if the steps
// write. A step with the flag command.Sequenced also follows all pending writes.
func (r *run) runAtShards(t *Tx, steps []Step, w *reply.Writer) {
	ws := r.workspace
	switch {
	case ws == nil:
	case slices.ContainsFunc(steps, func(s Step) bool { return !s.isSingleKey(t) }):
		r.flush()
		if !readOnlySteps(steps) {
			r.endWorkspace()
		}
	default:
		if !readOnlySteps(steps) {
			ws.markShardOnly(steps)
		}
		dependsOnPending := func(s Step) bool {
			return ws.writesKey(&s) || s.Cmd.Flags&command.Sequenced != 0 && ws.effectiveWrites() != nil
		}
		if slices.ContainsFunc(steps, dependsOnPending) {
			r.flushWith(steps, w)
			return
		}
	}
	r.steps, r.dest = steps, w
	r.await()
}

// flush runs the pending writes on the shards.
func (r *run) flush() {
	ws := r.workspace
	if ws.effectiveWrites() != nil {
		w, db := reply.Writer{Proto: max(ws.replies.Proto, reply.RESP2)}, r.tx.DB
		r.tx.DB = r.tx.Call.DB
		r.flushWith(nil, &w)
		r.tx.DB = db
	}
	ws.resetPending()
}

// flushWith runs the pending writes on the shards, followed by steps, whose replies go to w.
func (r *run) flushWith(steps []Step, w *reply.Writer) {
	ws := r.workspace
	if ws.mixedProtocols || len(ws.replies.Buf) > 0 && ws.replies.Proto != w.Proto {
		panic(diverged{}) // One round cannot reproduce replies in both RESP versions.
	}
	n, all := len(ws.steps), slices.Concat(ws.steps, steps)
	out := reply.Writer{Proto: w.Proto}
	r.steps, r.dest = all, &out
	r.await()
	if !ws.matchesReplies(all[:n], out.Buf) {
		panic(diverged{})
	}
	w.Errs += out.Errs - ws.replies.Errs
	for i := range steps {
		steps[i].from = len(w.Buf)
		w.Raw(out.Buf[all[n+i].from:all[n+i].to])
		steps[i].to = len(w.Buf)
	}
	ws.resetPending()
}

// endWorkspace closes the workspace, and forgets the values that were fetched for it.
func (r *run) endWorkspace() {
	r.closeWorkspace()
	r.memory.forgetKeys()
}

func (r *run) closeWorkspace() {
	if ws := r.workspace; ws != nil {
		r.workspace = nil
		r.tx.env.closeWorkspace(ws)
	}
}

// deferPendingWrites attaches the script's remaining pending writes to the final round. On its shard, each step
// must succeed or fail exactly as it did in the workspace. A postponed step must succeed, because the script continued
// as if it had.
func (r *run) deferPendingWrites() {
	ws := r.workspace
	if ws == nil {
		return
	}
	r.finalSteps = ws.effectiveWrites()
	from := 0
	for i := range r.finalSteps {
		r.finalSteps[i].expect = engine.ExpectationOf(ws.replies.Buf[from:ws.ends[i]])
		from = ws.ends[i]
	}
}
