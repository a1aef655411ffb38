package script

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	lua "github.com/yuin/gopher-lua"
)

// Console is the user of the debugger. It speaks the protocol of Redis's LDB, as redis-cli --ldb does.
type Console interface {
	// Prompt shows lines, and returns the words of the user's next command. It may panic with an Abort.
	Prompt(lines []string) (command []string)
}

// maxUnseen is after how many statements the debugger stops a script by itself: some seconds.
const maxStatementsPerStop = 5_000_000

// debugger is one session of debugging. It is the script's Caller too.
type debugger struct {
	*Log
	m              *vm
	req            *Request // as the user gave it
	console        Console
	source         []string
	breaks         []int   // lines
	frames         []frame // by depth in the stack, as of the statement that each is at
	step           bool    // it stops at the next line, and shows calls of commands until then
	breakRequested bool    // redis.breakpoint was called
	sinceStop      int     // statements since the last stop
}

// frame is a running function.
type frame struct {
	name       string
	line, stop int          // see rewriter.stop; 0: it is no function of the script
	locals     []lua.LValue // names and values in turn
}

// Debug is Run for a request with a Body, with stops at which the console is asked what to do. The first one is at the
// first line. What is left to show at the end is in log, where the Caller may note something, too.
func (e *Engine) Debug(req *Request, console Console, log *Log, out *reply.Writer) error {
	c, err := compileScript(shaOf(req.Body), string(req.Body), debugChunk)
	if err != nil {
		out.Error(err.(reply.Error))
		return nil
	}
	d := &debugger{Log: log, m: newVM(e), req: req, console: console, step: true}
	defer d.m.L.Close()
	d.source = strings.Split(strings.TrimRight(string(req.Body), "\r\n"), "\n")
	own := *req
	own.Caller = d
	return d.m.runRequest(&own, c, out)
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
func (d *debugger) CheckACL(args [][]byte) (known, allowed bool) {
	if checker, ok := d.req.Caller.(ACLChecker); ok {
		return checker.CheckACL(args)
	}
	return false, false
}

// debuggerOf returns the debugger of the present run, nil if it has none.
func (m *vm) activeDebugger() *debugger {
	d, _ := m.req.Caller.(*debugger)
	return d
}

// here returns the frame of the statement that runs next.
func (d *debugger) currentFrame() *frame { return &d.frames[len(d.frames)-1] }

// statement is called before each statement, with the arguments that rewriter.stop gives it.
func (d *debugger) statement(L *lua.LState) {
	at, _ := positionAt(L, 1)
	before := d.enter(L, at.line)
	sameLine := before.line == at.line && before.stop < d.currentFrame().stop
	reason := ""
	switch d.sinceStop++; {
	case d.breakRequested:
		reason = "redis.breakpoint() called"
	case d.sinceStop > maxStatementsPerStop:
		reason = "timeout reached, infinite loop?"
	case sameLine:
		return
	case slices.Contains(d.breaks, at.line):
		reason = "break point"
	case d.step:
		reason = "step over"
	default:
		return
	}
	d.step, d.breakRequested, d.sinceStop = false, false, 0
	d.Add(fmt.Sprintf("* Stopped at %d, stop reason = %s", at.line, reason))
	d.showLine(at.line)
	if aborted := d.promptLoop(); d.m.stopReason != nil {
		d.m.stop(L)
	} else if aborted {
		d.m.raiseRedisError(L, "script aborted for user request")
	}
}

// enter notes where the script is, and returns where its function was before.
func (d *debugger) enter(L *lua.LState, line int) (before frame) {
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
	before, f.line, f.stop, f.locals = *f, line, int(L.CheckNumber(1)), f.locals[:0]
	for i := 2; i <= L.GetTop(); i++ {
		f.locals = append(f.locals, L.Get(i))
	}
	if info, ok := L.GetStack(1); ok {
		_, _ = L.GetInfo("n", info, lua.LNil) // it fails only for other letters
		f.name = info.Name
	}
	return before
}

func hasLevel(L *lua.LState, level int) bool {
	_, ok := L.GetStack(level)
	return ok
}

// converse carries out the user's commands until the script is to go on, or to be aborted.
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

// debugFunctions returns redis.breakpoint and redis.debug, which do nothing unless the script is debugged.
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
