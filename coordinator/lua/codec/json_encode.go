package codec

import (
	"fmt"
	"math"
	"strconv"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// jsonWriter encodes one value.
type jsonWriter struct {
	*JSONSettings
	s   *lua.State
	out lua.Buffer
}

func (c *JSONSettings) encode(s *lua.State) int {
	if s.Top() != 1 {
		s.FailArgument(1, "expected 1 argument")
	}
	w := jsonWriter{JSONSettings: c, s: s, out: s.NewBuffer()}
	w.value(s.Arg(1), 0)
	return s.Return(w.out.Finish())
}

func (w *jsonWriter) fail(kind lua.Type, reason string) {
	w.s.Fail(1, "Cannot serialise "+kind.String()+": "+reason)
}

func (w *jsonWriter) value(v lua.Value, depth int) {
	w.s.Work(4)
	switch v.Type() {
	case lua.TypeString:
		w.text(v.Text())
	case lua.TypeNumber:
		w.number(v.Number())
	case lua.TypeBoolean:
		w.out.Add(strconv.FormatBool(v.Truthy()))
	case lua.TypeTable:
		w.table(v.Table(), depth+1)
	case lua.TypeNil, lua.TypeUserdata:
		w.out.Add("null")
	default:
		w.fail(v.Type(), "type not supported")
	}
}

// escapes holds the escape sequence of each byte that needs one.
var escapes = func() (table [256]string) {
	for c := range ' ' {
		table[c] = fmt.Sprintf(`\u%04x`, c)
	}
	table[0x7f] = `\u007f`
	for letter, c := range unescaped {
		if c != 0 {
			table[c] = `\` + string(rune(letter))
		}
	}
	return table
}()

func (w *jsonWriter) text(text string) {
	w.s.Work(len(text) / 4)
	w.out.AddByte('"')
	start := 0
	for i := range len(text) {
		if escape := escapes[text[i]]; escape != "" {
			w.out.Add(text[start:i])
			w.out.Add(escape)
			start = i + 1
		}
	}
	w.out.Add(text[start:])
	w.out.AddByte('"')
}

func (w *jsonWriter) number(f float64) {
	switch invalid := !numeric.IsFinite(f); {
	case invalid && w.encodeInvalid == off:
		w.fail(lua.TypeNumber, "must not be NaN or Inf")
	case invalid && w.encodeInvalid == asNull:
		w.out.Add("null")
	case math.IsNaN(f):
		w.out.Add("nan")
	case w.precision == maxPrecision:
		w.out.AddNumber(f)
	default:
		w.out.Reserve(numeric.MaxLength)
		w.out.Bytes = numeric.AppendG(w.out.Bytes, f, w.precision)
	}
}

// arrayLength returns the length of a table that is encoded as an array, or 0 if it is encoded as an object.
func (w *jsonWriter) arrayLength(t *lua.Table) int {
	maxIndex, items := 0, 0
	for key := range w.s.All(t) {
		n := key.Number()
		switch items++; {
		case !key.IsNumber() || n < 1 || n != math.Floor(n):
			return 0
		case n > math.MaxInt32: // The C library overflows here, and forgets the keys before this key.
			maxIndex = 0
		default:
			maxIndex = max(maxIndex, int(n))
		}
	}
	if w.sparseRatio > 0 && maxIndex > items*w.sparseRatio && maxIndex > w.sparseSafe {
		if w.sparseConvert == off {
			w.fail(lua.TypeTable, "excessively sparse array")
		}
		return 0
	}
	return maxIndex
}

func (w *jsonWriter) table(t *lua.Table, depth int) {
	if depth > min(w.encodeDepth, maxDepth) {
		w.s.Fail(1, fmt.Sprintf("Cannot serialise, excessive nesting (%d)", depth))
	}
	if w.isMarkedAsArray(t) {
		w.array(t, w.s.Len(t), depth)
	} else if n := w.arrayLength(t); n > 0 {
		w.array(t, n, depth)
	} else {
		w.object(t, depth)
	}
}

// isMarkedAsArray reports whether the metatable of t has or inherits arrayField. Unlike the C library, it does not call
// an __index function, because that could start another encoding and so multiply the depth of the recursion.
func (w *jsonWriter) isMarkedAsArray(t *lua.Table) bool {
	const maxInheritance = 100
	for meta, n := t.Metatable(), 0; meta != nil && n < maxInheritance; n++ {
		if v := w.s.Field(meta, arrayField); !v.IsNil() {
			return v.Truthy()
		}
		w.s.Work(1)
		meta = w.s.Metamethod(meta.Value(), eventIndex).Table()
	}
	return false
}

var eventIndex = lua.Constant("__index")

// array encodes the first n elements of t.
func (w *jsonWriter) array(t *lua.Table, n, depth int) {
	w.out.AddByte('[')
	for i := range n {
		if i > 0 {
			w.out.AddByte(',')
		}
		w.value(w.s.GetInt(t, i+1), depth)
	}
	w.out.AddByte(']')
}

func (w *jsonWriter) object(t *lua.Table, depth int) {
	w.out.AddByte('{')
	start := len(w.out.Bytes)
	for key, value := range w.s.All(t) {
		if len(w.out.Bytes) > start {
			w.out.AddByte(',')
		}
		switch key.Type() {
		case lua.TypeString:
			w.text(key.Text())
		case lua.TypeNumber:
			w.out.AddByte('"')
			w.number(key.Number())
			w.out.AddByte('"')
		default:
			w.fail(key.Type(), "table key must be a number or string")
		}
		w.out.AddByte(':')
		w.value(value, depth)
	}
	w.out.AddByte('}')
}
