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
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Errors returned by EVAL and FCALL, and by commands called from scripts.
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

// inlineSteps is how many steps (see package lua) a script may take on an event loop. They take a few milliseconds.
// A longer script is rolled back and runs again as an actor, where it delays only the clients that need its keys.
const inlineSteps = 1_000_000

// inlineTicks is how many calls of ScriptTracker.Tick may occur while a script runs on an event loop. It is needed
// because a script that waits for other nodes gets a new time slice after each wait.
const inlineTicks = 2

// unwinding carries an executor's panic through the Lua interpreter, which swallows every panic except a script.Abort.
type unwinding struct{ panicked any }

func (u *unwinding) Error() string { return fmt.Sprint("unwinding: ", u.panicked) }

// tooLong is the abort reason for a script that has run too long on an event loop.
var tooLong = &unwinding{escalate{}}

// scriptRun holds the state of a script execution. A Tx reuses it for its next script.
type scriptRun struct {
	req    script.Request
	caller scriptCaller
	keys   []command.KeyPos // scratch space for acl.User.Check
}

// eval implements EVAL and EVAL_RO.
func eval(t *Tx) { t.runScript(script.Request{Body: t.Args[1]}) }

// evalSHA implements EVALSHA and EVALSHA_RO.
func evalSHA(t *Tx) { t.runScript(script.Request{SHA: t.Args[1]}) }

// fcall implements FCALL and FCALL_RO.
func fcall(t *Tx) {
	f := t.Functions().Find(t.Args[1])
	if f == nil {
		t.Out.Error(errNoFunction)
		return
	}
	t.runScript(script.Request{Function: f})
}

// Functions returns the function libraries as this transaction sees them.
func (t *Tx) Functions() *script.Functions {
	if t.functions != nil {
		return t.functions
	}
	return t.env.Scripts.Functions()
}

// UseFunctions sets the function libraries for the rest of this transaction.
func (t *Tx) UseFunctions(functions *script.Functions) { t.functions = functions }

// InScript reports whether the running command was called by a script.
func (t *Tx) InScript() bool { return t.scripted }

// ParseScriptArgs sets the keys, arguments and read-only flag of req from an EVAL or FCALL command. It returns an error
// reply if numkeys is invalid, and "" otherwise.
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

// beginScript prepares t to run a script and returns the script's flags.
func (t *Tx) beginScript(request *script.Request) script.Flags {
	if t.script == nil {
		t.script = &scriptRun{}
	}
	req, caller := &t.script.req, &t.script.caller
	*req = *request
	flags := declaredFlags(t.env.Scripts, req)
	*caller = scriptCaller{calls: caller.calls[:0], t: t, readOnly: req.ReadOnly || flags&script.NoWrites != 0,
		allowOOM: flags&script.AllowOOM != 0, startTick: t.env.ScriptTracker.ticks.Load()}
	return flags
}

func (t *Tx) runScript(request script.Request) {
	if reason := ParseScriptArgs(&request, t.Cmd, t.Args); reason != "" {
		t.Out.Error(reason)
		return
	}
	flags := t.beginScript(&request)
	req, caller := &t.script.req, &t.script.caller
	if t.Call.Admit != nil && !caller.readOnly {
		if reason := t.Call.Admit(applyScriptFlags(0, flags) | command.Stale); reason != "" {
			t.Out.Error(reason)
			return
		}
	}
	req.Seed, req.Caller, req.MemoryLimit = t.random.Uint64(), caller, t.scriptMemoryLimit()
	req.RetainedLimit = t.retainedLimit()
	if node := t.nodeMemory(); node.Limited() && t.Call.Limits != engine.Unlimited {
		req.Account = caller
		defer t.memory.script.Resize(node, 0)
	}
	if r, isInline := t.exec.(*Runner); isInline {
		req.Affinity = r.number
	}
	if t.exec.mustNotBlock() {
		req.MaxSteps, req.OutOfSteps, req.OnEventLoop = inlineSteps, tooLong, true
	} else {
		caller.running = t.env.ScriptTracker.begin(t.Call.Client.ID, t.wallTime(), functionCall(req.Function, t.Args))
		defer t.env.endScript(caller.running)
		if d := t.Call.Delegation; d != nil {
			t.env.ScriptTracker.killIfAbandoned(caller.running, d)
		}
		req.Kill = &caller.running.kill
	}
	r, coordinated := t.exec.(*run)
	if coordinated {
		r.beginScript(req)
	}
	db, from := t.DB, len(t.Out.Buf)
	err := t.env.Scripts.Run(req, t.Out)
	t.DB = db
	if err != nil {
		repanic(err)
	}
	checkLimit(t.Out)
	caller.clearPropagatedError(t.Out.Buf[from:])
	if !coordinated || r.countsScript() {
		t.countCalls(caller.calls)
	}
}

