package saga

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// diverged is the panic value that unwinds a script whose workspace may have given different replies than the shards.
type diverged struct{}

// loadDeclaredKeys opens a workspace with the declared keys of the script, or of all scripts in a batch.
func (r *run) loadDeclaredKeys() {
	calls := []Call{r.call}
	if g := r.call.Batch; g != nil {
		calls = g.Calls
	}
	var names keyNames
	for i := range calls {
		for _, name := range declaredKeys(&calls[i]) {
			if !names.has(name) {
				names.add(name)
			}
		}
	}
	if len(names.list) > 0 {
		r.loadKeys(names.list)
	}
}

// declaredKeys returns the keys that a script declares, or nil if there are too many for a workspace.
func declaredKeys(script *Call) [][]byte {
	n, ok := num.ParseInt(script.Args[2])
	if rest := script.Args[3:]; ok && n >= 0 && n <= int64(min(len(rest), maxDeclaredKeys)) {
		return rest[:n]
	}
	return nil
}

// loadKeys copies keys that the workspace does not hold yet into it. Keys that are large or expire soon are marked as
// shard-only instead.
func (r *run) loadKeys(names [][]byte) {
	t := &r.tx
	image := t.Find("~image")
	maxBytes, minTTL := strconv.AppendInt(nil, MaxWorkspaceValue, 10), strconv.AppendInt(nil, workspaceMinTTL, 10)
	steps := make([]Step, len(names))
	for i, name := range names {
		steps[i] = Step{Cmd: image, Args: [][]byte{nil, name, maxBytes, minTTL}, Key: 1}
	}
	w := reply.Writer{Proto: reply.RESP2}
	r.steps, r.dest = steps, &w
	r.await()
	d := r.ensureWorkspace()
	before, changes := d.journal.Len(), d.engine.Changes
	for i := range steps {
		switch v, _ := reply.Parse(w.Buf[steps[i].from:steps[i].to]); {
		case v.Kind == ':': // The key is too large or expires soon.
			d.shardOnly.add(steps[i].Args[1])
		case v.Null():
			d.keys.add(steps[i].Args[1])
		default:
			d.put(t, steps[i].Args[1], v.Bulk)
		}
	}
	d.baseJournalLen, d.baseChanges = d.baseJournalLen+d.journal.Len()-before, d.baseChanges+d.engine.Changes-changes
}

// ensureWorkspace returns the script's workspace, and opens an empty one if there is none.
func (r *run) ensureWorkspace() *workspace {
	if r.workspace == nil {
		r.workspace = r.tx.env.openWorkspace(r.tx.Now)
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
	if !r.workspace.hasRoomFor(steps) {
		r.flush()
		if !r.workspace.hasRoomFor(steps) {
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
	d, s := r.ensureWorkspace(), &steps[0]
	if !d.hasRoomFor(steps) {
		if r.flush(); !d.hasRoomFor(steps) {
			return false
		}
	}
	d.add(s)
	d.ends = append(d.ends, len(d.replies.Buf))
	d.postponed++
	later := &d.steps[len(d.steps)-1]
	if later.ReplyUnused = true; !d.shardOnly.has(later.Args[s.Key]) {
		d.shardOnly.add(later.Args[s.Key])
	}
	s.from = len(w.Buf)
	w.OK()
	s.to = len(w.Buf)
	return true
}

// loadStepKeys loads the steps' keys into the workspace, along with others that the script will probably use next. It
// returns false if that would not help.
func (r *run) loadStepKeys(t *Tx, steps []Step) bool {
	var names [][]byte
	for i := range steps {
		name := steps[i].Args[steps[i].Key]
		switch d := r.workspace; {
		case !steps[i].fitsWorkspace(t), d != nil && d.shardOnly.has(name):
			return false
		case d != nil && d.keys.has(name),
			slices.ContainsFunc(names, func(n []byte) bool { return bytes.Equal(n, name) }):
		default:
			names = append(names, bytes.Clone(name))
		}
	}
	if len(steps) == 1 {
		names = append(names, r.readahead.predict(names[0], r.workspace)...)
	}
	if d := r.workspace; d != nil && len(d.keys.list)+len(names) > maxWorkspaceKeys {
		r.flushAndEndWorkspace()
	}
	if r.loadKeys(names); len(steps) == 1 && !r.workspace.holds(names[0]) {
		r.readahead.window = 0
	}
	return true
}

// runAtShards runs steps on their shards, after any pending writes to the same keys.
func (r *run) runAtShards(t *Tx, steps []Step, w *reply.Writer) {
	d := r.workspace
	switch {
	case d == nil:
	case slices.ContainsFunc(steps, func(s Step) bool { return !s.isSingleKey(t) }):
		if r.flush(); !readOnlySteps(steps) {
			r.endWorkspace()
		}
	default:
		if !readOnlySteps(steps) {
			d.markShardOnly(steps)
		}
		if slices.ContainsFunc(steps, func(s Step) bool { return d.writesKey(&s) }) {
			r.flushWith(steps, w)
			return
		}
	}
	r.steps, r.dest = steps, w
	r.await()
}

// flush runs the pending writes on the shards.
func (r *run) flush() {
	d := r.workspace
	if d.effectiveWrites() != nil {
		w, db := reply.Writer{Proto: max(d.replies.Proto, reply.RESP2)}, r.tx.DB
		r.tx.DB = r.tx.Call.DB
		r.flushWith(nil, &w)
		r.tx.DB = db
	}
	d.resetPending()
}

// flushWith runs the pending writes on the shards, followed by steps, whose replies go to w.
func (r *run) flushWith(steps []Step, w *reply.Writer) {
	d := r.workspace
	if d.mixedProtocols || len(d.replies.Buf) > 0 && d.replies.Proto != w.Proto {
		panic(diverged{}) // One round cannot reproduce replies in both RESP versions.
	}
	n, all := len(d.steps), slices.Concat(d.steps, steps)
	out := reply.Writer{Proto: w.Proto}
	r.steps, r.dest = all, &out
	r.await()
	if !d.matchesReplies(all[:n], out.Buf) {
		panic(diverged{})
	}
	w.Errs += out.Errs - d.replies.Errs
	for i := range steps {
		steps[i].from = len(w.Buf)
		w.Raw(out.Buf[all[n+i].from:all[n+i].to])
		steps[i].to = len(w.Buf)
	}
	d.resetPending()
}

// flushAndEndWorkspace runs the pending writes on the shards and closes the workspace.
func (r *run) flushAndEndWorkspace() {
	r.flush()
	r.endWorkspace()
}

func (r *run) endWorkspace() {
	if d := r.workspace; d != nil {
		r.workspace = nil
		r.tx.env.closeWorkspace(d)
	}
}

// deferPendingWrites leaves the writes that are still pending at the end of the script for the prepare request. Each
// step must succeed or fail there just as the script saw it. A postponed step has no reply yet, and the script
// continued as if it had succeeded.
func (r *run) deferPendingWrites() {
	d := r.workspace
	if d == nil {
		return
	}
	r.finalSteps = d.effectiveWrites()
	from := 0
	for i := range r.finalSteps {
		r.finalSteps[i].expect = engine.ExpectationOf(d.replies.Buf[from:d.ends[i]])
		from = d.ends[i]
	}
}
