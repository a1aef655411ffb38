package codec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

const (
	// maxIntSize is the size of the largest integer in struct.pack, in bytes.
	maxIntSize = 32
	// maxAlign is the alignment that '!' sets without a number.
	maxAlign = 8
)

var structFunctions = lua.Functions{"pack": structPack, "unpack": structUnpack, "size": structSize}

// layout parses a format string of the struct library.
type layout struct {
	s     *lua.State
	text  string
	big   bool
	align int
}

func checkLayout(s *lua.State) *layout {
	text := s.CheckString(1)
	s.Work(len(text))
	text, _, _ = strings.Cut(text, "\x00")
	return &layout{s: s, text: text, align: 1}
}

func (f *layout) number(fallback int) int {
	if f.text == "" || !isDigit(f.text[0]) {
		return fallback
	}
	n := 0
	for f.text != "" && isDigit(f.text[0]) {
		n = 10*n + int(f.text[0]-'0')
		if n > math.MaxInt32 {
			f.s.Fail(1, "integral size overflow")
		}
		f.text = f.text[1:]
	}
	return n
}

// next returns the next option, its size in bytes, and the padding that it needs at position pos.
func (f *layout) next(pos int) (opt byte, size, padding int) {
	opt = f.text[0]
	f.text = f.text[1:]
	switch opt {
	case 'b', 'B', 'x':
		size = 1
	case 'h', 'H':
		size = 2
	case 'l', 'L', 'T', 'd':
		size = 8
	case 'f':
		size = 4
	case 'c':
		return opt, f.number(1), 0
	case 'i', 'I':
		size = f.number(4)
		if size > maxIntSize {
			f.s.Fail(1, fmt.Sprintf("integral size %d is larger than limit of %d", size, maxIntSize))
		}
	}
	if size == 0 {
		return opt, 0, 0
	}
	unit := min(size, f.align)
	return opt, size, (unit - pos&(unit-1)) & (unit - 1)
}

// control applies an option that does not encode any data.
func (f *layout) control(opt byte) {
	switch opt {
	case ' ':
	case '>':
		f.big = true
	case '<':
		f.big = false
	case '!':
		a := f.number(maxAlign)
		if a <= 0 || a&(a-1) != 0 {
			f.s.Fail(1, fmt.Sprintf("alignment %d is not a power of 2", a))
		}
		f.align = a
	default:
		f.s.FailArgument(1, fmt.Sprintf("invalid format option '%c'", opt))
	}
}

// putInt appends the low size bytes of u. An integer of more than 8 bytes is padded with zeros.
func (f *layout) putInt(out []byte, u uint64, size int) []byte {
	var b [maxIntSize]byte
	for i := range size {
		at := i
		if f.big {
			at = size - 1 - i
		}
		if i < 8 {
			b[at] = byte(u >> (8 * i))
		}
	}
	return append(out, b[:size]...)
}

func (f *layout) order() binary.AppendByteOrder {
	if f.big {
		return binary.BigEndian
	}
	return binary.LittleEndian
}

func structPack(s *lua.State) int {
	f := checkLayout(s)
	s.Push(lua.Nil) // A missing argument counts as nil.
	out, arg := s.NewBuffer(), 2
	for f.text != "" {
		opt, size, padding := f.next(len(out.Bytes))
		for range padding {
			out.AddByte(0)
		}
		out.Reserve(maxIntSize)
		switch opt {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'T', 'i', 'I':
			n := s.CheckNumber(arg)
			u := uint64(numeric.Truncate(n))
			if n >= 0 {
				u = numeric.TruncateUnsigned(n)
			}
			out.Bytes = f.putInt(out.Bytes, u, size)
			arg++
		case 'x':
			out.AddByte(0)
		case 'f':
			out.Bytes = f.order().AppendUint32(out.Bytes, math.Float32bits(float32(s.CheckNumber(arg))))
			arg++
		case 'd':
			out.Bytes = f.order().AppendUint64(out.Bytes, math.Float64bits(s.CheckNumber(arg)))
			arg++
		case 'c', 's':
			packString(s, &out, opt, size, arg)
			arg++
		default:
			f.control(opt)
		}
	}
	return s.Return(out.Finish())
}