// retainedLimit returns how many bytes the variables of function libraries may keep between calls, or 0 if maxmemory is
// not set. They get only a part of the allowance, because their memory is not released when a call ends.
func (t *Tx) retainedLimit() int {
	if limit := t.nodeMemory().Limit(); limit > 0 {
		return int(engine.CallAllowance(limit) / 4)
	}
	return 0
}

// scriptMemoryLimit returns how many bytes a script may use. Garbage can double that, so a script gets half of
// what the node allows its calls, but no less than their smallest allowance.
func (t *Tx) scriptMemoryLimit() int {
	memory := t.env.Shards.Memory
	limit := memory.Limit()
	if limit == 0 || t.Call.Limits == engine.Unlimited {
		return script.DefaultMemoryLimit
	}
	room := engine.CallAllowance(limit) + max(limit-memory.Used(), 0)
	return int(min(max(room/2, engine.CallAllowance(0)), script.DefaultMemoryLimit))
}

// countCalls reports the commands that a script has called, for the statistics and for MONITOR.
func (t *Tx) countCalls(calls []ScriptCall) {
	switch r, isInline := t.exec.(*Runner); {
	case t.Call.OnScriptCalls != nil:
		t.Call.OnScriptCalls(calls)
	case isInline && r.OnScriptCalls != nil:
		r.OnScriptCalls(calls)
	case t.env.OnScriptCalls != nil:
		t.env.OnScriptCalls(calls)
	}
}

// endScript stops tracking a script. If the script was slow, all nodes stop replying BUSY before its saga commits, so
// no client can see that error after it has seen the script's reply or writes.
func (e *Env) endScript(s *runningScript) {
	if wasSlow := e.ScriptTracker.end(s); wasSlow && e.ReportBusy != nil {
		e.ReportBusy()
	}
}

// wallTime returns the wall-clock time in Unix milliseconds.
func (t *Tx) wallTime() int64 { return t.env.Liveness.wallMicros(t.Call) / 1000 }

// setWaiting records whether the current script, if there is one, is waiting instead of executing.
func (t *Tx) setWaiting(waiting bool) {
	if t.script == nil {
		return
	}
	c, tick := &t.script.caller, t.env.ScriptTracker.ticks.Load()
	if c.waiting {
		c.startTick += tick - c.waitingSince
	}
	c.waiting, c.waitingSince = waiting, tick
	if c.running != nil {
		t.env.ScriptTracker.setWaiting(c.running, waiting, t.wallTime())
	}
}

// repanic resumes the panic that aborted a script, if err carries one, or fails a script that is out of memory.
func repanic(err error) {
	var u *unwinding
	if errors.As(err, &u) {
		panic(u.panicked)
	}
	if reason, ok := errors.AsType[reply.Error](err); ok {
		panic(overLimit{reason})
	}
}

// FlagsOf returns the flags of a command with the given arguments. For a script or function, the result depends on the
// flags that its code declares.
func (e *Env) FlagsOf(cmd *command.Info, args [][]byte) command.Flag {
	req, isScript := e.scriptOf(cmd, args)
	if !isScript {
		return cmd.Flags
	}
	return applyScriptFlags(cmd.Flags, declaredFlags(e.Scripts, &req))
}

// scriptOf reports whether a command runs a script or function, and returns a request that names it if so. The request
// is empty if the function does not exist.
func (e *Env) scriptOf(cmd *command.Info, args [][]byte) (req script.Request, isScript bool) {
	switch cmd.Spec {
	case &evalSpec, &evalRoSpec:
		req.Body = args[1]
	case &evalshaSpec, &evalshaRoSpec:
		req.SHA = args[1]
	case &fcallSpec, &fcallRoSpec:
		req.Function = e.Scripts.Functions().Find(args[1])
	default:
		return req, false
	}
	return req, true
}

// applyScriptFlags adjusts a command's flags for the flags that its script declares.
func applyScriptFlags(flags command.Flag, scriptFlags script.Flags) command.Flag {
	if scriptFlags&script.AllowStale == 0 {
		flags &^= command.Stale
	}
	switch {
	case scriptFlags&script.Compat != 0, flags&command.ReadOnly != 0:
		return flags
	case scriptFlags&script.NoWrites != 0:
		return flags &^ command.MayReplicate
	case scriptFlags&script.AllowOOM != 0:
		return flags | command.Write
	}
	return flags | command.Write | command.DenyOOM
}

// declaredFlags returns the flags of a function, or those in a script's shebang line. It ignores an invalid shebang,
// which script.Engine.Run rejects later.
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

