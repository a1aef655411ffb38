package saga

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// workspace is a private copy of a script's keys on the coordinator's node. It saves the script a round trip for each
// command. The first round locks the declared keys and fetches their values, and the script then runs against the copy.
// Other keys are found by a rehearsal, or else fetched when the script first uses them. The script's writes are
// replayed on the shards, usually in the final round. They have the same results there, because the keys are locked and
// both run at the call's time.
//
// Some commands must run on the shards instead: nondeterministic commands, whose results could differ, commands that
// list a hash table, whose copy iterates differently, and commands on large values, which are not copied. Any pending
// writes to the same keys run first. If the shards' replies to those writes differ from the workspace's, the script
// restarts without a workspace.
//
// If the script ignores the reply to a command that must run on a shard, the command is postponed along with the
// pending writes. If the command later fails, the script also restarts without a workspace.
type workspace struct {
	engine         *engine.Engine
	journal        keyspace.Journal
	keys           keyNames // the keys that were loaded; shardOnly takes precedence
	copied         int      // how many keys of the scriptMemory have been added to keys or shardOnly
	shardOnly      keyNames // keys that must be accessed on their shards
	*pendingWrites          // part of the run's scriptMemory
	executing      bool     // A command is running or has panicked.
	request        engine.Request
	putArgs        [4][]byte    // memory for put
	putReply       reply.Writer // likewise
}

// pendingWrites holds the writes that a script has made in its workspace but not yet on the shards.
type pendingWrites struct {
	baseJournalLen int          // the journal's length before the first pending write
	baseChanges    uint64       // the engine's change count at that time
	steps          []Step       // the script's writes, with copies of their arguments
	args           argbuf.List  // the memory of those copies
	postponed      int          // how many steps have ReplyUnused set and have not run yet
	replies        reply.Writer // the replies of the steps that ran in the workspace
	ends           []int        // the end offset of each reply
	mixedProtocols bool         // The replies are in both RESP2 and RESP3.
}

// keyNames is a set of key names.
type keyNames struct {
	list  [][]byte
	index map[string]struct{} // used only while list is long; its keys point into the names
}

const (
	// maxWorkspaceSteps and MaxWorkspaceBytes limit the number of pending writes and the size of their arguments,
	// because all of them are sent in one request.
	maxWorkspaceSteps = 1024
	MaxWorkspaceBytes = 64 << 10
	// maxIdleWorkspaces is how many idle workspaces a node keeps, and maxIdleWorkspaceBytes limits the memory that each
	// may hold.
	maxIdleWorkspaces     = 8
	maxIdleWorkspaceBytes = 4 << 20
)

// openWorkspace returns an empty workspace whose commands run at the given time, in Unix milliseconds.
func (e *Env) openWorkspace(at int64) *workspace {
	ws := e.idleWorkspace()
	if ws == nil {
		ws = &workspace{engine: e.NewWorkspace()}
		ws.engine.KS.Arena.RetainPages = true
	}
	ws.engine.SetConfig(e.Shards.Config())
	ws.engine.KS.Freeze(at)
	ws.engine.TakeTiming()
	return ws
}

func (e *Env) idleWorkspace() *workspace {
	select {
	case ws := <-e.workspaces:
		return ws
	default:
		return nil
	}
}

// closeWorkspace empties a workspace and keeps it for the next script, unless a command has panicked in it.
func (e *Env) closeWorkspace(ws *workspace) {
	if !ws.executing {
		ws.engine.KS.Rollback(&ws.journal)
		if ws.engine.KS.Arena.Resident() <= maxIdleWorkspaceBytes {
			ws.keys.reset()
			*ws = workspace{engine: ws.engine, journal: ws.journal, keys: ws.keys}
			select {
			case e.workspaces <- ws:
				return
			default:
			}
		}
	}
	ws.engine.KS.Close()
}

