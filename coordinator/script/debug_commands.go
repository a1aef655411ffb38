package script

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	lua "github.com/yuin/gopher-lua"
)

const (
	maxBreakpoints = 64
	// defaultListContext is the default number of context lines for the list command.
	listAround = 5
	// evalName is the chunk name of code that the eval command runs.
	evalName = "ldb_eval"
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
	is := func(whole string) bool { return name == whole || name == whole[:1] }
	switch {
	case is("help"):
		d.Add(debugHelp...)
	case is("trace"):
		d.trace()
	case is("maxlen"):
		d.setMaxLen(args)
	case is("break"):
		d.setBreakpoints(args)
	case is("eval"):
		d.eval(strings.Join(args, " "))
	case is("redis") && len(args) > 0:
		d.redis(args)
	case is("print"):
		d.print(args)
	case is("list"):
		around, context := intArg(args, 0, 0), intArg(args, 1, listAround)
		if around <= 0 {
			around = d.currentFrame().line
		}
		d.list(around, context)
	case is("whole"):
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
	mark, text := []byte("   "), "<out of range source code line>"
	if line == d.currentFrame().line {
		copy(mark, "->")
	}
	if slices.Contains(d.breaks, line) {
		mark[2] = '#'
	}
	if line >= 1 && line <= len(d.source) {
		text = d.source[line-1]
	}
	d.Add(fmt.Sprintf("%s%-3d %s", mark, line, text))
}

func (d *debugger) trace() {
	word := "In"
	for _, f := range slices.Backward(d.frames) {
		if f.stop == 0 {
			continue
		}
		// The interpreter uses these names for anonymous functions.
		if f.name == "" || f.name == "main chunk" || f.name[0] == '<' {
			f.name = "top level"
		}
		d.Add(word + " " + f.name + ":")
		d.showLine(f.line)
		word = "From"
	}
}

func (d *debugger) print(args []string) {
	if len(args) == 1 {
		if v := d.variable(args[0]); v != nil {
			d.addTrimmed(showValue([]byte("<value> "), d.m, v, 0))
		} else {
			d.Add("No such variable.")
		}
		return
	}
	if len(d.currentFrame().locals) == 0 {
		d.Add("No local variables in the current context.")
	}
	for v := range slices.Chunk(d.currentFrame().locals, 2) {
		d.addTrimmed(showValue(fmt.Appendf(nil, "<value> %s = ", v[0]), d.m, v[1], 0))
	}
}

// variable returns the value of the innermost local with the given name, or of KEYS or ARGV. It returns nil if there is
// none.
func (d *debugger) variable(name string) lua.LValue {
	for _, f := range slices.Backward(d.frames) {
		for v := range slices.Chunk(f.locals, 2) {
			if v[0] == lua.LString(name) {
				return v[1]
			}
		}
	}
	if name == "KEYS" || name == "ARGV" {
		return d.m.realGlobals.RawGetString(name)
	}
	return nil
}

func (d *debugger) setBreakpoints(args []string) {
	switch {
	case len(args) > 0:
	case len(d.breaks) == 0:
		d.Add("No breakpoints set. Use 'b <line>' to add one.")
	default:
		d.Add(fmt.Sprintf("%d breakpoints set:", len(d.breaks)))
		for _, line := range d.breaks {
			d.showLine(line)
		}
	}
	for _, arg := range args {
		line, err := strconv.Atoi(arg)
		switch at := slices.Index(d.breaks, -line); {
		case err != nil:
			d.Add("Invalid argument:'" + arg + "'")
		case line == 0:
			d.breaks = nil
			d.Add("All breakpoints removed.")
		case at >= 0:
			d.breaks = slices.Delete(d.breaks, at, at+1)
			d.Add("Breakpoint removed.")
		case line < 0:
			d.Add("No breakpoint in the specified line.")
		case len(d.breaks) == maxBreakpoints:
			d.Add("Too many breakpoints set.")
		case line > len(d.source) || slices.Contains(d.breaks, line):
			d.Add("Wrong line number.")
		default:
			d.breaks = append(d.breaks, line)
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
	c, err := compileChunk("return "+code, evalName, anyChunk)
	if err != nil {
		if c, err = compileChunk(code, evalName, anyChunk); err != nil {
			d.Add("<error> " + err.Error())
			return
		}
	}
	m, req := newVM(d.m.engine), *d.req
	defer m.L.Close()
	req.MaxSteps = loadSteps
	m.begin(&req, c)
	switch err := m.callScript(c); {
	case isAbort(m.stopReason):
		panic(m.stopReason)
	case m.stopReason != nil:
		d.Add("<error> " + m.stopReason.Error())
	case err != nil:
		v := m.errorValue(err)
		if t, ok := v.(*lua.LTable); ok {
			v = t.RawGetString("err")
		}
		d.Add("<error> " + v.String())
	default:
		d.addTrimmed(showValue([]byte("<retval> "), m, m.L.Get(-1), 0))
	}
}