// scriptCaller executes redis.call within the script's saga.
type scriptCaller struct {
	t            *Tx
	readOnly     bool
	allowOOM     bool            // The script may write even when memory is full.
	wrote        bool            // After its first write, a script is no longer subject to admission checks.
	tracked      map[string]bool // see trackRead
	running      *runningScript  // nil on an event loop
	longKeys     longKeys
	calls        []ScriptCall
	monitorBytes int    // the size of the arguments saved in calls
	startTick    uint64 // the tick at which the script started, plus the ticks for which it has waited
	waiting      bool
	waitingSince uint64 // a tick
}

// Overdue implements script.Preemptor.
func (c *scriptCaller) Overdue() bool { return c.running == nil && (c.isSlow() || c.t.isOverdue()) }

// isSlow reports whether the script has executed for longer than it may on an event loop.
func (c *scriptCaller) isSlow() bool {
	return c.t.env.ScriptTracker.ticks.Load()-c.startTick >= inlineTicks
}

// Call implements script.Caller.
func (c *scriptCaller) Call(args [][]byte, w *reply.Writer, wanted bool) {
	info, err := c.resolve(args)
	if info == nil && c.t.Call.Delegation != nil && c.t.env.Topology.Load().MixedVersions {
		panic(script.Abort{Reason: &unwinding{needsClient{}}}) // The client's node may know the command.
	}
	if err != "" {
		c.reject(info, err, w)
		return
	}
	if c.Overdue() {
		panic(script.Abort{Reason: tooLong})
	}
	if c.running != nil && info.Flags&command.Write != 0 && !c.t.env.ScriptTracker.tryBeginWrite(c.running) {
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
	c.t.LimitReply(w)
	c.t.Run(info, args)
	checkLimit(w)
	c.recordCall(ScriptCall{Cmd: info, DB: c.t.DB, Args: c.monitorArgs(args)}, w.Buf[from:])
	r, coordinated := c.t.exec.(*run)
	if c.t.Call.Client.Tracks && info.Flags&command.ReadOnly != 0 {
		c.t.scripted, c.t.replyUnused = false, false
		c.trackRead(info, args, coordinated)
	}
	if coordinated {
		r.noteReply(info, w.Buf[from:])
	}
}

// reject replies with an error to a command that the script is not allowed to call. info is nil if the command does not
// exist.
func (c *scriptCaller) reject(info *command.Info, reason reply.Error, w *reply.Writer) {
	from := len(w.Buf)
	w.Error(reason)
	c.recordCall(ScriptCall{Cmd: info, Rejected: true}, w.Buf[from:])
}

// recordCall records a call and its result for the statistics.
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

// clearPropagatedError clears the last call's error if the script returns that same error. The script's own reply is
// also counted in the error statistics, so the error would otherwise be counted twice.
func (c *scriptCaller) clearPropagatedError(response []byte) {
	if n := len(c.calls) - 1; n >= 0 && c.calls[n].Failed &&
		bytes.HasPrefix(response, bytes.TrimSpace(c.calls[n].Error)) {
		c.calls[n].Error = nil
	}
}

// ScriptCall is a command that a script has called.
type ScriptCall struct {
	Cmd      *command.Info // nil for an unknown command
	Failed   bool
	Rejected bool   // The command failed before it ran.
	Error    []byte // the error that the script caught, reduced to its code, or nil
	DB       int
	Args     [][]byte // nil unless a client is monitoring
}

const (
	// maxCalls limits how many calls of one script are recorded.
	maxCalls = 1 << 16
	// maxMonitorBytes limits the arguments that one script saves for MONITOR. Later calls are shown by name only.
	maxMonitorBytes = 16 << 20
	// sliceHeaderBytes is the memory overhead of each saved argument, even an empty one.
	sliceHeaderBytes = 24
)

// monitorArgs returns a copy of a call's arguments for MONITOR, or nil if no client is monitoring.
func (c *scriptCaller) monitorArgs(args [][]byte) [][]byte {
	if !c.t.env.Monitored.Load() {
		return nil
	}
	for _, arg := range args {
		c.monitorBytes += len(arg) + sliceHeaderBytes
	}
	if c.monitorBytes > maxMonitorBytes {
		args = args[:1]
	}
	return argbuf.Clone(args)
}

// admit asks the call's Policy whether the command may run now, and returns the error if it may not. It also records
// the script's first write, after which all commands are admitted.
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

// resolve looks up a command that the script calls, and checks that the script may call it with these arguments.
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
	if !c.longKeys.add(info, c.t.DB, args) {
		panic(script.Abort{Reason: errLongKeys})
	}
	return info, ""
}

// mustNotBlock implements executor.
func (r *run) mustNotBlock() bool { return r.onEventLoop }
