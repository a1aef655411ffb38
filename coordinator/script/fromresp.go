package script

import (
	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
	"github.com/troupedb/troupe/shard/reply"
)

// The fields of the tables that stand for the replies that Lua has no type for.
var (
	fieldErr       = lua.Constant("err")
	fieldOK        = lua.Constant("ok")
	fieldDouble    = lua.Constant("double")
	fieldBigNumber = lua.Constant("big_number")
	fieldMap       = lua.Constant("map")
	fieldSet       = lua.Constant("set")
	fieldVerbatim  = lua.Constant("verbatim_string")
	fieldFormat    = lua.Constant("format")
	fieldString    = lua.Constant("string")
	fieldUncounted = lua.Constant("ignore_error_stats_update")
)

// record returns a table with one field.
func record(s *lua.State, field, v lua.Value) lua.Value {
	s.Push(v)
	t := s.NewTable(0, 1)
	s.Set(t, field, s.Pop())
	return t.Value()
}

// errorTable returns the Lua table that represents a Redis error.
func errorTable(s *lua.State, text string) lua.Value { return record(s, fieldErr, s.NewString(text)) }

// replyReader converts one reply to a Lua value. Its tables have the sizes that they would reach by being filled from
// empty, as in Redis. Unfinished tables are kept on the stack, so that they count toward the memory limit.
type replyReader struct {
	s       *lua.State
	rest    []byte
	hasNils bool // The reply is in RESP3, whose null becomes nil instead of false.
}

func (r *replyReader) value() lua.Value {
	s := r.s
	var v reply.Value
	v, r.rest = reply.Parse(r.rest)
	s.Work(2)
	if v.Len < 0 {
		return lua.Bool(false)
	}
	switch v.Kind {
	case '$':
		return s.CopyBytes(v.Bulk)
	case ':':
		return lua.Number(float64(v.Int))
	case '*', '>':
		return r.array(v.Len)
	case '+':
		return record(s, fieldOK, s.CopyBytes(v.Bulk))
	case '-':
		t := errorTable(s, redisError(string(v.Bulk)))
		s.Set(t.Table(), fieldUncounted, lua.Bool(true))
		return t
	}
	return r.resp3(v)
}

func (r *replyReader) resp3(v reply.Value) lua.Value {
	s := r.s
	switch v.Kind {
	case '_':
		return lua.Nil
	case '#':
		return lua.Bool(string(v.Bulk) == "t")
	case ',':
		f, _ := numeric.Parse(string(v.Bulk))
		return record(s, fieldDouble, lua.Number(f))
	case '(':
		return record(s, fieldBigNumber, s.CopyBytes(v.Bulk))
	case '=':
		const formatLength = len("txt")
		t := record(s, fieldString, s.CopyBytes(v.Bulk[formatLength+1:]))
		s.Set(t.Table(), fieldFormat, s.CopyBytes(v.Bulk[:formatLength]))
		return record(s, fieldVerbatim, t)
	case '%':
		return record(s, fieldMap, r.entries(v.Len/2, r.value))
	case '~':
		return record(s, fieldSet, r.entries(v.Len, func() lua.Value { return lua.Bool(true) }))
	case '|': // Attributes are hidden from scripts.
		r.entries(v.Len/2, r.value)
		return r.value()
	}
	panic("script: unexpected type of reply " + string(v.Kind))
}

func (r *replyReader) array(n int) lua.Value {
	size := lua.GrownSize(n)
	if r.hasNils { // The size depends on where they are.
		size = 0
	}
	t := r.s.NewTable(size, 0)
	r.s.Push(t.Value())
	for i := range n {
		r.s.SetInt(t, i+1, r.value())
	}
	return r.s.Pop()
}

// entries reads n keys, each of which gets the next result of value. It omits a key that is nil.
func (r *replyReader) entries(n int, value func() lua.Value) lua.Value {
	t := r.s.NewTable(0, 0)
	r.s.Push(t.Value())
	for range n {
		if key, v := r.value(), value(); !key.IsNil() {
			r.s.Set(t, key, v)
		}
	}
	return r.s.Pop()
}
