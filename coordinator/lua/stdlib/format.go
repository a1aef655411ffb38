package stdlib

import (
	"math"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// directive is one conversion specification in a format string, such as %-08.3f.
type directive struct {
	minus, plus, space, alt, zero bool
	width, prec                   int // prec is -1 if it is absent
	verb                          byte
}

// maxConversion bounds the output of one directive other than %q and a plain %s. The longest is %99.99f of 1e308.
const maxConversion = 512

// maxFastPrecision is the precision up to which the conversion of a number takes constant time.
const maxFastPrecision = 15

func format(s *lua.State) int {
	text, out := s.CheckString(1), s.NewBuffer()
	for arg := 1; ; {
		literal, rest, found := strings.Cut(text, "%")
		out.Add(literal)
		if !found {
			return s.Return(out.Finish())
		}
		if text, found = strings.CutPrefix(rest, "%"); found {
			s.Work(1)
			out.AddByte('%')
			continue
		}
		if arg++; arg > s.Top() {
			s.FailArgument(arg, "no value")
		}
		d, last := readDirective(s, rest)
		d.add(s, &out, arg)
		text = rest[last+1:]
	}
}

// readDirective reads the directive at the start of format, which follows a '%', and returns the index of its verb.
func readDirective(s *lua.State, format string) (d directive, last int) {
	i := 0
	if i < len(format) && format[i] > '9' { // the common case, with no flags or width
		return directive{prec: -1, verb: format[i]}, i
	}
	for ; i < len(format) && strings.IndexByte("-+ #0", format[i]) >= 0; i++ {
		switch format[i] {
		case '-':
			d.minus = true
		case '+':
			d.plus = true
		case ' ':
			d.space = true
		case '#':
			d.alt = true
		case '0':
			d.zero = true
		}
	}
	if i > 5 {
		s.Fail(1, "invalid format (repeated flags)")
	}
	number := func() (n int) {
		for digits := 0; digits < 2 && i < len(format) && isDigit(format[i]); digits++ {
			n = 10*n + int(format[i]-'0')
			i++
		}
		return n
	}
	d.width, d.prec = number(), -1
	if i < len(format) && format[i] == '.' {
		i++
		d.prec = number()
	}
	if i < len(format) && isDigit(format[i]) {
		s.Fail(1, "invalid format (width or precision too long)")
	}
	if i < len(format) {
		d.verb = format[i]
	}
	return d, i
}

// add appends an argument as the directive prescribes.
func (d directive) add(s *lua.State, out *lua.Buffer, arg int) {
	const steps = 32
	s.Work(steps)
	out.Reserve(maxConversion)
	switch d.verb {
	case 'c':
		out.Bytes = d.char(out.Bytes, numeric.Truncate(s.CheckNumber(arg)))
	case 'd', 'i':
		out.Bytes = d.integer(out.Bytes, numeric.Truncate(s.CheckNumber(arg)))
	case 'o', 'u', 'x', 'X':
		out.Bytes = d.unsigned(out.Bytes, numeric.TruncateUnsigned(s.CheckNumber(arg)))
	case 'e', 'E', 'f', 'g', 'G':
		f := s.CheckNumber(arg)
		if _, exponent := math.Frexp(f); d.prec > maxFastPrecision || d.verb == 'f' {
			s.Work(32 * (max(d.prec, 0) + max(exponent, -exponent)/4)) // These conversions need long arithmetic.
		}
		out.Bytes = d.float(out.Bytes, f)
	case 'q':
		text := s.CheckString(arg)
		s.Work(len(text))
		quote(out, text)
	case 's':
		text := s.CheckString(arg)
		if d.prec < 0 && len(text) >= 100 {
			out.Add(text)
			return
		}
		if d.prec >= 0 {
			text = text[:min(len(text), d.prec)]
		}
		d.zero = false
		out.Bytes = pad(out.Bytes, d, "", cString(text))
	default:
		s.Fail(1, "invalid option '%"+cString(string([]byte{d.verb}))+"' to 'format'")
	}
}

func (d directive) char(out []byte, n int64) []byte {
	d.zero = false
	if c := byte(n); c != 0 && n == int64(int32(n)) { // A value that does not fit a C int has the low byte 0.
		return pad(out, d, "", string([]byte{c}))
	}
	// Only the padding before a zero byte is output, because C's string functions stop there.
	if d.minus {
		return out
	}
	return append(out, strings.Repeat(" ", max(d.width-1, 0))...)
}

// pad appends sign and body, padded to the directive's width.
func pad(out []byte, d directive, sign, body string) []byte {
	fill := d.width - len(sign) - len(body)
	switch {
	case fill <= 0:
		return append(append(out, sign...), body...)
	case d.minus:
		out = append(append(out, sign...), body...)
		return append(out, strings.Repeat(" ", fill)...)
	case d.zero:
		out = append(append(out, sign...), strings.Repeat("0", fill)...)
		return append(out, body...)
	}
	out = append(append(out, strings.Repeat(" ", fill)...), sign...)
	return append(out, body...)
}

func (d directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.plus:
		return "+"
	case d.space:
		return " "
	}
	return ""
}

