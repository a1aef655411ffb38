package saga

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/generic"
)

// diverged is the panic value that unwinds a script whose workspace may have given different replies than the shards.
type diverged struct{}

// loadDeclaredKeys opens a workspace with the declared keys of the script, or of all scripts in a batch.
func (r *run) loadDeclaredKeys() {
	calls := []Call{r.call}
	if batch := r.call.Batch; batch != nil {
		calls = batch.Calls
	}
	names := &r.memory.declared
	names.reset()
	for i := range calls {
		for _, name := range declaredKeys(&calls[i]) {
			if !names.contains(name) {
				names.add(name)
			}
		}
	}
	if len(names.list) > 0 {
		r.loadKeys(names.list)
	}
}

// declaredKeys returns the keys that a script declares, or nil if there are too many for a workspace.
func declaredKeys(call *Call) [][]byte {
	n, ok := num.ParseInt(call.Args[2])
	if rest := call.Args[3:]; ok && n >= 0 && n <= int64(min(len(rest), maxDeclaredKeys)) {
		return rest[:n]
	}
	return nil
}

// maxImageBytes is MaxWorkspaceValue as an argument. It is never modified.
var maxImageBytes = strconv.AppendInt(nil, MaxWorkspaceValue, 10)

// loadKeys copies the named keys, which must not be loaded yet, into the workspace. Large keys are marked as shard-only
// instead. So are keys that have expired by the call's time, because a shard may ignore that time.
func (r *run) loadKeys(names [][]byte) {
	t, m := &r.tx, r.memory
	image := t.Find("~image")
	m.steps, m.args = slices.Grow(m.steps[:0], len(names)), slices.Grow(m.args[:0], 3*len(names))
	for _, name := range names {
		m.args = append(m.args, nil, name, maxImageBytes)
		m.steps = append(m.steps, Step{Cmd: image, Args: slices.Clip(m.args[len(m.args)-3:]), Key: 1})
	}
	steps, w := m.steps, &m.images
	*w = reply.Writer{Proto: reply.RESP2, Buf: w.Buf[:0]}
	r.steps, r.dest, r.loading = steps, w, true
	r.await()
	r.loading = false
	ws := r.ensureWorkspace()
	journalLen, changes := ws.journal.Len(), ws.engine.Changes
	for i := range steps {
		switch v, _ := reply.Parse(w.Buf[steps[i].from:steps[i].to]); {
		case v.Null():
			ws.keys.add(steps[i].Args[1])
		case v.Kind == ':', hasExpired(v.Bulk, t.chooseTime()):
			ws.shardOnly.add(steps[i].Args[1])
		default:
			ws.put(t, steps[i].Args[1], v.Bulk)
		}
	}
	// Loading keys must not count as a change by the script; see effectiveWrites.
	ws.baseJournalLen += ws.journal.Len() - journalLen
	ws.baseChanges += ws.engine.Changes - changes
}

// hasExpired reports whether the key in a reply of ~image expires by the given time, in Unix milliseconds.
func hasExpired(image []byte, at int64) bool {
	expiry := generic.ImageExpiry(image)
	return expiry != 0 && expiry <= at
}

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
	s.from = len(w.Buf)
	w.OK()
	s.to = len(w.Buf)
	return true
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
		case ws != nil && ws.keys.contains(name),
			slices.ContainsFunc(names, func(n []byte) bool { return bytes.Equal(n, name) }):
		default:
			names = append(names, bytes.Clone(name))
		}
	}
	if len(steps) == 1 {
		names = append(names, r.readahead.predict(names[0], r.workspace)...)
	}
	if ws := r.workspace; ws != nil && len(ws.keys.list)+len(names) > maxWorkspaceKeys {
		r.flushAndEndWorkspace()
	}
	r.loadKeys(names)
	if len(steps) == 1 && !r.workspace.holds(names[0]) {
		// The key turned out to be shard-only, so stop reading ahead from this reply.
		r.readahead.window = 0
	}
	return true
}

// runAtShards runs steps on their shards, after any pending writes to the same keys. A step that is not a single-key
// step (see isSingleKey) may use any key, so all pending writes run first, and the workspace is closed if the steps
// write.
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
		if slices.ContainsFunc(steps, func(s Step) bool { return ws.writesKey(&s) }) {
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

// flushAndEndWorkspace runs the pending writes on the shards and closes the workspace.
func (r *run) flushAndEndWorkspace() {
	r.flush()
	r.endWorkspace()
}

func (r *run) endWorkspace() {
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
