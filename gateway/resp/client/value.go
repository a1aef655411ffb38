package client

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"strings"
)

// The type bytes of RESP2 and RESP3 replies.
const (
	Simple    = '+'
	Error     = '-'
	Int       = ':'
	Bulk      = '$'
	Array     = '*'
	Null      = '_'
	Double    = ','
	Bool      = '#'
	BlobError = '!'
	Verbatim  = '='
	BigNumber = '('
	Map       = '%'
	Set       = '~'
	Push      = '>'
	Attribute = '|'
)

// Value is one reply as it appeared on the wire.
//
// Text holds a scalar's bytes, without framing. Elems holds an aggregate's children. A Map with n entries has 2n
// children (key, value, key, value). An Attribute has the same layout, followed by the reply that it describes. Nil is
// true for "$-1" and "*-1".
type Value struct {
	Kind  byte
	Text  []byte
	Elems []Value
	Nil   bool
}

// IsAggregate reports whether the value has children rather than text.
func (v Value) IsAggregate() bool {
	switch v.Kind {
	case Array, Map, Set, Push, Attribute:
		return true
	}
	return false
}

// maxShownBytes is the length of the longest string that is shown in full. A longer string is abbreviated to a prefix,
// its length and a digest, so that even a one-megabyte reply fits on one line.
const maxShownBytes = 300

// Format renders v as lines joined by "\n", without a final newline. Children are indented by two spaces per level.
func (v Value) Format() string {
	var b strings.Builder
	v.format(&b, "")
	return strings.TrimSuffix(b.String(), "\n")
}

func (v Value) format(b *strings.Builder, indent string) {
	b.WriteString(indent)
	if !v.IsAggregate() || v.Nil {
		b.WriteString(v.scalar())
		b.WriteByte('\n')
		return
	}
	count := len(v.Elems)
	switch v.Kind {
	case Map:
		count /= 2
	case Attribute:
		count = (count - 1) / 2
	}
	fmt.Fprintf(b, "%c%d", v.Kind, count)
	if line, ok := v.oneLine(); ok {
		b.WriteString(line + "\n")
		return
	}
	b.WriteByte('\n')
	for _, e := range v.Elems {
		e.format(b, indent+"  ")
	}
}

// maxLineBytes is the maximum width at which an aggregate of scalars is still rendered on one line.
const maxLineBytes = 100

// oneLine renders the children as " [a b c]" if they are all scalars and fit on one line.
func (v Value) oneLine() (string, bool) {
	if len(v.Elems) == 0 {
		return "", true
	}
	parts := make([]string, len(v.Elems))
	total := 0
	for i, e := range v.Elems {
		if e.IsAggregate() && !e.Nil {
			return "", false
		}
		parts[i] = e.scalar()
		total += len(parts[i])
	}
	return " [" + strings.Join(parts, " ") + "]", total <= maxLineBytes
}

func (v Value) scalar() string {
	switch {
	case v.Nil:
		return string(v.Kind) + "-1"
	case v.Kind == Bulk:
		return Quote(v.Text)
	case v.Kind == Verbatim, v.Kind == BlobError:
		return string(v.Kind) + Quote(v.Text)
	default:
		return string(v.Kind) + shorten(v.Text, escape(v.Text))
	}
}

// Quote returns b in double quotes with redis-cli's escapes. A long string is abbreviated to a prefix, its length and
// its SHA-1.
func Quote(b []byte) string {
	return shorten(b, `"`+escape(b)+`"`)
}

func shorten(b []byte, full string) string {
	if len(b) <= maxShownBytes {
		return full
	}
	const shown = 24
	sum := sha1.Sum(b)
	return fmt.Sprintf(`"%s"… (%d bytes, sha1 %s)`, escape(b[:shown]), len(b), hex.EncodeToString(sum[:8]))
}

func escape(b []byte) string {
	var s strings.Builder
	for _, c := range b {
		switch {
		case c == '\n':
			s.WriteString(`\n`)
		case c == '\r':
			s.WriteString(`\r`)
		case c == '\t':
			s.WriteString(`\t`)
		case c == '\\' || c == '"':
			s.WriteByte('\\')
			s.WriteByte(c)
		case c < 0x20 || c >= 0x7f:
			fmt.Fprintf(&s, `\x%02x`, c)
		default:
			s.WriteByte(c)
		}
	}
	return s.String()
}
