package script

import (
	"math"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	lua "github.com/yuin/gopher-lua"
)

// maxResultDepth is the maximum nesting depth of a script's result. It is the depth at which the Lua stack overflows in
// Redis.
const maxResultDepth = 7990

// resultWriter converts a script's result to a reply.
type resultWriter struct {
	m     *vm
	out   *reply.Writer
	start int
}

// writeResult appends the reply for a script's return value. A result that exceeds the memory limit becomes an error.
func (m *vm) writeResult(v lua.LValue, out *reply.Writer) {
	if v == m.rawReply {
		out.Raw(m.callReply.Buf)
		return
	}
	r := resultWriter{m: m, out: out, start: len(out.Buf)}
	errs := out.Errs
	if !r.value(v, 0) {
		out.Buf, out.Errs = out.Buf[:r.start], errs
		reason := errMemory
		if m.stopReason != nil {
			reason = m.stopReason
		}
		out.Error(reply.Error("ERR " + reason.Error()))
	}
}

// tryCharge charges for converting v and reports whether the conversion may continue.
func (r *resultWriter) tryCharge(v lua.LValue) bool {
	size := 0
	switch v := v.(type) {
	case lua.LString:
		size = len(v)
	case *lua.LTable:
		size = slotsOf(v) * sizeElement
	}
	r.m.steps += uint64(1 + size/bytesPerWork)
	if r.m.steps >= r.m.nextCheck {
		r.m.check()
	}
	return r.m.stopReason == nil && !r.out.Exceeded() && len(r.out.Buf)-r.start <= r.m.engine.opts.MemoryLimit
}

// value appends one value. It returns false if the conversion must stop.
func (r *resultWriter) value(v lua.LValue, depth int) bool {
	if !r.tryCharge(v) {
		return false
	}
	if depth > maxResultDepth {
		r.out.Error("ERR reached lua stack limit")
		return true
	}
	switch v := v.(type) {
	case lua.LString:
		r.out.BulkString(string(v))
	case lua.LNumber:
		r.out.Int(truncate(float64(v)))
	case lua.LBool:
		switch {
		case r.m.resp == reply.RESP3:
			r.out.Bool(bool(v))
		case bool(v):
			r.out.Int(1)
		default:
			r.out.Null()
		}
	case *lua.LTable:
		return r.table(r.m.unwrap(v), depth)
	default:
		r.out.Null()
	}
	return true
}

func (r *resultWriter) table(t *lua.LTable, depth int) bool {
	if s, ok := t.RawGetString("err").(lua.LString); ok {
		r.out.Error(reply.Error(oneLine(string(s))))
		return true
	}
	if s, ok := t.RawGetString("ok").(lua.LString); ok {
		r.out.Simple(replaceNewlines(string(s)))
		return true
	}
	if n, ok := t.RawGetString("double").(lua.LNumber); ok {
		r.double(float64(n))
		return true
	}
	if s, ok := t.RawGetString("big_number").(lua.LString); ok {
		r.out.BigNumber(replaceNewlines(string(s)))
		return true
	}
	if inner, ok := t.RawGetString("verbatim_string").(*lua.LTable); ok && r.verbatim(inner) {
		return true
	}
	if inner, ok := t.RawGetString("map").(*lua.LTable); ok {
		return r.writeMap(r.m.unwrap(inner), depth)
	}
	if inner, ok := t.RawGetString("set").(*lua.LTable); ok {
		return r.set(r.m.unwrap(inner), depth)
	}
	return r.array(t, depth)
}

// double appends the reply for a {double=...} table. Like Redis 7.0, it shows the sign of NaN.
func (r *resultWriter) double(f float64) {
	switch {
	case f == f || !math.Signbit(f):
		r.out.Double(f)
	case r.out.Proto == reply.RESP3:
		r.out.Raw([]byte(",-nan\r\n"))
	default:
		r.out.BulkString("-nan")
	}
}

// verbatim appends the reply for a {format=..., string=...} table. Like Redis, it pads or truncates the format to three
// characters.
func (r *resultWriter) verbatim(t *lua.LTable) bool {
	format, ok1 := t.RawGetString("format").(lua.LString)
	text, ok2 := t.RawGetString("string").(lua.LString)
	if !ok1 || !ok2 {
		return false
	}
	code := (string(format) + "   ")[:3]
	r.out.Verbatim(code, []byte(text))
	return true
}

func count(t *lua.LTable) (n int) {
	t.ForEach(func(lua.LValue, lua.LValue) { n++ })
	return n
}

func (r *resultWriter) writeMap(t *lua.LTable, depth int) bool {
	r.out.Map(count(t))
	for k, v := t.Next(lua.LNil); k != lua.LNil; k, v = t.Next(k) {
		if !r.value(k, depth+1) || !r.value(v, depth+1) {
			return false
		}
	}
	return true
}

func (r *resultWriter) set(t *lua.LTable, depth int) bool {
	r.out.Set(count(t))
	for k, _ := t.Next(lua.LNil); k != lua.LNil; k, _ = t.Next(k) {
		if !r.value(k, depth+1) {
			return false
		}
	}
	return true
}

// array appends the elements from 1 up to the first nil.
func (r *resultWriter) array(t *lua.LTable, depth int) bool {
	n := 0
	for t.RawGetInt(n+1) != lua.LNil {
		n++
	}
	r.out.Array(n)
	for i := 1; i <= n; i++ {
		if !r.value(t.RawGetInt(i), depth+1) {
			return false
		}
	}
	return true
}

// replaceNewlines replaces line breaks with spaces, because they would end a status reply early.
func replaceNewlines(s string) string {
	if !strings.ContainsAny(s, "\r\n") {
		return s
	}
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(s)
}
