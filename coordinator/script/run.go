package script

import (
	"errors"
	"strconv"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/reply"
	lua "github.com/yuin/gopher-lua"
)

// Caller runs commands on behalf of one script. Call appends exactly one reply in the protocol version of w, or panics
// with an Abort to terminate the script. The interpreter owns args, which are valid only during the call. If replyUsed
// is false, the script only checks whether the reply is an error.
type Caller interface {
	Call(args [][]byte, w *reply.Writer, replyUsed bool)
}

// ACLChecker is implemented by a Caller that supports redis.acl_check_cmd.
type ACLChecker interface {
	CheckACL(args [][]byte) ACLVerdict
}

// ACLVerdict says whether the script's user may run a command.
type ACLVerdict uint8

// The verdicts. The first two mean that the arguments are not a valid command.
const (
	ACLUnknownCommand ACLVerdict = iota
	ACLWrongArity
	ACLDenied
	ACLAllowed
)

// Abort is the value that a Caller panics with to terminate the script immediately. Lua's pcall cannot catch it, and
// Run returns it as its error.
type Abort struct{ Reason error }

func (a Abort) Error() string { return "script aborted: " + a.Reason.Error() }

// Unwrap returns the Caller's reason.
func (a Abort) Unwrap() error { return a.Reason }

// Request is one EVAL or FCALL. The first of Function, Body and SHA that is set selects the code to run.
type Request struct {
	Function   *Function
	SHA, Body  []byte
	Keys, Args [][]byte // must not be modified during the run, because Lua strings alias them
	Caller     Caller
	// ReadOnly is set for EVAL_RO and FCALL_RO. Run rejects a script whose flags allow writes. Rejecting individual
	// write commands is up to the Caller.
	ReadOnly bool
	// Seed is the initial state of math.random, which uses the low 48 bits.
	Seed uint64
	// Kill terminates the script soon after it becomes true. It may be nil.
	Kill *atomic.Bool
	// MaxSteps, if not 0, overrides Options.MaxSteps.
	MaxSteps uint64
	// OutOfSteps determines what happens when the script exceeds MaxSteps. If it is set, Run returns an Abort with
	// OutOfSteps as the reason. If it is nil, Run appends an error reply.
	OutOfSteps error
	// OnEventLoop forbids compiling a text longer than maxInlineCompile. Run returns an Abort instead, with OutOfSteps
	// as the reason, so OutOfSteps must be set too.
	OnEventLoop bool
	// Affinity is any number that identifies the calling event loop. Requests with the same number use the same
	// interpreter if it is idle, so that its memory stays in the cache of one core.
	Affinity uint32
}

// Preemptor is implemented by a Caller whose script runs on an event loop.
type Preemptor interface {
	// Overdue reports whether the script has held the event loop for too long. If so, the run ends as if it had
	// exceeded MaxSteps. The step count alone is not enough, because an instruction with large operands can be slow.
	Overdue() bool
}

// overdue reports whether the run must leave its event loop.
func (r *Request) overdue() bool {
	p, ok := r.Caller.(Preemptor)
	return ok && p.Overdue()
}

// checkCompileSize returns an Abort if the request runs on an event loop and a text of this size is too long to be
// compiled there.
func (r *Request) checkCompileSize(size int) error {
	if size > maxInlineCompile && r.OnEventLoop {
		return r.overrunError()
	}
	return nil
}

// overrunError returns the reason for terminating a script that has exceeded its budget.
func (r *Request) overrunError() error {
	if r.OutOfSteps != nil {
		return Abort{r.OutOfSteps}
	}
	return errSteps
}

// run is the state of one run of an interpreter.
type run struct {
	meter
	req          *Request
	resp         uint8  // the protocol version of the replies to redis.call
	chunk        string // the chunk name of the running code
	names        varNames
	libraryError bool     // The current error was raised by this package and needs no translation.
	errorPos     position // where the current error was raised
	culprit      string   // the type of the value that caused the current error, or "" if unknown
	nativeCalls  int      // the number of library functions that are calling back into Lua
	random       rand48
	addresses    addressTable // nil until the script shows an object
	threads      map[*lua.LState]*thread
	args         [][]byte
	argText      []byte
	callReply    reply.Writer
}

// Run executes one script and appends its reply, in the protocol version of out. If the run ends with an Abort, Run
// returns it and appends nothing. Any other failure becomes an error reply.
func (e *Engine) Run(req *Request, out *reply.Writer) error {
	c, err := e.resolve(req)
	if isAbort(err) {
		return err
	} else if err != nil {
		out.Error(err.(reply.Error))
		return nil
	}
	m, pool := e.interpreter(req.Function != nil, req.Affinity)
	err = m.runRequest(req, c, out)
	pool.put(m, req.Affinity)
	return err
}

// runRequest runs the compiled code c on this interpreter. It is the body of Run and Debug.
func (m *vm) runRequest(req *Request, c *compiled, out *reply.Writer) error {
	name, flags := c.sha, c.flags
	if f := req.Function; f != nil {
		name, flags = f.Name, f.Flags
	}
	if req.ReadOnly && flags&(Compat|NoWrites) == 0 {
		out.Error("ERR Can not execute a script with write flag using *_ro command.")
		return nil
	}
	start, errs := len(out.Buf), out.Errs
	m.begin(req, c)
	m.execute(c, name, out)
	stopReason := m.stopReason
	m.finish()
	if isAbort(stopReason) {
		out.Buf, out.Errs = out.Buf[:start], errs
		return stopReason
	}
	return nil
}

