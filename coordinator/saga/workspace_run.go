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

// misled unwinds a script whose workspace gave other replies than the shards.
type misled struct{}

// fetch opens a workspace with the declared keys of the script, or of all scripts of a group.
func (r *run) fetch() {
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
		r.bring(names.list)
	}
}

// declaredKeys returns the keys that a script declares, none if they are too many for a workspace.
func declaredKeys(script *Call) [][]byte {
	n, ok := num.ParseInt(script.Args[2])
	if rest := script.Args[3:]; ok && n >= 0 && n <= int64(min(len(rest), maxWorkspaceKeys)) {
		return rest[:n]
	}
	return nil
}

// bring copies these keys, which the workspace does not have, into it. Those stay apart whose values
// are large, or soon to expire.
func (r *run) bring(names [][]byte) {
	t := &r.tx
	look := t.Find("~image")
	most, life := strconv.AppendInt(nil, MaxWorkspaceValue, 10), strconv.AppendInt(nil, workspaceMargin, 10)
	steps := make([]Step, len(names))
	for i, name := range names {
		steps[i] = Step{Cmd: look, Args: [][]byte{nil, name, most, life}, Key: 1}
	}
	w := reply.Writer{Proto: reply.RESP2}
	r.steps, r.to = steps, &w
	r.want()
	d := r.space()
	before, changes := d.journal.Len(), d.engine.Changes
	for i := range steps {
		switch v, _ := reply.Parse(w.Buf[steps[i].from:steps[i].to]); {
		case v.Kind == ':': // too large, or soon to expire
			d.apart.add(steps[i].Args[1])
		case v.Null():
			d.keys.add(steps[i].Args[1])
		default:
			d.put(t, steps[i].Args[1], v.Bulk)
		}
	}
	d.empty, d.quiet = d.empty+d.journal.Len()-before, d.quiet+d.engine.Changes-changes
}

// space returns the script's workspace, an empty one if there was none.
func (r *run) space() *workspace {
	if r.workspace == nil {
		r.workspace = r.tx.env.openWorkspace(r.tx.Now)
		r.workspace.settled()
	}
	return r.workspace
}

// alone carries out steps of a script without its shards; false: these are needed.
func (r *run) alone(t *Tx, steps []Step, w *reply.Writer) bool {
	if slices.ContainsFunc(steps, func(s Step) bool { return !s.beside(t) }) {
		return false
	}
	if r.workspace == nil || !r.workspace.can(t, steps) {
		if r.postpone(t, steps, w) {
			return true
		}
		if !r.more(t, steps) || !r.workspace.can(t, steps) {
			return false
		}
	}
	if !r.workspace.room(steps) {
		r.settle()
		if !r.workspace.room(steps) {
			return false
		}
	}
	r.workspace.do(t, steps, w)
	return true
}

// postpone leaves a command for later whose reply the script does not want. Whether it is an error
// turns out at the end.
func (r *run) postpone(t *Tx, steps []Step, w *reply.Writer) bool {
	if len(steps) != 1 || !steps[0].Unheard || steps[0].Cmd.Flags&command.Blocking != 0 {
		return false
	}
	d, s := r.space(), &steps[0]
	if !d.room(steps) {
		if r.settle(); !d.room(steps) {
			return false
		}
	}
	d.note(s)
	d.ends = append(d.ends, len(d.replies.Buf))
	d.unheard++
	later := &d.steps[len(d.steps)-1]
	if later.Unheard = true; !d.apart.has(later.Args[s.Key]) {
		d.apart.add(later.Args[s.Key])
	}
	s.from = len(w.Buf)
	w.OK()
	s.to = len(w.Buf)
	return true
}

// more copies the keys of the steps into the workspace, and others that the script probably uses next; false:
// that does not help.
func (r *run) more(t *Tx, steps []Step) bool {
	var names [][]byte
	for i := range steps {
		name := steps[i].Args[steps[i].Key]
		switch d := r.workspace; {
		case !steps[i].suits(t), d != nil && d.apart.has(name):
			return false
		case d != nil && d.keys.has(name), slices.ContainsFunc(names, func(n []byte) bool { return bytes.Equal(n, name) }):
		default:
			names = append(names, bytes.Clone(name))
		}
	}
	if len(steps) == 1 {
		names = append(names, r.heard.ahead(names[0], r.workspace)...)
	}
	if d := r.workspace; d != nil && len(d.keys.list)+len(names) > maxWorkspaceCopies {
		r.leave()
	}
	if r.bring(names); len(steps) == 1 && !r.workspace.knows(names[0]) {
		r.heard.most = 0
	}
	return true
}

// direct makes the shards carry out steps, after what is pending on the same keys.
func (r *run) direct(t *Tx, steps []Step, w *reply.Writer) {
	d := r.workspace
	switch {
	case d == nil:
	case slices.ContainsFunc(steps, func(s Step) bool { return !s.beside(t) }):
		if r.settle(); !reading(steps) {
			r.endWorkspace()
		}
	default:
		if !reading(steps) {
			d.giveUp(steps)
		}
		if slices.ContainsFunc(steps, func(s Step) bool { return d.on(&s) }) {
			r.settleFor(steps, w)
			return
		}
	}
	r.steps, r.to = steps, w
	r.want()
}

// settle makes the shards carry out what is pending.
func (r *run) settle() {
	d := r.workspace
	if d.changes() != nil {
		w, db := reply.Writer{Proto: max(d.replies.Proto, reply.RESP2)}, r.tx.DB
		r.tx.DB = r.tx.Call.DB
		r.settleFor(nil, &w)
		r.tx.DB = db
	}
	d.settled()
}

// settleFor makes the shards carry out what is pending, and then steps, whose replies go to w.
func (r *run) settleFor(steps []Step, w *reply.Writer) {
	d := r.workspace
	if d.mixed || len(d.replies.Buf) > 0 && d.replies.Proto != w.Proto {
		panic(misled{}) // there are replies of both versions of the protocol
	}
	n, all := len(d.steps), slices.Concat(d.steps, steps)
	out := reply.Writer{Proto: w.Proto}
	r.steps, r.to = all, &out
	r.want()
	if !d.foretold(all[:n], out.Buf) {
		panic(misled{})
	}
	w.Errs += out.Errs - d.replies.Errs
	for i := range steps {
		steps[i].from = len(w.Buf)
		w.Raw(out.Buf[all[n+i].from:all[n+i].to])
		steps[i].to = len(w.Buf)
	}
	d.settled()
}

// leave settles and ends the workspace.
func (r *run) leave() {
	r.settle()
	r.endWorkspace()
}

func (r *run) endWorkspace() {
	if d := r.workspace; d != nil {
		r.workspace = nil
		r.tx.env.closeWorkspace(d)
	}
}

// last leaves what is pending at the end for the order to prepare. Each step must succeed or fail there as the script
// saw it do. A postponed step has no reply yet, and the script went on as if it had succeeded.
func (r *run) last() {
	d := r.workspace
	if d == nil {
		return
	}
	r.final = d.changes()
	from := 0
	for i := range r.final {
		r.final[i].expect = engine.ExpectationOf(d.replies.Buf[from:d.ends[i]])
		from = d.ends[i]
	}
}