// isWorkspaceSafe reports whether a command has the same result in a workspace as it will later on its shard.
func isWorkspaceSafe(info *command.Info) bool {
	return info.KeyPos > 0 && info.Flags&(command.Blocking|command.Nondeterministic) == 0
}

// add adds a name that is not in the set. Its memory must not change until reset is called.
func (n *keyNames) add(name []byte) {
	if n.list = append(n.list, name); len(n.list) > maxDeclaredKeys {
		if n.index == nil {
			n.index = map[string]struct{}{}
		}
		for _, k := range n.list[len(n.index):] {
			n.index[locks.KeyOf(0, k).Name] = struct{}{}
		}
	}
}

// reset empties the set. It keeps the memory for up to maxKeysPerFetch names.
func (n *keyNames) reset() {
	if len(n.list) > maxKeysPerFetch {
		*n = keyNames{}
	} else if len(n.list) > maxDeclaredKeys {
		clear(n.index)
	}
	clear(n.list)
	n.list = n.list[:0]
}

func (n *keyNames) contains(name []byte) bool {
	if len(n.list) > maxDeclaredKeys {
		_, ok := n.index[string(name)]
		return ok
	}
	return slices.ContainsFunc(n.list, func(k []byte) bool { return bytes.Equal(k, name) })
}

// holds reports whether commands on the key can run in the workspace.
func (ws *workspace) holds(name []byte) bool {
	return ws.keys.contains(name) && !ws.shardOnly.contains(name)
}

// put copies a key into the workspace.
func (ws *workspace) put(t *Tx, name, image []byte) {
	ws.putArgs = [...][]byte{nil, name, image, nil}
	ws.putReply = reply.Writer{Proto: reply.RESP2, Buf: ws.putReply.Buf[:0]}
	ws.step(t, &Step{Cmd: t.Find("~put"), Args: ws.putArgs[:], Key: 1}, &ws.putReply)
	ws.keys.add(name)
}

func (ws *workspace) step(t *Tx, s *Step, w *reply.Writer) {
	ws.executing = true
	ws.request = engine.Request{
		Cmd: s.Cmd, DB: t.DB, Slot: slot.Of(s.Args[s.Key]), Key: s.Key, Args: s.Args, Out: w, Now: t.Call.Now,
		Client: engine.Client{HidesExpired: t.Call.Client.HidesExpired},
	}
	if t.exec.mustNotBlock() {
		ws.request.MaxElements = engine.InlineElements
	}
	s.from = len(w.Buf)
	ws.engine.Step(&ws.request, &ws.journal)
	s.to = len(w.Buf)
	ws.executing = false
	if ws.engine.Abandoned() {
		panic(escalate{})
	}
	t.time.observe(ws.engine.TakeTiming())
	t.checkReply(w.Buf[s.from:])
}

// isSingleKey reports whether a step uses exactly one key, in the script's database. Such a step affects a workspace
// only if the workspace holds that key.
func (s *Step) isSingleKey(t *Tx) bool {
	return s.Key > 0 && s.Each == nil && s.Wait == nil && t.DB == t.Call.DB
}

// fitsWorkspace reports whether a step can run in a workspace that holds its key.
func (s *Step) fitsWorkspace(t *Tx) bool {
	return s.isSingleKey(t) && t.env.registry.workspaceSafe[s.Cmd.ID] && !t.isTrackingStep(s)
}

// canRun reports whether all steps can run in the workspace.
func (ws *workspace) canRun(t *Tx, steps []Step) bool {
	return !slices.ContainsFunc(steps, func(s Step) bool { return !s.fitsWorkspace(t) || !ws.holds(s.Args[s.Key]) })
}

