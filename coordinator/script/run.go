package script

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/codec"
	"github.com/troupedb/troupe/coordinator/lua/stdlib"
	"github.com/troupedb/troupe/shard/reply"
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
	// MemoryLimit, if not 0, replaces Options.MemoryLimit. If the script then runs out of memory, Run returns an Abort
	// whose reason is a reply.Error, so that the caller can undo the script's writes.
	MemoryLimit int
	// RetainedLimit, if not 0, is the number of bytes that the variables of the node's libraries may keep afterwards.
	RetainedLimit int
	// Account, if not nil, is charged with the memory of the script. Its errors must be of the type Abort.
	Account lua.Account
	// OnEventLoop forbids compiling a text longer than maxInlineCompile. Run returns an Abort instead, with OutOfSteps
	// as the reason, so OutOfSteps must be set too.
	OnEventLoop bool
	// DiscardLog makes redis.log write nothing. The Caller may set it, MaxSteps and OutOfSteps during the run.
	DiscardLog bool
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

// The reasons for terminating a run, apart from an Abort and the memory limits.
var (
	//nolint:staticcheck // The text is that of Redis.
	errKilled = errors.New("Script killed by user with SCRIPT KILL...")
	errSteps  = errors.New("Script exceeded its limit of executed instructions")
	errPanic  = errors.New("internal error in the script interpreter")
)

// run is the state of one run of an interpreter.
type run struct {
	req      *Request
	resp     uint8         // the protocol version of the replies to redis.call
	errorPos *lua.CallInfo // where the uncaught error was raised, or nil

	args      [][]byte
	argText   []byte
	callReply reply.Writer
	// If mayForwardReply is set, a command whose reply the script returns directly may set forwardsReply. The script's
	// result is then callReply.
	mayForwardReply, forwardsReply bool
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
	m.begin(req, c)
	defer m.finish()
	m.mayForwardReply = true
	start, errs := len(out.Buf), out.Errs
	reason := m.guard(func() {
		if m.execute(c) {
			m.writeResult(m.state.Pop(), out)
		} else {
			m.writeError(name, m.errorText(), out)
		}
	})
	if reason == nil {
		return nil
	}
	replyTooLarge := out.Exceeded()
	if replyTooLarge {
		out.MarkExceeded() // Truncating the reply must not hide that from the caller.
	}
	out.Buf, out.Errs = out.Buf[:start], errs
	if m.host != nil {
		delete(m.host.instances, req.Function.library) // The call may have left its variables inconsistent.
	}
	if isAbort(reason) {
		return reason
	}
	outOfMemory := errors.Is(reason, lua.ErrMemory) || errors.Is(reason, lua.ErrSharedMemory)
	if outOfMemory && req.MemoryLimit != 0 && !replyTooLarge {
		return Abort{reply.Error(fmt.Sprintf("ERR %v (a script may use %d MiB, and all scripts of a node %d MiB)%s",
			reason, req.MemoryLimit>>20, m.engine.opts.TotalMemoryLimit>>20, reply.Undone))}
	}
	m.errorPos = m.blame(0)
	m.writeError(name, "ERR "+reason.Error(), out)
	return nil
}

// isAbort reports whether err is an Abort, which comes from the Caller or from Request.OutOfSteps.
func isAbort(err error) bool {
	_, ok := err.(Abort)
	return ok
}

func (m *vm) begin(req *Request, c *compiled) {
	m.req, m.resp, m.random = req, reply.RESP2, stdlib.Random(req.Seed)
	m.state.SetMemoryLimit(cmp.Or(req.MemoryLimit, m.engine.opts.MemoryLimit))
	m.state.Account = req.Account
	m.state.Borrowed = c.chunk.Size
	for _, key := range req.Keys {
		m.state.Borrowed += len(key)
	}
	for _, arg := range req.Args {
		m.state.Borrowed += len(arg)
	}
}

// poll returns the reason for terminating the run after the given number of steps, if there is one.
func (m *vm) poll(steps uint64) error {
	if m.req == nil { // The interpreter is between runs.
		return nil
	}
	if m.req.Kill != nil && m.req.Kill.Load() {
		return errKilled
	}
	if limit := cmp.Or(m.req.MaxSteps, m.engine.opts.MaxSteps); limit != 0 && steps > limit || m.req.overdue() {
		return m.req.overrunError()
	}
	return nil
}

// guard calls f, which uses the interpreter. If the run is terminated, guard returns the reason.
func (m *vm) guard(f func()) (reason error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case lua.Halt:
			reason = r.Reason
		case Abort:
			reason = r
		default:
			m.engine.recovered.Add(1)
			m.tainted, reason = true, errPanic
		}
	}()
	f()
	return nil
}

// execute runs the script or function of the request. It leaves the result or the error on the stack.
func (m *vm) execute(c *compiled) (ok bool) {
	if m.host != nil {
		return m.host.call(m.req.Function, c)
	}
	s := m.state
	fill(s, m.keys, m.req.Keys, lua.Borrow)
	fill(s, m.argv, m.req.Args, lua.Borrow)
	if m.last.script != c {
		m.last.main, m.last.script = s.Load(c.chunk), c
	}
	s.Push(m.last.main)
	return s.TryCall(0, 1, m.onError)
}

// maxRetainedBytes and maxRetainedArgs bound the buffers that an interpreter keeps between runs.
const (
	maxRetainedBytes = 64 << 10
	maxRetainedArgs  = 256
)

// finish releases everything that belonged to the run.
func (m *vm) finish() {
	m.state.Account = nil
	m.state.Reset()
	m.keys.Clear()
	m.argv.Clear()
	m.json = codec.DefaultJSON()
	m.req, m.errorPos, m.mayForwardReply, m.forwardsReply = nil, nil, false, false
	clear(m.args)
	if cap(m.args) > maxRetainedArgs {
		m.args = nil
	}
	if cap(m.argText) > maxRetainedBytes {
		m.argText = nil
	}
	m.releaseLargeReply()
	if m.host != nil {
		m.host.limitRetained()
	}
}

// blame returns the call that Redis reports for an error in the function at the given level. If that function is
// native, Redis reports its caller. The result is nil if there is no such call.
func (m *vm) blame(level int) *lua.CallInfo {
	call, ok := m.state.CallAt(level)
	if ok && call.IsNative {
		call, ok = m.state.CallAt(level + 1)
	}
	if !ok {
		return nil
	}
	return &call
}

// locateError is the handler of uncaught errors. It records where the error was raised.
func (m *vm) locateError(s *lua.State) int {
	m.errorPos = m.blame(1)
	return wrapError(s)
}

// wrapError turns its argument into an error table, unless it is a table already.
func wrapError(s *lua.State) int {
	if s.Arg(1).Table() != nil {
		return s.Return(s.Arg(1))
	}
	return s.Return(errorTable(s, "ERR "+stdlib.ToString(s, s.Arg(1)).Text()))
}

// errorText removes the result of locateError from the stack, and returns its message, including the error code.
func (m *vm) errorText() string {
	s := m.state
	if t := s.Pop().Table(); t != nil {
		if text := s.ToString(s.Field(t, fieldErr)); !text.IsNil() {
			return cString(text.Text())
		}
	}
	return "ERR unknown error"
}

// writeError appends the reply for an error in the named script or function.
func (m *vm) writeError(name, text string, out *reply.Writer) {
	if pos := m.errorPos; pos != nil {
		text += " script: " + name + ", on " + pos.Source + ":" + strconv.Itoa(pos.Line) + "."
	}
	out.Error(reply.Error(oneLine(text)))
}
