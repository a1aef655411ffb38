package script

import (
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
	"github.com/troupedb/troupe/shard/reply"
)

// maxResultDepth is the maximum nesting depth of a script's result. It is the depth at which the Lua stack overflows in
// Redis.
const maxResultDepth = 7990

// resultWriter converts a script's result to a reply.
type resultWriter struct {
	s     *lua.State
	out   *reply.Writer
	resp  uint8 // the protocol version that the script has chosen
	limit int   // the greatest length that out.Buf may reach
}

// writeResult appends the reply for a script's return value. It halts the run if the reply exceeds the memory limit.
func (m *vm) writeResult(v lua.Value, out *reply.Writer) {
	if m.forwardsReply {
		out.Raw(m.callReply.Buf)
		return
	}
	w := resultWriter{s: m.state, out: out, resp: m.resp, limit: len(out.Buf) + m.state.MemoryLimit()}
	w.value(v, 0)
}

func (w *resultWriter) value(v lua.Value, depth int) {
	w.s.Work(2)
	if w.out.Exceeded() || len(w.out.Buf) > w.limit {
		panic(lua.Halt{Reason: lua.ErrMemory})
	}
	switch kind := v.Type(); {
	case depth > maxResultDepth:
		w.out.Error("ERR reached lua stack limit")
	case kind == lua.TypeString:
		w.out.BulkString(w.text(v))
	case kind == lua.TypeNumber:
		w.out.Int(numeric.Truncate(v.Number()))
	case kind == lua.TypeTable:
		if !w.typedTable(v.Table(), depth) {
			w.array(v.Table(), depth)
		}
	case kind == lua.TypeBoolean && w.resp == reply.RESP3:
		w.out.Bool(v.Truthy())
	case kind == lua.TypeBoolean && v.Truthy():
		w.out.Int(1)
	default:
		w.out.Null()
	}
}

// text returns a string, and counts the work of copying it.
func (w *resultWriter) text(v lua.Value) string {
	w.s.Scan(len(v.Text()))
	return v.Text()
}

// typedTable appends the reply for a table such as {ok=...}, and reports whether t is one.
func (w *resultWriter) typedTable(t *lua.Table, depth int) bool {
	if v := w.s.Field(t, fieldErr); v.IsString() {
		w.out.Error(reply.Error(oneLine(cString(w.text(v)))))
	} else if v := w.s.Field(t, fieldOK); v.IsString() {
		w.out.Simple(replaceNewlines(cString(w.text(v))))
	} else if v := w.s.Field(t, fieldDouble); v.IsNumber() {
		w.out.Double(v.Number())
	} else if v := w.s.Field(t, fieldBigNumber); v.IsString() {
		w.out.BigNumber(replaceNewlines(w.text(v)))
	} else if inner := w.s.Field(t, fieldVerbatim).Table(); inner != nil && w.verbatim(inner) {
		return true
	} else if inner := w.s.Field(t, fieldMap).Table(); inner != nil {
		w.out.Map(w.count(inner))
		for key, value := range w.s.All(inner) {
			w.value(key, depth+1)
			w.value(value, depth+1)
		}
	} else if inner := w.s.Field(t, fieldSet).Table(); inner != nil {
		w.out.Set(w.count(inner))
		for key := range w.s.All(inner) {
			w.value(key, depth+1)
		}
	} else {
		return false
	}
	return true
}

// verbatim appends the reply for a {format=..., string=...} table, and reports whether t is one. Like Redis, it pads or
// truncates the format to three characters.
func (w *resultWriter) verbatim(t *lua.Table) bool {
	format, text := w.s.Field(t, fieldFormat), w.s.Field(t, fieldString)
	if !format.IsString() || !text.IsString() {
		return false
	}
	w.s.Scan(len(text.Text()))
	w.out.Verbatim((cString(w.text(format)) + "   ")[:3], text.Bytes())
	return true
}

func (w *resultWriter) count(t *lua.Table) (n int) {
	for range w.s.All(t) {
		n++
	}
	return n
}

// array appends the elements from 1 up to the first nil.
func (w *resultWriter) array(t *lua.Table, depth int) {
	n := 0
	for !w.s.GetInt(t, n+1).IsNil() {
		n++
	}
	w.s.Work(n)
	w.out.Array(n)
	for i := range n {
		w.value(w.s.GetInt(t, i+1), depth+1)
	}
}

// replaceNewlines replaces line breaks with spaces, because they would end a status reply early.
func replaceNewlines(s string) string {
	if !strings.ContainsAny(s, "\r\n") {
		return s
	}
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(s)
}

// oneLine removes line breaks from a message, because a RESP error must be a single line.
func oneLine(s string) string { return replaceNewlines(strings.Trim(s, "\r\n")) }
