package script

import (
	"errors"
	"strconv"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/reply"
	lua "github.com/yuin/gopher-lua"
)

// Caller runs commands on behalf of one script. Call appends exactly one reply,
// in the protocol version of w, or panics with an Abort to end the script.
// args belong to the interpreter and are valid during the call only. Where wanted is
// false the script only looks whether the reply is an error.
type Caller interface {
	Call(args [][]byte, w *reply.Writer, replyUsed bool)
}

// ACLChecker is what a Caller implements to answer redis.acl_check_cmd: known
// is false for a command that does not exist.
type ACLChecker interface {
	CheckACL(args [][]byte) (known, allowed bool)
}

// Abort is the panic with which a Caller ends the script at once. It passes
// through Lua's pcall and is returned by Run.
type Abort struct{ Reason error }

func (a Abort) Error() string { return "script aborted: " + a.Reason.Error() }

// Unwrap returns the Caller's reason.
func (a Abort) Unwrap() error { return a.Reason }

// Request is one EVAL or FCALL. It runs the Function, or else the Body, or else the cached script with this SHA.
type Request struct {
	Function   *Function
	SHA, Body  []byte
	Keys, Args [][]byte // not to be changed during the run: its strings are theirs
	Caller     Caller
	// ReadOnly is set for EVAL_RO and FCALL_RO. Run refuses scripts that declare writes; to
	// refuse write commands is the Caller's.
	ReadOnly bool
	// Seed starts math.random; 0 is the sequence of a fresh redis-server.
	Seed uint32
	// Kill ends the script soon after it becomes true. It may be nil.
	Kill *atomic.Bool
	// MaxSteps overrides the Engine's when it is not 0.
	MaxSteps uint64
	// OutOfSteps, if not nil, is the reason of the Abort that Run returns when
	// the script takes more than MaxSteps; else that is an error reply.
	OutOfSteps error
	// OnEventLoop forbids compiling a long text. Run returns the Abort of OutOfSteps instead, which must be set.
	OnEventLoop bool
}

// Preemptor is implemented by a Caller whose script runs on an event loop.
type Preemptor interface {
	// Overdue reports whether the script has held the event loop for too long. The run then ends as it does when it
	// exceeds MaxSteps. This covers instructions that take long because their operands are large.
	Overdue() bool
}

// overdue reports whether the run must leave its event loop.
func (r *Request) overdue() bool {
	p, ok := r.Caller.(Preemptor)
	return ok && p.Overdue()
}

// mayCompile returns an Abort if the request runs on an event loop and a text of this size is too long to be compiled
// there.
func (r *Request) mayCompile(size int) error {
	if size > maxInlineCompile && r.OnEventLoop {
		return r.overrun()
	}
	return nil
}

// overrun is why a script that takes too many steps ends.
func (r *Request) overrun() error {
	if r.OutOfSteps != nil {
		return Abort{r.OutOfSteps}
	}
	return errSteps
}

// run is the state of one run of an interpreter.
type run struct {
	meter
	req         *Request
	resp        uint8  // protocol version of redis.call's replies
	chunk       string // what positions in the messages of the running code begin with
	names       varNames
	ownError    bool     // the error under way has a message of our own
	errorPos    position // where it was raised
	culprit     string   // type of the value it is about, "" if not known
	nativeCalls int      // library functions that are calling back into Lua
	random      rand48
	threads     map[*lua.LState]*thread
	args        [][]byte
	argText     []byte
	callReply   reply.Writer
}

// Run executes one script and appends its reply, in the protocol version of
// out. If the Caller aborts, Run returns the Abort and appends nothing.
func (e *Engine) Run(req *Request, out *reply.Writer) error {
	c, err := e.resolve(req)
	if isAbort(err) {
		return err
	} else if err != nil {
		out.Error(err.(reply.Error))
		return nil
	}
	m, pool := e.interpreter(req.Function != nil)
	err = m.runRequest(req, c, out)
	pool.put(m)
	return err
}

// runOn is Run with the code of the request and an interpreter.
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
	ended := m.stopReason
	m.finish()
	if isAbort(ended) {
		out.Buf, out.Errs = out.Buf[:start], errs
		return ended
	}
	return nil
}

// isAbort tells whether a run was ended by its Caller.
func isAbort(ended error) bool {
	_, ok := ended.(Abort)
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
	m.ownError, m.errorPos, m.nativeCalls = false, position{}, 0
	m.random = newRand48(req.Seed)
}

// callScript runs a script, and leaves its result on the stack.
func (m *vm) callScript(c *compiled) error {
	m.keys.fill(m.L, m.req.Keys)
	m.argv.fill(m.L, m.req.Args)
	if m.last.script != c {
		m.last.script, m.last.main = c, m.function(c.proto)
	}
	m.L.Push(m.last.main)
	return m.L.PCall(0, 1, nil)
}

// keptBytes is how large the buffers are that an interpreter keeps between runs.
const maxRetainedBytes = 64 << 10

// finish lets go of everything that belonged to the run.
func (m *vm) finish() {
	// A coroutine that has not ended may have left the interpreter in doubt, as
	// may a run that was cut off, except by its Caller.
	if len(m.threads) > 0 || m.stopReason != nil && !isAbort(m.stopReason) {
		m.tainted = true
	}
	m.keys.clear(len(m.req.Keys))
	m.argv.clear(len(m.req.Args))
	m.req, m.names, m.stopReason = nil, nil, nil
	m.threads = nil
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

// execute runs the script or function with this name, and appends its reply.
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

// broken records a panic inside the interpreter; the run ends and the
// interpreter is not used again.
func (m *vm) recordPanic() {
	m.engine.recovered.Add(1)
	m.tainted = true
	m.terminate(errPanic)
}

// enter calls its first argument with the others, inside PCall.
func (m *vm) trampolineCall(L *lua.LState) int {
	L.Panic = m.panic
	L.Call(L.GetTop()-1, lua.MultRet)
	return L.GetTop()
}

// panicked raises the error on top of the stack. The interpreter would write a
// trace of the stack, in time quadratic in its depth, if there were none.
func (m *vm) onLuaError(L *lua.LState) {
	if !m.ownError {
		m.errorPos = m.origin(L)
		m.culprit = m.culpritKind(L)
	}
	panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: L.Get(-1), StackTrace: "none"})
}

// caught returns the value of an error that PCall or Resume has stopped.
func (m *vm) errorValue(err error) lua.LValue {
	own := m.ownError
	m.ownError = false
	var api *lua.ApiError
	if !errors.As(err, &api) {
		m.recordPanic()
		return lua.LString(err.Error())
	}
	if api.Type == lua.ApiErrorPanic {
		m.recordPanic()
		return lua.LString(errPanic.Error())
	}
	if text, ok := api.Object.(lua.LString); ok && !own {
		return lua.LString(m.translate(string(text)))
	}
	return api.Object
}

// replyError appends an error that the script or function with this name did not catch.
func (m *vm) replyError(name string, v lua.LValue, out *reply.Writer) {
	text := m.errorText(v)
	if at := m.errorPos; at.known {
		text += " script: " + name + ", on " + at.source + ":" + strconv.Itoa(at.line) + "."
	}
	out.Error(reply.Error(oneLine(text)))
}

// errorText returns the value of an error as a Redis error, with its code.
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
