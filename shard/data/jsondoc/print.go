package jsondoc

import (
	"bytes"
	"encoding/hex"
	"math"
	"strconv"
	"strings"
)

// Style holds the white space with which a Printer lays out text. The zero value adds none.
type Style struct {
	Indent  []byte // precedes a line once for each level of nesting
	Newline []byte // ends a line
	Space   []byte // follows the colon after a name
}

// Size returns the number of bytes in the parts of s.
func (s *Style) Size() int { return len(s.Indent) + len(s.Newline) + len(s.Space) }

// Printer appends JSON text to Buf, in the same way as RedisJSON.
type Printer struct {
	Buf []byte
	Style
	// Limit is the length of Buf beyond which the Printer gives up; see Exceeded.
	Limit int

	level   int
	isEmpty bool // The innermost open container has no children yet.
}

// Exceeded reports whether Buf is longer than Limit. The text is then incomplete.
func (p *Printer) Exceeded() bool { return len(p.Buf) > p.Limit }

// Open begins a container with the byte '[' or '{'. Call Element or Member before each of its children.
func (p *Printer) Open(c byte) { p.Buf, p.level, p.isEmpty = append(p.Buf, c), p.level+1, true }

// Close ends a container with the byte ']' or '}'.
func (p *Printer) Close(c byte) {
	if p.level--; !p.isEmpty {
		p.newLine()
	}
	p.Buf, p.isEmpty = append(p.Buf, c), false
}

// Element begins the next element of an array.
func (p *Printer) Element() {
	if !p.isEmpty {
		p.Buf = append(p.Buf, ',')
	}
	p.isEmpty = false
	p.newLine()
}

// Member begins the next member of an object.
func (p *Printer) Member(name []byte) {
	p.Element()
	p.string(name)
	p.Buf = append(append(p.Buf, ':'), p.Space...)
}

func (p *Printer) newLine() {
	if len(p.Newline)+len(p.Indent) == 0 || p.Exceeded() {
		return
	}
	p.Buf = append(p.Buf, p.Newline...)
	for i := 0; i < p.level && !p.Exceeded(); i++ {
		p.Buf = append(p.Buf, p.Indent...)
	}
}

// List prints the values as an array.
func (p *Printer) List(values []Value) {
	p.Open('[')
	for i := 0; i < len(values) && !p.Exceeded(); i++ {
		p.Element()
		p.Value(values[i])
	}
	p.Close(']')
}

// Value prints v.
func (p *Printer) Value(v Value) {
	switch v.Kind() {
	case Null:
		p.Buf = append(p.Buf, "null"...)
	case Bool:
		p.Buf = strconv.AppendBool(p.Buf, v.Bool())
	case Integer:
		if n, ok := v.Int(); ok {
			p.Buf = strconv.AppendInt(p.Buf, n, 10)
		} else {
			p.Buf = strconv.AppendUint(p.Buf, v.uint(), 10)
		}
	case Float:
		p.Buf = appendFloat(p.Buf, v.Float(), Float64)
	case String:
		p.string(v.Text())
	case Array:
		p.array(v)
	case Object:
		p.Open('{')
		for c := v.Children(); !p.Exceeded() && c.Next(); {
			p.Member(c.Name)
			p.Value(c.Value)
		}
		p.Close('}')
	}
}

func (p *Printer) array(v Value) {
	p.Open('[')
	for c := v.Children(); !p.Exceeded() && c.Next(); {
		p.Element()
		p.child(c.Value)
	}
	p.Close(']')
}

// child prints a value within its container, where a float has only the digits that the array's format needs.
func (p *Printer) child(v Value) {
	if v.format == Mixed {
		p.Value(v)
	} else {
		p.Buf = appendFloat(p.Buf, v.Float(), v.format)
	}
}

// Part prints the text for about size bytes of a paged container, and returns the position at which the next part
// begins, or 0 after the last one. from is 0 for the first part. Each part needs a new Printer without a Style, and the
// document must not change between them.
func (p *Printer) Part(container Value, from uint32, size int) (next uint32) {
	return p.part(container, from, max(from, container.offset)+uint32(size))
}

// part prints the values within v that begin at the offsets [from, to), and closes the containers that they complete.
func (p *Printer) part(v Value, from, to uint32) (next uint32) {
	if !v.IsPaged() || !v.IsContainer() {
		p.child(v)
		return 0
	}
	c, brackets := v.Children(), "[]"
	if c.isObject {
		brackets = "{}"
	}
	if from <= v.offset {
		p.Open(brackets[0])
	} else {
		c.seekOffset(from)
	}
	for c.Next() {
		p.isEmpty = c.index == 1
		switch {
		case c.offset <= from:
			continue
		case c.Value.offset >= to:
			return c.Value.offset
		case c.Value.offset < from: // An earlier part has begun this child.
		case c.isObject:
			p.Member(c.Name)
		default:
			p.Element()
		}
		if next = p.part(c.Value, from, to); next != 0 {
			return next
		}
	}
	p.Close(brackets[1])
	return 0
}

func (p *Printer) string(text []byte) {
	p.Buf = append(p.Buf, '"')
	for {
		plain := plainPrefix(text)
		p.Buf = append(p.Buf, plain...)
		if len(plain) == len(text) || p.Exceeded() {
			break
		}
		c := text[len(plain)]
		if i := strings.IndexByte(escapedBytes, c); i >= 0 {
			p.Buf = append(p.Buf, '\\', escapeLetters[i])
		} else {
			p.Buf = hex.AppendEncode(append(p.Buf, `\u00`...), []byte{c})
		}
		text = text[len(plain)+1:]
	}
	p.Buf = append(p.Buf, '"')
}

// appendFloat appends the shortest text that identifies x among the numbers of a format. The text always has a decimal
// point or an exponent, so that it is read as a float again.
func appendFloat(dst []byte, x float64, format Format) []byte {
	bits, least, limit := 64, 1e-5, 1e16 // Numbers outside this range get an exponent.
	switch format {
	case Float16, BFloat16:
		x = shortestDecimal(x, format)
	case Float32:
		bits, least, limit = 32, float64(float32(1e-6)), float64(float32(1e13))
	}
	start := len(dst)
	if size := math.Abs(x); size == 0 || size >= least && size < limit {
		dst = strconv.AppendFloat(dst, x, 'f', -1, bits)
		if bytes.IndexByte(dst[start:], '.') < 0 {
			dst = append(dst, ".0"...)
		}
		return dst
	}
	dst = strconv.AppendFloat(dst, x, 'e', -1, bits)
	end := bytes.LastIndexByte(dst, 'e') + 1
	exponent, _ := strconv.ParseInt(string(dst[end:]), 10, 0)
	return strconv.AppendInt(dst[:end], exponent, 10) // It has neither a plus sign nor a leading zero.
}

// shortestDecimal returns the decimal with the fewest digits that a 16-bit format rounds to x. An integer is kept.
func shortestDecimal(x float64, format Format) float64 {
	const maxDigits = 5
	if x == math.Trunc(x) {
		return x
	}
	magnitude := int(math.Floor(math.Log10(math.Abs(x))))
	for digits := range maxDigits {
		scale := math.Pow10(digits - magnitude)
		if decimal := math.Round(x*scale) / scale; format.Round(decimal) == x {
			return decimal
		}
	}
	return x
}