// isAbort reports whether err is an Abort, which comes from the Caller or from Request.OutOfSteps.
func isAbort(err error) bool {
	_, ok := err.(Abort)
	return ok
}

func (m *vm) begin(req *Request, c *compiled) {
	max := req.MaxSteps
	if max == 0 {
		max = m.engine.opts.MaxSteps
	}
	m.meter.reset(max)
	m.input = c.size
	for _, key := range req.Keys {
		m.input += len(key)
	}
	for _, arg := range req.Args {
		m.input += len(arg)
	}
	m.req, m.resp, m.chunk, m.names = req, reply.RESP2, c.proto.SourceName, c.names
	m.libraryError, m.errorPos, m.nativeCalls = false, position{}, 0
	m.random = rand48(req.Seed)
}

// callScript runs a script and leaves its result on the stack.
func (m *vm) callScript(c *compiled) error {
	m.keys.fill(m.L, m.req.Keys)
	m.argv.fill(m.L, m.req.Args)
	if m.last.script != c {
		m.last.script, m.last.main = c, m.function(c.proto)
	}
	m.L.Push(m.last.main)
	return m.L.PCall(0, 1, nil)
}

// maxRetainedBytes is the maximum size of a buffer that an interpreter keeps between runs.
const maxRetainedBytes = 64 << 10

// finish releases everything that belonged to the run.
func (m *vm) finish() {
	// Do not reuse the interpreter if a coroutine is unfinished, or if the run was terminated by anything other than an
	// Abort. Its state may be inconsistent.
	if len(m.threads) > 0 || m.stopReason != nil && !isAbort(m.stopReason) {
		m.tainted = true
	}
	m.keys.clear(len(m.req.Keys))
	m.argv.clear(len(m.req.Args))
	m.req, m.names, m.stopReason = nil, nil, nil
	m.threads, m.addresses = nil, nil
	clear(m.args)
	if cap(m.args) > retainedArgs {
		m.args = nil
	}
	if cap(m.argText) > maxRetainedBytes {
		m.argText = nil
	}
	if cap(m.callReply.Buf) > maxRetainedBytes {
		m.callReply.Buf = nil
	}
	if !m.tainted {
		m.L.SetTop(0)
		m.L.Env = m.globals
		*m.json = defaultJSON()
	}
}

// execute runs the named script or function and appends its reply.
func (m *vm) execute(c *compiled, name string, out *reply.Writer) {
	start := len(out.Buf)
	defer func() {
		if r := recover(); r != nil {
			out.Buf = out.Buf[:start]
			m.recordPanic()
			m.replyError(name, lua.LString(m.stopReason.Error()), out)
		}
	}()
	var err error
	if m.host != nil {
		err = m.host.call(m.req.Function, c)
	} else {
		err = m.callScript(c)
	}
	if err != nil {
		v := m.errorValue(err)
		if m.stopReason != nil {
			v = lua.LString(m.stopReason.Error())
		}
		m.replyError(name, v, out)
		return
	}
	result := m.L.Get(-1)
	m.L.Pop(1)
	m.writeResult(result, out)
}

// recordPanic records a panic inside the interpreter. It terminates the run and prevents reuse of the interpreter.
func (m *vm) recordPanic() {
	m.engine.recovered.Add(1)
	m.tainted = true
	m.terminate(errPanic)
}

// trampolineCall calls its first argument with the remaining arguments. It first reinstalls onLuaError, because PCall
// replaces the error handler.
func (m *vm) trampolineCall(L *lua.LState) int {
	L.Panic = m.panic
	L.Call(L.GetTop()-1, lua.MultRet)
	return L.GetTop()
}

// onLuaError raises the error on top of the stack. It supplies a dummy stack trace, because the interpreter would
// otherwise build one in time quadratic in the stack depth.
func (m *vm) onLuaError(L *lua.LState) {
	if !m.libraryError {
		m.errorPos = m.origin(L)
		m.culprit = m.culpritKind(L)
	}
	panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: L.Get(-1), StackTrace: "none"})
}

// errorValue returns the Lua value of an error that PCall or Resume has caught.
func (m *vm) errorValue(err error) lua.LValue {
	fromLibrary := m.libraryError
	m.libraryError = false
	var api *lua.ApiError
	if !errors.As(err, &api) {
		m.recordPanic()
		return lua.LString(err.Error())
	}
	if api.Type == lua.ApiErrorPanic {
		m.recordPanic()
		return lua.LString(errPanic.Error())
	}
	if text, ok := api.Object.(lua.LString); ok && !fromLibrary {
		return lua.LString(m.translate(string(text)))
	}
	return api.Object
}

// replyError appends the reply for an uncaught error in the named script or function.
func (m *vm) replyError(name string, v lua.LValue, out *reply.Writer) {
	text := m.errorText(v)
	if pos := m.errorPos; pos.known {
		text += " script: " + name + ", on " + pos.source + ":" + strconv.Itoa(pos.line) + "."
	}
	out.Error(reply.Error(oneLine(text)))
}

// errorText formats an error value as a Redis error, including its error code.
func (m *vm) errorText(v lua.LValue) string {
	t, ok := v.(*lua.LTable)
	if !ok {
		return "ERR " + m.tostring(m.L, v)
	}
	if s, ok := toText(m.unwrap(t).RawGetString("err")); ok {
		return s
	}
	return "ERR unknown error"
}
