package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	errNoArguments  = "ERR Please specify at least one argument for this redis lib call"
	errArgumentType = "ERR Lua redis lib command arguments must be strings or integers"
)

// errorTable returns the Lua table that represents a Redis error.
func (m *vm) errorTable(text string) *lua.LTable {
	t := m.L.CreateTable(0, 1)
	t.RawSetString("err", lua.LString(text))
	return t
}

// arguments converts the running function's arguments to command arguments. The results alias the script's strings and
// m.argText. It returns an error message if an argument is invalid.
func (m *vm) arguments(L *lua.LState) (args [][]byte, message string) {
	n := L.GetTop()
	if n == 0 {
		return nil, errNoArguments
	}
	m.args, m.argText = m.args[:0], m.argText[:0]
	size := 0
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			m.args = append(m.args, bytesOf(string(v)))
			size += len(v)
		case lua.LNumber:
			from := len(m.argText)
			m.argText = appendArg(m.argText, float64(v))
			m.args = append(m.args, m.argText[from:len(m.argText):len(m.argText)])
		default:
			return nil, errArgumentType
		}
	}
	// Check the total size, because the command copies every argument even if they all share one Lua string.
	if m.chargeWork(L, size/bytesPerWork); size > m.input+m.engine.opts.MemoryLimit {
		m.terminate(errMemory)
		m.unwind(L)
	}
	return m.args, ""
}

func (m *vm) redisCall(L *lua.LState) int {
	v, failed := m.command(L)
	if failed {
		m.raise(L, v)
	}
	L.Push(v)
	return 1
}

func (m *vm) redisPcall(L *lua.LState) int {
	v, _ := m.command(L)
	L.Push(v)
	return 1
}

// redisCallDiscard implements a redis.call whose result the script ignores.
func (m *vm) redisCallDiscard(L *lua.LState) int {
	if message := m.send(L, false); message != "" {
		m.raise(L, m.errorTable(message))
	}
	if b := m.callReply.Buf; len(b) == 0 || b[0] == '-' {
		m.raise(L, m.receive(L))
	}
	return 0
}

// redisCallReturn implements a redis.call whose result the script returns directly. If converting the reply to Lua and
// back would not change it, the function returns the sentinel m.rawReply instead.
func (m *vm) redisCallReturn(L *lua.LState) int {
	if message := m.send(L, true); message != "" {
		m.raise(L, m.errorTable(message))
	}
	if roundTrips(m.callReply.Buf) {
		L.Push(m.rawReply)
		return 1
	}
	v := m.receive(L)
	if m.callReply.Buf[0] == '-' {
		m.raise(L, v)
	}
	L.Push(v)
	return 1
}

// maxExactInt is the magnitude up to which a Lua number represents every integer exactly.
const maxExactInt = 1 << 53

// roundTrips reports whether a reply is unchanged by conversion to a Lua value and back.
func roundTrips(b []byte) bool {
	p := parser{buf: b}
	line, ok := p.line()
	if !ok || len(line) == 0 {
		return false
	}
	switch line[0] {
	case '+':
		return len(p.buf) == 0
	case ':':
		n, ok := parseInt(line[1:])
		return ok && -maxExactInt <= n && n <= maxExactInt && len(p.buf) == 0
	case '$':
		n, ok := parseInt(line[1:])
		return ok && n >= 0 && int64(len(p.buf)) == n+2
	}
	return false
}

// command runs one command and returns its result. If failed is true, v is an error table.
func (m *vm) command(L *lua.LState) (v lua.LValue, failed bool) {
	if message := m.send(L, true); message != "" {
		return m.errorTable(message), true
	}
	v = m.receive(L)
	return v, m.callReply.Buf[0] == '-'
}

// send runs the command given by the running function's arguments and leaves the reply in m.callReply. It returns an
// error message if the arguments are invalid.
func (m *vm) send(L *lua.LState, replyUsed bool) (message string) {
	args, message := m.arguments(L)
	if message != "" {
		return message
	}
	m.callReply.Buf, m.callReply.Proto = m.callReply.Buf[:0], m.resp
	m.call(args, replyUsed)
	m.steps++
	if m.stopReason != nil {
		m.unwind(L)
	}
	m.charge(L, len(m.callReply.Buf))
	return ""
}

// receive converts the reply of the last command to a Lua value.
func (m *vm) receive(L *lua.LState) lua.LValue {
	p := parser{m: m, buf: m.callReply.Buf}
	v, ok := p.value(0)
	if !ok || len(p.buf) != 0 {
		m.terminate(errPanic)
		m.engine.recovered.Add(1)
		m.unwind(L)
	}
	return v
}

// call passes one command to the Caller. If the Caller panics with an Abort, call recovers and terminates the run,
// because the interpreter would otherwise swallow the panic.
func (m *vm) call(args [][]byte, replyUsed bool) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case Abort:
			m.terminate(r)
		default:
			m.recordPanic()
		}
	}()
	m.req.Caller.Call(args, &m.callReply, replyUsed)
}

// redisError normalizes the text of an error as Redis 7 does: a one-word message gets the prefix ERR.
func redisError(line string) string {
	code, rest, ok := strings.Cut(line, " ")
	if !ok {
		return "ERR " + strings.Trim(line, "\r\n")
	}
	return code + " " + strings.Trim(rest, "\r\n")
}
