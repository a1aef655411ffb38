package expr

import (
	"math"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
)

// As in RediSearch, the functions on texts work on bytes, and not on characters.

// changeCase returns a function that replaces the ASCII letters of one case, which is given by its first letter.
func changeCase(from, to byte) *function {
	return unary(func(v Value) Value {
		if v.kind != KindText {
			return Null()
		}
		text := []byte(v.text)
		for i, c := range text {
			if c-from <= 'z'-'a' {
				text[i] = c - from + to
			}
		}
		return Text(string(text))
	})
}

func length(args []Value) (Value, error) {
	return integer(len(args[0].text)), requireKind(KindText, "strlen", args, 0)
}

func startsWith(args []Value) (Value, error) {
	return boolean(strings.HasPrefix(args[0].text, args[1].text)), requireKind(KindText, "startswith", args, 0)
}

// maxComparedBytes limits the total length of the occurrences that contains finds, which can be quadratic.
const maxComparedBytes = 64 << 20

const errRepetitive reply.Error = "ERR contains() has found too many overlapping occurrences" + reply.Undone

// contains counts the occurrences of a text, including those that overlap.
func contains(args []Value) (Value, error) {
	if err := requireKind(KindText, "contains", args, 0); err != nil {
		return Value{}, err
	}
	text, part := args[0].text, args[1].text
	if part == "" {
		return integer(len(text) + 1), nil
	}
	for count := 0; count*len(part) <= maxComparedBytes; count++ {
		i := strings.Index(text, part)
		if i < 0 {
			return integer(count), nil
		}
		text = text[i+1:]
	}
	return Value{}, errRepetitive
}

// substring takes an offset and a length. If either is negative, it counts from the end of the text.
func substring(args []Value) (Value, error) {
	if err := requireKind(KindNumber, "substr", args, 1); err != nil {
		return Value{}, err
	}
	if args[0].kind != KindText {
		return Value{}, reply.Error("Invalid type for substr. Expected string")
	}
	if math.Trunc(args[1].number) < -float64(len(args[0].text)) {
		return Text(""), nil
	}
	rest := args[0].text[position(args[1].number, len(args[0].text)):]
	return Text(rest[:position(args[2].number, len(rest))]), nil
}

// position converts x to a position from 0 to size. A negative x counts from size.
func position(x float64, size int) int {
	x = math.Trunc(x)
	if x < 0 {
		x += float64(size)
	}
	if x > 0 {
		return int(min(x, float64(size)))
	}
	return 0
}

func format(args []Value) (Value, error) {
	if err := requireKind(KindText, "format", args[:1], 0); err != nil {
		return Value{}, err
	}
	var out strings.Builder
	for template, args := args[0].text, args[1:]; out.Len() <= MaxCreatedBytes; {
		before, after, found := strings.Cut(template, "%")
		out.WriteString(before)
		switch {
		case !found:
			return Text(out.String()), nil
		case after == "":
			return Value{}, reply.Error("Bad format string!")
		case after[0] == '%':
			out.WriteByte('%')
		case len(args) == 0:
			return Value{}, reply.Error("Not enough arguments for format")
		case after[0] != 's':
			return Value{}, reply.Error("Unknown format specifier passed")
		default:
			out.WriteString(formatted(args[0]))
			args = args[1:]
		}
		template = after[1:]
	}
	return Value{}, ErrTooLarge
}

func formatted(v Value) string {
	if v.kind == KindNull {
		return "(null)"
	}
	return v.String()
}

// split takes a text, the bytes that separate its parts, and those to trim from each. It omits empty parts.
func split(args []Value) (Value, error) {
	if err := requireKind(KindText, "split", args, 0); err != nil {
		return Value{}, err
	}
	text, separators, trimmed := args[0].text, newByteSet(optional(args, 1, ",")), newByteSet(optional(args, 2, " "))
	var parts []Value
	for start, end := 0, 0; end <= len(text); end++ {
		if end < len(text) && !separators[text[end]] {
			continue
		}
		if part := trimmed.trim(text[start:end]); part != "" {
			parts = append(parts, Text(part))
		}
		if len(parts) > MaxCreatedBytes/ValueBytes {
			return Value{}, ErrTooLarge
		}
		start = end + 1
	}
	return List(parts), nil
}

// optional returns the text of an argument, or its default.
func optional(args []Value, i int, byDefault string) string {
	if i < len(args) {
		return args[i].text
	}
	return byDefault
}

type byteSet [256]bool

func newByteSet(members string) (set byteSet) {
	for i := range len(members) {
		set[members[i]] = true
	}
	return set
}

func (set *byteSet) trim(s string) string {
	for s != "" && set[s[0]] {
		s = s[1:]
	}
	for s != "" && set[s[len(s)-1]] {
		s = s[:len(s)-1]
	}
	return s
}
