package script

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/stdlib"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	maxBreakpoints = 64
	// defaultListContext is the default number of context lines for the list command.
	defaultListContext = 5
	// evalSource is the chunk name of code that the eval command runs.
	evalSource = "@ldb_eval"
)

var debugHelp = []string{
	"Redis Lua debugger help:",
	"[h]elp               Show this help.",
	"[s]tep, [n]ext       Run to the next line.",
	"[c]ontinue           Run to the next breakpoint.",
	"[l]ist [line] [ctx]  Show ctx lines around a line; 0 is the current line.",
	"[w]hole              Show all lines.",
	"[p]rint [var]        Show a local variable, KEYS or ARGV (default: all locals).",
	"[b]reak              Show the breakpoints.",
	"[b]reak <line>       Set a breakpoint. -<line> removes it, and 0 removes all.",
	"[t]race              Show the call stack.",
	"[e]val <code>        Run Lua code, without access to local variables.",
	"[r]edis <cmd>        Run a command, as the script would.",
	"[m]axlen [len]       Truncate replies and values to len bytes; 0 disables this.",
	"[a]bort              End the script with an error.",
	"",
	"A script can call:",
	"redis.debug(...)     Print values to the debugger.",
	"redis.breakpoint()   Stop at the next statement.",
}

// command executes a debugger command that does not resume the script.
func (d *debugger) command(name string, args []string) {
	matches := func(fullName string) bool { return name == fullName || name == fullName[:1] }
	switch {
	case matches("help"):
		d.Add(debugHelp...)
	case matches("trace"):
		d.trace()
	case matches("maxlen"):
		d.setMaxLen(args)
	case matches("break"):
		d.setBreakpoints(args)
	case matches("eval"):
		d.eval(strings.Join(args, " "))
	case matches("redis") && len(args) > 0:
		d.redis(args)
	case matches("print"):
		d.print(args)
	case matches("list"):
		center, context := intArg(args, 0, 0), intArg(args, 1, defaultListContext)
		if center <= 0 {
			center = d.current().Line
		}
		d.list(center, context)
	case matches("whole"):
		d.list(1, len(d.source))
	default:
		d.Add("<error> Unknown Redis Lua debugger command or wrong number of arguments.")
	}
}

// intArg returns argument i as an integer. It returns 0 if the argument is not a number, and fallback if it is missing.
func intArg(args []string, i, fallback int) int {
	if i >= len(args) {
		return fallback
	}
	n, _ := strconv.ParseInt(args[i], 10, 32)
	return int(n)
}

func (d *debugger) list(around, context int) {
	for line := max(around-context, 1); line <= min(around+context, len(d.source)); line++ {
		d.showLine(line)
	}
}

func (d *debugger) showLine(line int) {
	if d.isFull() {
		return
	}
	mark, text := []byte("   "), "<out of range source code line>"
	if line == d.current().Line {
		copy(mark, "->")
	}
	if slices.Contains(d.breakpoints, line) {
		mark[2] = '#'
	}
	if line >= 1 && line <= len(d.source) {
		text = d.source[line-1]
	}
	d.Add(fmt.Sprintf("%s%-3d %s", mark, line, text))
}

func (d *debugger) trace() {
	prefix := "In"
	for depth := d.current().Depth; depth >= 0; depth-- {
		if call := d.m.state.CallAtDepth(depth); call.Source == scriptSource {
			d.Add(prefix + " " + cmp.Or(call.Name, "top level") + ":")
			d.showLine(call.Line)
			prefix = "From"
		}
	}
}

func (d *debugger) print(args []string) {
	s := d.m.state
	if len(args) == 1 {
		if v, ok := d.variable(args[0]); ok {
			d.addTrimmed(showValue([]byte("<value> "), s, v, 0))
		} else {
			d.Add("No such variable.")
		}
		return
	}
	locals := slices.DeleteFunc(s.Locals(d.current().Depth), func(v lua.Variable) bool { return v.Name[0] == '(' })
	if len(locals) == 0 {
		d.Add("No local variables in the current context.")
	}
	for _, v := range locals {
		if d.isFull() {
			return
		}
		d.addTrimmed(showValue(fmt.Appendf(nil, "<value> %s = ", v.Name), s, v.Value, 0))
	}
}

// variable returns the value of the innermost local with the given name, or of KEYS or ARGV.
func (d *debugger) variable(name string) (v lua.Value, ok bool) {
	s := d.m.state
	for depth := d.current().Depth; depth >= 0; depth-- {
		for _, local := range slices.Backward(s.Locals(depth)) {
			if local.Name == name {
				return local.Value, true
			}
		}
	}
	return s.Get(s.Globals, lua.String(name)), name == "KEYS" || name == "ARGV"
}

func (d *debugger) setBreakpoints(args []string) {
	switch {
	case len(args) > 0:
	case len(d.breakpoints) == 0:
		d.Add("No breakpoints set. Use 'b <line>' to add one.")
	default:
		d.Add(fmt.Sprintf("%d breakpoints set:", len(d.breakpoints)))
		for _, line := range d.breakpoints {
			d.showLine(line)
		}
	}
	for _, arg := range args {
		line, err := strconv.Atoi(arg)
		switch at := slices.Index(d.breakpoints, -line); {
		case err != nil:
			d.Add("Invalid argument:'" + arg + "'")
		case line == 0:
			d.breakpoints = nil
			d.Add("All breakpoints removed.")
		case at >= 0:
			d.breakpoints = slices.Delete(d.breakpoints, at, at+1)
			d.Add("Breakpoint removed.")
		case line < 0:
			d.Add("No breakpoint in the specified line.")
		case len(d.breakpoints) == maxBreakpoints:
			d.Add("Too many breakpoints set.")
		case line > len(d.source) || slices.Contains(d.breakpoints, line):
			d.Add("Wrong line number.")
		default:
			d.breakpoints = append(d.breakpoints, line)
			d.list(line, 1)
		}
	}
}

func (d *debugger) redis(args []string) {
	var argv [][]byte
	for _, arg := range args {
		argv = append(argv, []byte(arg))
	}
	d.step = true
	d.Call(argv, &reply.Writer{Proto: d.m.resp}, true)
	d.step = false
}

// eval runs an expression or statements in a separate interpreter, with the script's keys and arguments.
func (d *debugger) eval(code string) {
	c, err := compileChunk("return "+code, evalSource, dynamicChunk)
	if err != nil {
		if c, err = compileChunk(code, evalSource, dynamicChunk); err != nil {
			d.Add("<error> " + err.Error())
			return
		}
	}
	m, req := newVM(d.m.engine, false), *d.req
	req.MaxSteps = loadSteps
	m.begin(&req, c)
	defer m.finish()
	m.onError = lua.Nil // The message of an error is shown without an error code.
	reason := m.guard(func() {
		s := m.state
		if m.execute(c) {
			d.addTrimmed(showValue([]byte("<retval> "), s, s.Pop(), 0))
		} else if s.Arg(1).Table() != nil {
			d.Add("<error> " + m.errorText())
		} else {
			d.Add("<error> " + stdlib.ToString(s, s.Pop()).Text())
		}
	})
	if isAbort(reason) {
		panic(reason)
	} else if reason != nil {
		d.Add("<error> " + reason.Error())
	}
}
