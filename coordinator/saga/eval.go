package saga

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// The errors of EVAL itself and of commands that scripts call.
const (
	errNoFunction    reply.Error = "ERR Function not found"
	errKeysNumber    reply.Error = "ERR Bad number of keys provided"
	errKeysTooMany   reply.Error = "ERR Number of keys can't be greater than number of args"
	errKeysNegative  reply.Error = "ERR Number of keys can't be negative"
	errScriptUnknown reply.Error = "ERR Unknown Redis command called from script"
	errScriptArity   reply.Error = "ERR Wrong number of args calling Redis command from script"
	errScriptDenied  reply.Error = "ERR This Redis command is not allowed from script"
	errScriptWrite   reply.Error = "ERR Write commands are not allowed from read-only scripts."
)

// inlineSteps is how many Lua instructions a script may take while it keeps an
// event loop: a few milliseconds. A longer one is undone and runs by messages,
// where it keeps nobody but those who want its keys.
const inlineSteps = 200_000

// inlineTicks is how many ticks a script may see go by while it keeps an event
// loop: the commands that it calls may be long, however few its instructions.
const inlineTicks = 2

// unwinding is the panic of an executor on its way through the Lua interpreter,
// which would swallow anything but an Abort.
type unwinding struct{ panicked any }

func (u *unwinding) Error() string { return fmt.Sprint("unwinding: ", u.panicked) }

// tooLong is the reason of a script that has to leave its event loop.
var tooLong = &unwinding{escalate{}}

// scriptRun is what a run of a script needs, kept by its Tx for the next one.
type scriptRun struct {
	req    script.Request
	caller scriptCaller
	keys   []command.KeyPos // for acl.User.Check
}

// eval is EVAL and EVAL_RO.
func eval(t *Tx) { t.runScript(script.Request{Body: t.Args[1]}) }

// evalSHA is EVALSHA and EVALSHA_RO.
func evalSHA(t *Tx) { t.runScript(script.Request{SHA: t.Args[1]}) }

// fcall is FCALL and FCALL_RO.
func fcall(t *Tx) {
	f := t.Functions().Find(t.Args[1])
	if f == nil {
		t.Out.Error(errNoFunction)
		return
	}
	t.runScript(script.Request{Function: f})
}

// Functions returns the libraries as this transaction sees them.
func (t *Tx) Functions() *script.Functions {
	if t.functions != nil {
		return t.functions
	}
	return t.env.Scripts.Functions()
}

// UseFunctions sets the libraries for the rest of this transaction.
func (t *Tx) UseFunctions(set *script.Functions) { t.functions = set }

// InScript tells whether a script has called the command that runs now.
func (t *Tx) InScript() bool { return t.scripted }

// Complete gives a request what the command with these words says beside its code: keys, arguments, and whether it only reads.
func ParseScriptArgs(req *script.Request, cmd *command.Info, args [][]byte) reply.Error {
	n, ok := num.ParseInt(args[2])
	rest := args[3:]
	switch {
	case !ok && req.Function != nil:
		return errKeysNumber
	case !ok:
		return reply.ErrNotInteger
	case n > int64(len(rest)):
		return errKeysTooMany
	case n < 0:
		return errKeysNegative
	}
	req.Keys, req.Args, req.ReadOnly = rest[:n], rest[n:], cmd.Flags&command.ReadOnly != 0
	return ""
}

// beginScript makes t the transaction of a script, and returns the script's flags.
func (t *Tx) beginScript(what *script.Request) script.Flags {
	if t.script == nil {
		t.script = &scriptRun{}
	}
	req, caller := &t.script.req, &t.script.caller
	*req = *what
	flags := declaredFlags(t.env.Scripts, req)
	*caller = scriptCaller{calls: caller.calls[:0], t: t, readOnly: req.ReadOnly || flags&script.NoWrites != 0, allowOOM: flags&script.AllowOOM != 0}
	return flags
}

func (t *Tx) runScript(what script.Request) {
	if reason := ParseScriptArgs(&what, t.Cmd, t.Args); reason != "" {
		t.Out.Error(reason)
		return
	}
	flags := t.beginScript(&what)
	req, caller := &t.script.req, &t.script.caller
	if t.Call.Admit != nil && !caller.readOnly {
		if reason := t.Call.Admit(applyScriptFlags(0, flags) | command.Stale); reason != "" {
			t.Out.Error(reason)
			return
		}
	}
	req.Seed, req.Caller = t.env.scriptSeed(), caller
	if t.exec.mustNotBlock() {
		req.MaxSteps, req.OutOfSteps, req.OnEventLoop = inlineSteps, tooLong, true
		caller.startTick = t.env.ScriptTracker.ticks.Load()
	} else {
		caller.running = t.env.ScriptTracker.begin(t.Call.Client.ID, t.wallTime(), functionCall(req.Function, t.Args))
		defer t.env.ScriptTracker.end(caller.running)
		req.Kill = &caller.running.kill
	}
	db, from := t.DB, len(t.Out.Buf)
	err := t.env.Scripts.Run(req, t.Out)
	t.DB = db
	if err != nil {
		repanic(err)
	}
	checkLimit(t.Out)
	caller.clearPropagatedError(t.Out.Buf[from:])
	if t.Call.OnScriptCalls != nil {
		t.Call.OnScriptCalls(caller.calls)
	} else if t.env.OnScriptCalls != nil {
		t.env.OnScriptCalls(caller.calls)
	}
}