func packString(s *lua.State, out *lua.Buffer, opt byte, size, arg int) {
	text := s.CheckString(arg)
	if size == 0 {
		size = len(text)
	}
	if len(text) < size {
		s.FailArgument(arg+1, "string too short") // The C library also reports the position of the next argument.
	}
	out.Add(text[:size])
	if opt == 's' {
		out.AddByte(0)
	}
}

// getInt decodes an integer. Lowercase options are signed.
func (f *layout) getInt(b []byte, signed bool) float64 {
	var u uint64
	for i := range b {
		c := b[len(b)-1-i]
		if f.big {
			c = b[i]
		}
		u = u<<8 | uint64(c)
	}
	if !signed {
		return float64(u)
	}
	// For more than 8 bytes, the shift count wraps around as it does in C on x86-64.
	if sign := ^uint64(0) << ((8*len(b) - 1) & 63); u&sign != 0 {
		u |= sign
	}
	return float64(int64(u))
}

func structUnpack(s *lua.State) int {
	f := checkLayout(s)
	data := lua.String(s.CheckString(2)).Bytes()
	pos := s.OptLong(3, 1) - 1
	if pos == -1 { // The C library treats a negative offset as a very large one.
		s.FailArgument(3, "offset must be 1 or greater")
	}
	arguments := s.Top()
	require := func(size int) {
		if pos < 0 || size > len(data) || pos > len(data)-size {
			s.FailArgument(2, "data string too short")
		}
	}
	for f.text != "" {
		opt, size, padding := f.next(pos)
		pos += padding
		require(size)
		if !s.HasRoom(2) {
			s.Fail(1, "stack overflow (too many results)")
		}
		field := data[pos : pos+size]
		switch opt {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'T', 'i', 'I':
			s.Push(lua.Number(f.getInt(field, opt >= 'a')))
		case 'x':
		case 'f':
			s.Push(lua.Number(float64(math.Float32frombits(uint32(f.bits(field))))))
		case 'd':
			s.Push(lua.Number(math.Float64frombits(f.bits(field))))
		case 'c':
			if size == 0 {
				size = popSize(s, s.Top()-arguments)
				require(size)
			}
			s.Push(s.CopyBytes(data[pos : pos+size]))
		case 's':
			n := bytes.IndexByte(data[pos:], 0)
			if n < 0 {
				s.Scan(len(data))
				s.Fail(1, "unfinished string in data")
			}
			s.Push(s.CopyBytes(data[pos : pos+n]))
			size = n + 1
		default:
			f.control(opt)
		}
		pos += size
	}
	s.Push(lua.Int(pos + 1))
	return s.Top() - arguments
}

// bits reads 4 or 8 bytes as an unsigned integer.
func (f *layout) bits(b []byte) (u uint64) {
	for i := range b {
		if f.big {
			u = u<<8 | uint64(b[i])
		} else {
			u |= uint64(b[i]) << (8 * i)
		}
	}
	return u
}

// popSize removes the last of the values that have been decoded, which is the size of a "c0" field.
func popSize(s *lua.State, decoded int) int {
	f, ok := s.ToNumber(s.Pop())
	if decoded == 0 || !ok {
		s.Fail(1, "format 'c0' needs a previous size")
	}
	size := int64(numeric.TruncateUnsigned(f))
	if size < 0 {
		s.FailArgument(2, "data string too short")
	}
	return int(size)
}

func structSize(s *lua.State) int {
	f := checkLayout(s)
	pos := 0
	for f.text != "" {
		opt, size, padding := f.next(pos)
		pos += padding + size
		switch {
		case opt == 's':
			s.FailArgument(1, "option 's' has no fixed size")
		case opt == 'c' && size == 0:
			s.FailArgument(1, "option 'c0' has no fixed size")
		case !isAlpha(opt) && !isDigit(opt):
			f.control(opt)
		}
	}
	return s.Return(lua.Int(pos))
}