// digits pads an integer's digits with leading zeros up to the directive's precision.
func (d *directive) digits(s string) string {
	if d.prec >= 0 {
		d.zero = false
		if d.prec == 0 && s == "0" {
			return ""
		}
		s = strings.Repeat("0", max(d.prec-len(s), 0)) + s
	}
	return s
}

func (d directive) integer(out []byte, n int64) []byte {
	if d == (directive{prec: -1, verb: d.verb}) {
		return strconv.AppendInt(out, n, 10)
	}
	u := uint64(n)
	if n < 0 {
		u = -u
	}
	body := d.digits(strconv.FormatUint(u, 10))
	return pad(out, d, d.sign(n < 0), body)
}

func (d directive) unsigned(out []byte, u uint64) []byte {
	base, prefix := 10, ""
	switch d.verb {
	case 'o':
		base = 8
	case 'x', 'X':
		base = 16
		if d.alt && u != 0 {
			prefix = "0" + string(d.verb)
		}
	}
	body := d.digits(strconv.FormatUint(u, base))
	if d.verb == 'X' {
		body = strings.ToUpper(body)
	}
	if d.verb == 'o' && d.alt && !strings.HasPrefix(body, "0") {
		body = "0" + body
	}
	return pad(out, d, prefix, body)
}

func (d directive) float(out []byte, f float64) []byte {
	prec := d.prec
	if prec < 0 {
		prec = 6
	}
	negative := math.Signbit(f)
	abs := math.Abs(f)
	var body []byte
	switch {
	case !numeric.IsFinite(f):
		body = numeric.Append(nil, abs)
		d.zero = false
	case d.verb|0x20 == 'f':
		body = strconv.AppendFloat(nil, abs, 'f', prec, 64)
	case d.verb|0x20 == 'e':
		body = strconv.AppendFloat(nil, abs, 'e', prec, 64)
	case d.alt:
		body = numeric.AppendPaddedG(nil, abs, prec)
	default:
		body = numeric.AppendG(nil, abs, prec)
	}
	text := string(body)
	if d.alt && !strings.Contains(text, ".") && numeric.IsFinite(f) {
		mantissa, exponent, found := strings.Cut(text, "e")
		text = mantissa + "."
		if found {
			text += "e" + exponent
		}
	}
	if d.verb == 'E' || d.verb == 'G' {
		text = strings.ToUpper(text)
	}
	return pad(out, d, d.sign(negative), text)
}

// quote appends text as a Lua string literal.
func quote(out *lua.Buffer, text string) {
	out.AddByte('"')
	for _, c := range []byte(text) {
		switch c {
		case '"', '\\', '\n':
			out.AddByte('\\')
			out.AddByte(c)
		case '\r':
			out.Add(`\r`)
		case 0:
			out.Add(`\000`)
		default:
			out.AddByte(c)
		}
	}
	out.AddByte('"')
}
