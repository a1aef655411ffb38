package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/generic"
)

// workspace is a private copy of keys that a script uses, at the coordinator. With it a script
// needs no round of messages for each command. The first round locks the declared keys and
// fetches their values, and the script runs on the copy. Other keys are fetched when it comes to
// them. Its writes run again at the shards with the order to prepare. They have the same results
// there, as nobody else can change the keys.
//
// For some commands that is not certain: on a key that may soon expire, of chance, or with much
// data. Those the shards carry out, after the writes so far if these are on the same keys. If their
// replies differ from the workspace's, the script starts anew without one. Where the script does
// not want the reply of such a command, it is one of the writes: should it fail in the end, the
// script also starts anew.
type workspace struct {
	engine    *engine.Engine
	journal   keyspace.Journal
	keys      keyNames // that it has, unless they are
	shardOnly keyNames // only at their shards
	pendingWrites
	executing bool // a command runs, or has panicked
	request   engine.Request
}

// pending is what a script has done on its workspace and not yet at the shards.
type pendingWrites struct {
	baseJournalLen int          // length of the journal before
	baseChanges    uint64       // changes that the engine had counted then
	steps          []Step       // the script's writes, with copies of their words
	postponed      int          // how many of these have not run yet: those with Unheard
	size           int          // bytes of their words
	replies        reply.Writer // to those that have run
	ends           []int        // of each reply
	mixedProtocols bool         // the replies are of both versions of the protocol
}

// keyNames is a set of keys.
type keyNames struct {
	list  [][]byte
	index map[string]struct{} // of list, if there are many
}

const (
	// maxWorkspaceKeys is how many declared keys a workspace has at most, maxWorkspaceCopies how
	// many keys, and MaxWorkspaceValue about how many bytes each.
	maxDeclaredKeys   = 16
	maxWorkspaceKeys  = 1024
	MaxWorkspaceValue = 16 << 10
	// workspaceMargin is the shortest time to live of a key in a workspace, in milliseconds. It is
	// longer than a saga takes whose coordinator dies.
	workspaceMinTTL = 10_000
	// maxWorkspaceSteps is how many writes may be pending, and MaxWorkspaceBytes how many bytes
	// of their words: they all travel with one order.
	maxWorkspaceSteps = 1024
	MaxWorkspaceBytes = 64 << 10
	// keptWorkspaces is how many idle workspaces a node keeps, and keptWorkspaceBytes how much
	// memory each may have.
	maxIdleWorkspaces     = 8
	maxIdleWorkspaceBytes = 4 << 20
)

// openWorkspace returns an empty workspace. now is in Unix milliseconds.
func (e *Env) openWorkspace(now int64) *workspace {
	d := e.idleWorkspace()
	if d != nil && d.engine.KS.Now() > now+workspaceMinTTL/2 { // the clock was set back: keys might expire in it too early
		d.engine.KS.Close()
		d = nil
	}
	if d == nil {
		d = &workspace{engine: e.NewWorkspace()}
		d.engine.KS.Arena.RetainPages = true
	}
	d.engine.SetConfig(e.Config.Load())
	return d
}

func (e *Env) idleWorkspace() *workspace {
	select {
	case d := <-e.workspaces:
		return d
	default:
		return nil
	}
}

// closeWorkspace keeps an emptied workspace for the next script, unless a command has panicked in it.
func (e *Env) closeWorkspace(d *workspace) {
	if !d.executing {
		d.engine.KS.Rollback(&d.journal)
		if d.engine.KS.Arena.Resident() <= maxIdleWorkspaceBytes {
			*d = workspace{engine: d.engine, journal: d.journal}
			select {
			case e.workspaces <- d:
				return
			default:
			}
		}
	}
	d.engine.KS.Close()
}

// inWorkspace tells whether a command has the same result in a workspace as later at its shard.
func isWorkspaceSafe(info *command.Info) bool {
	return info.KeyPos > 0 && info.Flags&(command.Blocking|command.Nondeterministic) == 0
}

// add adds a name, whose memory it keeps.
func (n *keyNames) add(name []byte) {
	if n.list = append(n.list, name); n.index != nil || len(n.list) > maxDeclaredKeys {
		if n.index == nil {
			n.index = map[string]struct{}{}
		}
		for _, k := range n.list[len(n.index):] {
			n.index[string(k)] = struct{}{}
		}
	}
}

func (n *keyNames) has(name []byte) bool {
	if n.index != nil {
		_, ok := n.index[string(name)]
		return ok
	}
	return slices.ContainsFunc(n.list, func(k []byte) bool { return bytes.Equal(k, name) })
}

// knows tells whether the workspace has a key, so that commands can run on it.
func (d *workspace) holds(name []byte) bool { return d.keys.has(name) && !d.shardOnly.has(name) }

