package reply

import "github.com/troupedb/troupe/shard/data/num"

// Value is one value of an encoded reply. Kind is its RESP type byte.
type Value struct {
	Kind byte
	Bulk []byte // payload of a bulk string, status, error or other text; points into the input
	Int  int64  // value of an integer
	Len  int    // number of elements of an aggregate, with two per pair; -1 for a null
}

// Null reports whether the value is a null.
func (v *Value) Null() bool { return v.Len < 0 || v.Kind == '_' }

// IsError reports whether the value is an error reply.
func (v *Value) IsError() bool { return v.Kind == '-' || v.Kind == '!' }

// Parse decodes the first value in b and returns the bytes after it. The elements of an aggregate follow as separate
// values. b must contain replies that Troupe itself wrote, never client input, because Parse panics on malformed data.
func Parse(b []byte) (v Value, rest []byte) {
	end := 1
	for b[end] != '\r' {
		end++
	}
	line := b[1:end]
	v.Kind, rest = b[0], b[end+2:]
	switch v.Kind {
	case ':':
		v.Int = mustInt(line)
	case '$', '=', '!':
		n := int(mustInt(line))
		if n < 0 {
			v.Len = -1
			return v, rest
		}
		v.Bulk, rest = rest[:n], rest[n+2:]
	case '*', '~', '>':
		v.Len = int(mustInt(line))
	case '%', '|':
		v.Len = 2 * int(mustInt(line))
	default: // + - _ , # (
		v.Bulk = line
	}
	return v, rest
}

// Elements calls f for each element of an array that has no nested aggregates.
func Elements(b []byte, f func(v Value)) {
	v, rest := Parse(b)
	for range v.Len {
		var e Value
		e, rest = Parse(rest)
		f(e)
	}
}

func mustInt(line []byte) int64 {
	n, ok := num.ParseInt(line)
	if !ok {
		panic("reply: malformed length " + string(line))
	}
	return n
}

// Bulk returns the payload of the bulk string at the start of b, or nil for a null, and its encoded size. b must be a
// reply from a shard.
func Bulk(b []byte) (text []byte, size int) {
	if b[1] == '-' {
		return nil, len("$-1\r\n")
	}
	n, at := 0, 1
	for ; b[at] != '\r'; at++ {
		n = n*10 + int(b[at]-'0')
	}
	at += len("\r\n")
	return b[at : at+n : at+n], at + n + len("\r\n")
}

// SkipValue returns the bytes that follow the first value in b, including its nested elements. Like Parse, it panics on
// malformed data.
func SkipValue(b []byte) []byte {
	v, rest := Parse(b)
	for range v.Len {
		rest = SkipValue(rest)
	}
	return rest
}
