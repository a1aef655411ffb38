package script

import (
	"math"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	errNoArguments  = "ERR Please specify at least one argument for this redis lib call"
	errArgumentType = "ERR Lua redis lib command arguments must be strings or integers"
)

// stepsPerCommand is the least that a command costs. A Caller on an event loop also watches the time itself.
const stepsPerCommand = 32

// arguments converts the running function's arguments to command arguments. The results alias the script's strings and
// m.argText. It returns an error message if an argument is invalid.
func (m *vm) arguments(s *lua.State) (args [][]byte, message string) {
	if s.Top() == 0 {
		return nil, errNoArguments
	}
	clear(m.args)
	m.args, m.argText = m.args[:0], m.argText[:0]
	size := 0
	for _, v := range s.Values(1) {
		switch {
		case v.IsString():
			m.args = append(m.args, v.Bytes())
			size += len(v.Text())
		case v.IsNumber():
			from := len(m.argText)
			m.argText = appendArg(m.argText, v.Number())
			m.args = append(m.args, m.argText[from:len(m.argText):len(m.argText)])
		default:
			return nil, errArgumentType
		}
	}
	// Check the total size, because the command copies every argument even if they all share one Lua string.
	s.Work(stepsPerCommand + size/lua.BytesPerStep)
	if size > s.Borrowed+s.MemoryLimit() {
		panic(lua.Halt{Reason: lua.ErrMemory})
	}
	return m.args, ""
}

// appendArg formats a number as redis.call passes it to a command. Unlike in a reply, zero has no sign and NaN has one.
func appendArg(dst []byte, f float64) []byte {
	switch {
	case f == 0:
		return append(dst, '0')
	case math.IsNaN(f):
		return numeric.Append(dst, f)
	}
	return num.AppendDouble(dst, f)
}

func (m *vm) redisCall(s *lua.State) int {
	v, failed := m.command(s)
	if failed {
		s.Raise(v)
	}
	return s.Return(v)
}

func (m *vm) redisPcall(s *lua.State) int {
	v, _ := m.command(s)
	return s.Return(v)
}

// command runs the command that the running function's arguments give, and returns its result. If failed is true, v is
// an error table. The reply is not converted if the script ignores it, or returns it in a form that would not change.
func (m *vm) command(s *lua.State) (v lua.Value, failed bool) {
	args, message := m.arguments(s)
	if message != "" {
		return errorTable(s, message), true
	}
	ignored := s.ResultsIgnored()
	m.callReply.Buf, m.callReply.Proto = m.callReply.Buf[:0], m.resp
	m.req.Caller.Call(args, &m.callReply, !ignored)
	clear(args) // The arguments must not outlive the script's own references, because they would not be counted.
	s.Allocate(len(m.callReply.Buf))
	switch failed = m.callReply.Buf[0] == '-'; {
	case !failed && ignored:
	case m.mayForwardReply && s.ReturnsToHost() && roundTrips(m.callReply.Buf):
		m.forwardsReply = true
		return lua.Nil, false
	default:
		r := replyReader{s: s, rest: m.callReply.Buf, hasNils: m.resp == reply.RESP3}
		v = r.value()
	}
	m.releaseLargeReply()
	return v, failed
}

func (m *vm) releaseLargeReply() {
	if cap(m.callReply.Buf) > maxRetainedBytes {
		m.callReply.Buf = nil
	}
}

// maxExactInt is the magnitude up to which a Lua number represents every integer exactly.
const maxExactInt = 1 << 53

// roundTrips reports whether a reply is unchanged by conversion to a Lua value and back.
func roundTrips(b []byte) bool {
	v, _ := reply.Parse(b)
	return v.Kind == '+' || v.Kind == '$' && !v.Null() || v.Kind == ':' && -maxExactInt <= v.Int && v.Int <= maxExactInt
}

// redisError normalizes the text of an error as Redis 7 does: a one-word message gets the prefix ERR.
func redisError(line string) string {
	code, rest, ok := strings.Cut(line, " ")
	if !ok {
		return "ERR " + strings.Trim(line, "\r\n")
	}
	return code + " " + strings.Trim(rest, "\r\n")
}

// cString returns what Redis sees of a string that it treats as a C string: the part before its first zero byte.
func cString(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}