// put copies a key into the workspace. Its time to live counts from t.Now.
func (d *workspace) put(t *Tx, name, image []byte) {
	if ttl := generic.ImageExpiry(image); ttl != 0 {
		generic.SetImageExpiry(image, t.Now+ttl)
	}
	put := Step{Cmd: t.Find("~put"), Args: [][]byte{nil, name, image, nil}, Key: 1}
	d.step(t, &put, &reply.Writer{Proto: reply.RESP2})
	d.keys.add(name)
}

func (d *workspace) step(t *Tx, s *Step, w *reply.Writer) {
	d.executing = true
	d.request = engine.Request{
		Cmd: s.Cmd, DB: t.DB, Slot: slot.Of(s.Args[s.Key]), Key: s.Key, Args: s.Args, Out: w, Now: t.Now,
	}
	s.from = len(w.Buf)
	d.engine.Step(&d.request, &d.journal)
	s.to = len(w.Buf)
	d.executing = false
}

// beside tells whether a step is on one key of the script's database, so that it concerns a
// workspace only if that has the key.
func (s *Step) isSingleKey(t *Tx) bool {
	return s.Key > 0 && s.Each == nil && s.Wait == nil && t.DB == t.Call.DB
}

// suits tells whether a step can run in a workspace that has its key.
func (s *Step) fitsWorkspace(t *Tx) bool {
	return s.isSingleKey(t) && t.env.workspaceSafe[s.Cmd.ID] && !t.isTrackingStep(s) &&
		!command.HasAbsoluteTime(s.Cmd.Args, s.Args) // else the key may expire between the workspace's time and the shard's
}

// can tells whether the steps can run in the workspace.
func (d *workspace) canRun(t *Tx, steps []Step) bool {
	return !slices.ContainsFunc(steps, func(s Step) bool { return !s.fitsWorkspace(t) || !d.holds(s.Args[s.Key]) })
}

// room tells whether the steps may become pending.
func (p *pendingWrites) hasRoomFor(steps []Step) bool {
	size := p.size
	for i := range steps {
		for _, w := range steps[i].Args {
			size += len(w)
		}
	}
	return len(p.steps)+len(steps) <= maxWorkspaceSteps && size <= MaxWorkspaceBytes
}

// do runs the steps.
func (d *workspace) do(t *Tx, steps []Step, w *reply.Writer) {
	for i := range steps {
		s := &steps[i]
		errs := w.Errs
		if d.step(t, s, w); w.Errs != errs && reply.Is(w.Buf[s.from:s.to], reply.ErrOOM) {
			panic(diverged{}) // only the key's node knows whether it has the memory, see engine.Ctx.MayPad
		}
		if s.Cmd.Flags&command.ReadOnly == 0 {
			d.add(s)
			d.mixedProtocols = d.mixedProtocols || len(d.replies.Buf) > 0 && d.replies.Proto != w.Proto
			d.replies.Proto = w.Proto
			d.replies.Raw(w.Buf[s.from:s.to])
			d.replies.Errs += w.Errs - errs
			d.ends = append(d.ends, len(d.replies.Buf))
		}
	}
}

// note makes a step pending.
func (p *pendingWrites) add(s *Step) {
	p.steps = append(p.steps, Step{Cmd: s.Cmd, Args: argbuf.Clone(s.Args), Key: s.Key})
	for _, w := range s.Args {
		p.size += len(w)
	}
}

// giveUp leaves keys to their shards that steps write there.
func (d *workspace) markShardOnly(steps []Step) {
	for i := range steps {
		if name := steps[i].Args[steps[i].Key]; !d.shardOnly.has(name) {
			d.shardOnly.add(bytes.Clone(name))
		}
	}
}

// on tells whether a write to the step's key is pending.
func (p *pendingWrites) writesKey(s *Step) bool {
	return slices.ContainsFunc(p.steps, func(w Step) bool { return bytes.Equal(w.Args[w.Key], s.Args[s.Key]) })
}

// foretold tells whether the shards' replies to the pending writes are as the script had them.
func (p *pendingWrites) matchesReplies(done []Step, out []byte) bool {
	from := 0
	for i, to := range p.ends {
		got := out[done[i].from:done[i].to]
		if done[i].ReplyUnused && got[0] == '-' || !done[i].ReplyUnused && !bytes.Equal(got, p.replies.Buf[from:to]) {
			return false
		}
		from = to
	}
	return true
}

// changes returns the pending writes, nil if they change nothing.
func (d *workspace) effectiveWrites() []Step {
	if d.postponed == 0 && d.journal.Len() == d.baseJournalLen && d.engine.Changes == d.baseChanges {
		return nil
	}
	return d.steps
}

// settled is when nothing is pending any more.
func (d *workspace) resetPending() {
	d.pendingWrites = pendingWrites{baseJournalLen: d.journal.Len(), baseChanges: d.engine.Changes}
}