// wallTime returns the time of day in Unix milliseconds.
func (t *Tx) wallTime() int64 {
	if wall := t.env.Liveness.Wall; wall != nil {
		return wall()
	}
	return t.Now
}

// setWaiting tells Running whether the script that t runs, if there is one, waits instead of executing.
func (t *Tx) setWaiting(waiting bool) {
	if t.script != nil && t.script.caller.running != nil {
		t.env.ScriptTracker.setWaiting(t.script.caller.running, waiting, t.wallTime())
	}
}

// unwind goes on with the panic that has ended a script.
func repanic(err error) {
	var u *unwinding
	if errors.As(err, &u) {
		panic(u.panicked)
	}
}

// FlagsOf returns the flags of a command with these words. For scripts and functions they depend on what these declare.
func (e *Env) FlagsOf(cmd *command.Info, args [][]byte) command.Flag {
	var req script.Request
	switch cmd.Spec {
	case &evalSpec, &evalRoSpec:
		req.Body = args[1]
	case &evalshaSpec, &evalshaRoSpec:
		req.SHA = args[1]
	case &fcallSpec, &fcallRoSpec:
		req.Function = e.Scripts.Functions().Find(args[1])
	default:
		return cmd.Flags
	}
	return applyScriptFlags(cmd.Flags, declaredFlags(e.Scripts, &req))
}

// withDeclared returns the flags of a command that runs a script with these flags.
func applyScriptFlags(flags command.Flag, own script.Flags) command.Flag {
	if own&script.AllowStale == 0 {
		flags &^= command.Stale
	}
	switch {
	case own&script.Compat != 0, flags&command.ReadOnly != 0:
		return flags
	case own&script.NoWrites != 0:
		return flags &^ command.MayReplicate
	case own&script.AllowOOM != 0:
		return flags | command.Write
	}
	return flags | command.Write | command.DenyOOM
}

// declared returns the flags of the function, or those in the script's first line. One that cannot be read is refused by Run.
func declaredFlags(scripts *script.Engine, req *script.Request) script.Flags {
	if req.Function != nil {
		return req.Function.Flags
	}
	if req.Body == nil {
		if _, flags, ok := scripts.Script(req.SHA); ok {
			return flags
		}
		return script.Compat
	}
	if len(req.Body) < 2 || req.Body[0] != '#' || req.Body[1] != '!' {
		return script.Compat
	}
	flags, _, err := script.ReadShebang(string(req.Body))
	if err != nil {
		return script.Compat
	}
	return flags
}

// scriptCaller runs redis.call inside the script's saga.
type scriptCaller struct {
	t            *Tx
	readOnly     bool
	allowOOM     bool           // it may write though there is no memory
	wrote        bool           // after the first write a script is not stopped in the middle
	read         bool           // it has called a command that only reads, and the shards know that
	running      *runningScript // nil on an event loop
	calls        []ScriptCall
	monitorBytes int    // bytes of words in calls
	startTick    uint64 // tick in which it began there
}

// Overdue implements script.Preemptor.
func (c *scriptCaller) Overdue() bool {
	return c.running == nil && c.t.env.ScriptTracker.ticks.Load()-c.startTick >= inlineTicks
}

