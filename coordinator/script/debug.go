package script

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/shard/reply"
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

// maxDebuggedBytes bounds the text of a script that is debugged, because a session keeps it for as long as it likes.
const maxDebuggedBytes = 256 << 10

// debugger is one debugging session. It also acts as the script's Caller.
type debugger struct {
	*Log
	m              *vm
	req            *Request // the original request
	console        Console
	source         []string
	breakpoints    []int          // line numbers
	statements     []lua.CallInfo // the current statement of each active call, by depth
	step           bool           // Stop at the next line, and show command calls until then.
	breakRequested bool           // The script has called redis.breakpoint.
	sinceStop      int            // statements since the last stop
}

// Debug runs the script in req.Body under the debugger. It stops at the first line and at each breakpoint to prompt the
// console. Output is buffered in the Log, and the Caller may add lines of its own. Any output after the last prompt is
// still in the Log when Debug returns.
func (e *Engine) Debug(req *Request, console Console, log *Log, out *reply.Writer) error {
	if len(req.Body) > maxDebuggedBytes {
		out.Error(reply.Error(fmt.Sprintf("ERR The debugger is limited to scripts of %d KiB", maxDebuggedBytes>>10)))
		return nil
	}
	c, err := compileScript(shaOf(req.Body), string(req.Body), debugChunk)
	if err != nil {
		out.Error(err.(reply.Error))
		return nil
	}
	d := &debugger{Log: log, m: newVM(e, false), req: req, console: console, step: true}
	d.m.state.Hook = d.beforeStatement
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

// current returns the statement that runs next.
func (d *debugger) current() lua.CallInfo { return d.statements[len(d.statements)-1] }

// beforeStatement is the interpreter's hook. It stops the script if the user wants that.
func (d *debugger) beforeStatement() {
	pos, _ := d.m.state.CallAt(0)
	for len(d.statements) <= pos.Depth {
		d.statements = append(d.statements, lua.CallInfo{})
	}
	previous := d.statements[pos.Depth]
	d.statements = append(d.statements[:pos.Depth], pos)
	sameLine := previous.Line == pos.Line && previous.PC < pos.PC
	reason := ""
	switch d.sinceStop++; {
	case d.breakRequested:
		reason = "redis.breakpoint() called"
	case d.sinceStop > maxStatementsPerStop:
		reason = "timeout reached, infinite loop?"
	case sameLine:
		return
	case slices.Contains(d.breakpoints, pos.Line):
		reason = "break point"
	case d.step:
		reason = "step over"
	default:
		return
	}
	d.step, d.breakRequested, d.sinceStop = false, false, 0
	d.Add(fmt.Sprintf("* Stopped at %d, stop reason = %s", pos.Line, reason))
	d.showLine(pos.Line)
	if aborted := d.promptLoop(); aborted {
		raiseRedisError(d.m.state, "script aborted for user request")
	}
}

// promptLoop executes the user's commands until one of them resumes or aborts the script.
func (d *debugger) promptLoop() (aborted bool) {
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

// redisBreakpoint implements redis.breakpoint, which does nothing unless the script is being debugged.
func (m *vm) redisBreakpoint(s *lua.State) int {
	d := m.activeDebugger()
	if d != nil {
		d.breakRequested = true
	}
	return s.Return(lua.Bool(d != nil))
}

// redisDebug implements redis.debug, which does nothing unless the script is being debugged.
func (m *vm) redisDebug(s *lua.State) int {
	d := m.activeDebugger()
	if d == nil {
		return 0
	}
	text := fmt.Appendf(nil, "<debug> line %d: ", d.current().Line)
	for i, v := range s.Values(1) {
		if i > 0 {
			text = append(text, ", "...)
		}
		text = showValue(text, s, v, 0)
	}
	d.Add(string(text))
	return 0
}