// revealsOrder reports whether the reply to a step on a key in the workspace may show the order of a hash table. That
// is assumed of all internal reads, with which multi-key commands fetch elements.
func (ws *workspace) revealsOrder(t *Tx, s *Step) bool {
	const internalRead = command.Internal | command.ReadOnly
	if s.Cmd.Flags&internalRead != internalRead && !slices.Contains(s.Cmd.Tips, "nondeterministic_output_order") {
		return false
	}
	ks := ws.engine.KS
	var k keyspace.Key
	ks.Key(&k, t.DB, s.Args[s.Key])
	r := ks.PeekIncludingExpired(&k)
	if r == 0 {
		return false
	}
	_, isTable := ks.Object(r).(*keyspace.Dict)
	return isTable
}

// canAdd reports whether the steps can be added to the pending writes without exceeding the limits.
func (p *pendingWrites) canAdd(steps []Step) bool {
	size := p.args.Size()
	for i := range steps {
		size += argbuf.Size(steps[i].Args)
	}
	return len(p.steps)+len(steps) <= maxWorkspaceSteps && size <= MaxWorkspaceBytes
}

// do runs steps in the workspace and records the writes as pending.
func (ws *workspace) do(t *Tx, steps []Step, w *reply.Writer) {
	for i := range steps {
		s := &steps[i]
		errs := w.Errs
		ws.step(t, s, w)
		if w.Errs != errs && reply.Is(w.Buf[s.from:s.to], reply.ErrOOM) {
			panic(diverged{}) // Only the key's primary knows whether it has enough memory. See engine.Ctx.MayPad.
		}
		if s.Cmd.Flags&command.ReadOnly == 0 {
			ws.add(s)
			ws.mixedProtocols = ws.mixedProtocols || len(ws.replies.Buf) > 0 && ws.replies.Proto != w.Proto
			ws.replies.Proto = w.Proto
			ws.replies.Raw(w.Buf[s.from:s.to])
			ws.replies.Errs += w.Errs - errs
			ws.ends = append(ws.ends, len(ws.replies.Buf))
		}
	}
}

// add appends a copy of a step to the pending writes.
func (p *pendingWrites) add(s *Step) {
	p.steps = append(p.steps, Step{Cmd: s.Cmd, Args: p.args.Clone(s.Args), Key: s.Key, seed: s.seed})
}

// markShardOnly marks the steps' keys as shard-only, because the steps are about to write them on the shards.
func (ws *workspace) markShardOnly(steps []Step) {
	for i := range steps {
		if name := steps[i].Args[steps[i].Key]; !ws.shardOnly.contains(name) {
			ws.shardOnly.add(bytes.Clone(name))
		}
	}
}

// writesKey reports whether a write to the step's key is pending.
func (p *pendingWrites) writesKey(s *Step) bool {
	return slices.ContainsFunc(p.steps, func(w Step) bool { return bytes.Equal(w.Args[w.Key], s.Args[s.Key]) })
}

// matchesReplies reports whether the shards' replies to the pending writes match what the script saw.
func (p *pendingWrites) matchesReplies(executed []Step, out []byte) bool {
	from := 0
	for i, to := range p.ends {
		got := out[executed[i].from:executed[i].to]
		if executed[i].ReplyUnused && got[0] == '-' ||
			!executed[i].ReplyUnused && !bytes.Equal(got, p.replies.Buf[from:to]) {
			return false
		}
		from = to
	}
	return true
}

// effectiveWrites returns the pending writes, or nil if they change nothing.
func (ws *workspace) effectiveWrites() []Step {
	if len(ws.steps) == 0 ||
		ws.postponed == 0 && ws.journal.Len() == ws.baseJournalLen && ws.engine.Changes == ws.baseChanges {
		return nil
	}
	return ws.steps
}

// resetPending clears the pending writes, and lets later ones reuse their memory.
func (ws *workspace) resetPending() {
	p := ws.pendingWrites
	p.args.Reset()
	*p = pendingWrites{
		baseJournalLen: ws.journal.Len(), baseChanges: ws.engine.Changes,
		steps: p.steps[:0], args: p.args, replies: reply.Writer{Buf: p.replies.Buf[:0]}, ends: p.ends[:0],
	}
}