// Call implements script.Caller.
func (c *scriptCaller) Call(args [][]byte, w *reply.Writer, wanted bool) {
	info, err := c.resolve(args)
	if err != "" {
		c.reject(info, err, w)
		return
	}
	if c.Overdue() {
		panic(script.Abort{Reason: tooLong})
	}
	if c.running != nil && info.Flags&command.Write != 0 && !c.t.env.ScriptTracker.mayWrite(c.running) {
		w.Error(errScriptKilled)
		return
	}
	if err := c.admit(info); err != "" {
		c.reject(info, err, w)
		return
	}
	out, nested, scripted := c.t.Out, c.t.Nested, c.t.scripted
	defer func() {
		c.t.Out, c.t.Nested, c.t.scripted, c.t.replyUnused = out, nested, scripted, false
		w.EndLimit()
		if p := recover(); p != nil {
			panic(script.Abort{Reason: &unwinding{p}})
		}
	}()
	c.t.Out, c.t.Nested, c.t.scripted, c.t.replyUnused = w, true, true, !wanted
	from := len(w.Buf)
	w.Limit(c.t.ReplyLimit())
	c.t.Run(info, args)
	checkLimit(w)
	c.recordCall(ScriptCall{Cmd: info, DB: c.t.DB, Args: c.monitorArgs(args)}, w.Buf[from:])
	r, byMessages := c.t.exec.(*run)
	if c.t.Call.Client.Tracks && info.Flags&command.ReadOnly != 0 && (!c.read || !byMessages) {
		c.read, c.t.scripted, c.t.replyUnused = true, false, false
		c.t.trackKeys(c.t.script.req.Keys)
	}
	if byMessages {
		r.noteReply(info, w.Buf[from:])
	}
}

// reject answers a command that the script may not call; info is nil if there is no such command.
func (c *scriptCaller) reject(info *command.Info, reason reply.Error, w *reply.Writer) {
	from := len(w.Buf)
	w.Error(reason)
	c.recordCall(ScriptCall{Cmd: info, Rejected: true}, w.Buf[from:])
}

// note keeps a call and its answer for the statistics.
func (c *scriptCaller) recordCall(call ScriptCall, response []byte) {
	if len(c.calls) == maxCalls {
		return
	}
	if call.Failed = len(response) > 0 && response[0] == '-'; call.Failed {
		code := response[:bytes.IndexAny(response, " \r")]
		call.Error = slices.Concat(code, []byte(" \r\n"))
	}
	c.calls = append(c.calls, call)
}

// passedOn forgets the error of the last call if the script's own reply is that error, as the reply is counted.
func (c *scriptCaller) clearPropagatedError(response []byte) {
	if n := len(c.calls) - 1; n >= 0 && c.calls[n].Failed && bytes.HasPrefix(response, bytes.TrimSpace(c.calls[n].Error)) {
		c.calls[n].Error = nil
	}
}

// ScriptCall is a command that a script has called.
type ScriptCall struct {
	Cmd      *command.Info // nil: there is no such command
	Failed   bool
	Rejected bool   // it has failed before it ran
	Error    []byte // an error reply with the code of the one that the script has caught, else nil
	DB       int
	Args     [][]byte // nil: nobody wants to see them
}

const (
	// maxCalls is how many calls of one script are counted.
	maxCalls = 1 << 16
	// maxShown is how many bytes of words one script keeps for those who monitor. Of later calls they see the names.
	maxMonitorBytes = 16 << 20
	// sliceHeaderBytes is what each kept argument costs in addition to its content, even if it is empty.
	sliceHeaderBytes = 24
)

// shown returns what those who monitor see of a call, nil: there are none, or it is none of their business.
func (c *scriptCaller) monitorArgs(args [][]byte) [][]byte {
	if !c.t.env.Monitored.Load() {
		return nil
	}
	for _, word := range args {
		c.monitorBytes += len(word) + sliceHeaderBytes
	}
	if c.monitorBytes > maxMonitorBytes {
		args = args[:1]
	}
	return argbuf.Clone(args)
}

// gate asks whether the node has what the command needs.
func (c *scriptCaller) admit(info *command.Info) reply.Error {
	if c.t.Call.Admit != nil && !c.wrote {
		flags := info.Flags
		if c.allowOOM {
			flags &^= command.DenyOOM
		}
		if err := c.t.Call.Admit(flags); err != "" {
			return err
		}
	}
	c.wrote = c.wrote || info.Flags&command.Write != 0
	return ""
}

func (c *scriptCaller) resolve(args [][]byte) (*command.Info, reply.Error) {
	info := c.t.env.Table.Lookup(args[0])
	if info == nil {
		return nil, errScriptUnknown
	}
	if len(info.Subs()) > 0 && len(args) > 1 {
		if info = info.Sub(args[1]); info == nil {
			return nil, errScriptUnknown
		}
	}
	switch {
	case !info.AcceptsArgCount(len(args)):
		return info, errScriptArity
	case info.Flags&command.NoScript != 0 && !(info.Flags&command.Debugging != 0 && c.t.env.ScriptsDebug.Load()):
		return info, errScriptDenied
	}
	if err := c.checkPermission(info, args); err != "" {
		return info, err
	}
	if c.readOnly && info.Flags&(command.Write|command.MayReplicate) != 0 {
		return info, errScriptWrite
	}
	return info, ""
}

// hurried implements executor.
func (r *run) mustNotBlock() bool { return r.onEventLoop }
