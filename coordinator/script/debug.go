package script

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	lua "github.com/yuin/gopher-lua"
)

// Console is the debugger's interface to its user. It speaks Redis's LDB protocol, which redis-cli --ldb uses.
type Console interface {
	// Prompt shows lines to the user and returns the user's next command, split into arguments. It may panic with an
	// Abort.
	Prompt(lines []string) (command []string)
}

// maxStatementsPerStop is how many statements a script may run before the debugger stops it automatically. It amounts
// to a few seconds.
const maxStatementsPerStop = 5_000_000

// debugger is one debugging session. It also acts as the script's Caller.
type debugger struct {
	*Log
	m              *vm
	req            *Request // the original request
	console        Console
	source         []string
	breakpoints    []int   // line numbers
	frames         []frame // indexed by stack depth; each is captured at the frame's current statement
	step           bool    // Stop at the next line, and show command calls until then.
	breakRequested bool    // The script has called redis.breakpoint.
	sinceStop      int     // statements since the last stop
}

// frame is the debugger's view of a running function.
type frame struct {
	name       string
	line, stop int          // stop numbers the rewriter.debugHook call; 0 if the function is outside the script
	locals     []lua.LValue // alternating names and values
}

// Debug runs the script in req.Body under the debugger. It stops at the first line and at each breakpoint to prompt the
// console. Output is buffered in the Log, and the Caller may add lines of its own. Any output after the last prompt is
// still in the Log when Debug returns.
func (e *Engine) Debug(req *Request, console Console, log *Log, out *reply.Writer) error {
	c, err := compileScript(shaOf(req.Body), string(req.Body), debugChunk)
	if err != nil {
		out.Error(err.(reply.Error))
		return nil
	}
	d := &debugger{Log: log, m: newVM(e), req: req, console: console, step: true}
	defer d.m.L.Close()
	d.source = strings.Split(strings.TrimRight(string(req.Body), "\r\n"), "\n")
	debugReq := *req
	debugReq.Caller = d
	return d.m.runRequest(&debugReq, c, out)
}

// Call implements Caller.
func (d *debugger) Call(args [][]byte, w *reply.Writer, _ bool) {
	if d.step {
		d.Add(showCall(args))
	}
	from := len(w.Buf)
	d.req.Caller.Call(args, w, true)
	if d.step {
		if v, _ := reply.Parse(w.Buf[from:]); v.IsError() {
			d.Add("<error> -" + string(v.Bulk))
		}
		text, _ := showReply([]byte("<reply> "), w.Buf[from:])
		d.addTrimmed(text)
	}
}

// CheckACL implements ACLChecker.
func (d *debugger) CheckACL(args [][]byte) ACLVerdict {
	if checker, ok := d.req.Caller.(ACLChecker); ok {
		return checker.CheckACL(args)
	}
	return ACLUnknownCommand
}

// activeDebugger returns the debugger of the current run, or nil if there is none.
func (m *vm) activeDebugger() *debugger {
	d, _ := m.req.Caller.(*debugger)
	return d
}

// currentFrame returns the frame of the statement that runs next.
func (d *debugger) currentFrame() *frame { return &d.frames[len(d.frames)-1] }

// statement is called before each statement, with the arguments that rewriter.debugHook generated.
func (d *debugger) statement(L *lua.LState) {
	pos, _ := positionAt(L, 1)
	prev := d.enter(L, pos.line)
	sameLine := prev.line == pos.line && prev.stop < d.currentFrame().stop
	reason := ""
	switch d.sinceStop++; {
	case d.breakRequested:
		reason = "redis.breakpoint() called"
	case d.sinceStop > maxStatementsPerStop:
		reason = "timeout reached, infinite loop?"
	case sameLine:
		return
	case slices.Contains(d.breakpoints, pos.line):
		reason = "break point"
	case d.step:
		reason = "step over"
	default:
		return
	}
	d.step, d.breakRequested, d.sinceStop = false, false, 0
	d.Add(fmt.Sprintf("* Stopped at %d, stop reason = %s", pos.line, reason))
	d.showLine(pos.line)
	if aborted := d.promptLoop(); d.m.stopReason != nil {
		d.m.unwind(L)
	} else if aborted {
		d.m.raiseRedisError(L, "script aborted for user request")
	}
}

// enter records the script's position and returns the previous state of the current frame.
func (d *debugger) enter(L *lua.LState, line int) (prev frame) {
	depth := max(len(d.frames), 1)
	for depth > 1 && !hasLevel(L, depth) {
		depth--
	}
	for hasLevel(L, depth+1) {
		depth++
	}
	for len(d.frames) < depth {
		d.frames = append(d.frames, frame{})
	}
	d.frames = d.frames[:depth]
	f := d.currentFrame()
	prev, f.line, f.stop, f.locals = *f, line, int(L.CheckNumber(1)), f.locals[:0]
	for i := 2; i <= L.GetTop(); i++ {
		f.locals = append(f.locals, L.Get(i))
	}
	if info, ok := L.GetStack(1); ok {
		_, _ = L.GetInfo("n", info, lua.LNil) // GetInfo fails only for invalid options.
		f.name = info.Name
	}
	return prev
}

func hasLevel(L *lua.LState, level int) bool {
	_, ok := L.GetStack(level)
	return ok
}

// promptLoop executes the user's commands until one of them resumes or aborts the script.
func (d *debugger) promptLoop() (aborted bool) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case Abort:
			d.m.terminate(r)
		default:
			panic(r)
		}
	}()
	for {
		args := d.console.Prompt(d.Drain())
		switch strings.ToLower(args[0]) {
		case "s", "step", "n", "next":
			d.step = true
			return false
		case "c", "continue":
			return false
		case "a", "abort":
			return true
		}
		d.command(strings.ToLower(args[0]), args[1:])
	}
}

// debugFunctions returns redis.breakpoint and redis.debug, which do nothing unless the script is being debugged.
func (m *vm) debugFunctions() (breakpoint, debug lua.LGFunction) {
	breakpoint = func(L *lua.LState) int {
		d := m.activeDebugger()
		if d != nil {
			d.breakRequested = true
		}
		L.Push(lua.LBool(d != nil))
		return 1
	}
	debug = func(L *lua.LState) int {
		if d := m.activeDebugger(); d != nil {
			text := fmt.Appendf(nil, "<debug> line %d: ", d.currentFrame().line)
			for i := 1; i <= L.GetTop(); i++ {
				if i > 1 {
					text = append(text, ", "...)
				}
				text = showValue(text, m, L.Get(i), 0)
			}
			d.Add(string(text))
		}
		return 0
	}
	return breakpoint, debug
}
