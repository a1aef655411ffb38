package codec

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// maxPackDepth is the deepest nesting that cmsgpack.pack encodes. Deeper tables are encoded as nil.
const maxPackDepth = 16

func msgpackLibrary(s *lua.State) *lua.Table {
	t := s.NewLibrary(lua.Functions{
		"pack":         pack,
		"unpack":       func(s *lua.State) int { return unpack(s, 0, 0) },
		"unpack_one":   func(s *lua.State) int { return unpack(s, 1, s.OptInt(2, 0)) },
		"unpack_limit": func(s *lua.State) int { return unpack(s, s.CheckInt(2), s.OptInt(3, 0)) },
	})
	s.Define(t, "_NAME", lua.String("cmsgpack"))
	s.Define(t, "_VERSION", lua.String("lua-cmsgpack 0.4.0"))
	s.Define(t, "_COPYRIGHT", lua.String("Copyright (C) 2012, Salvatore Sanfilippo"))
	s.Define(t, "_DESCRIPTION", lua.String("MessagePack C implementation for Lua"))
	return t
}

// packer appends values as MessagePack.
type packer struct {
	s   *lua.State
	out lua.Buffer
}

func pack(s *lua.State) int {
	if s.Top() == 0 {
		s.FailArgument(0, "MessagePack pack needs input.")
	}
	p := packer{s: s, out: s.NewBuffer()}
	for i := range s.Top() {
		p.value(s.Arg(i+1), 0)
	}
	return s.Return(p.out.Finish())
}

func (p *packer) value(v lua.Value, depth int) {
	const maxHeader = 9 // the length of a number, which exceeds that of any header
	p.s.Work(2)
	p.out.Reserve(maxHeader)
	switch kind := v.Type(); {
	case kind == lua.TypeString:
		p.text(v.Text())
	case kind == lua.TypeNumber:
		p.number(v.Number())
	case kind == lua.TypeBoolean && v.Truthy():
		p.out.AddByte(0xc3)
	case kind == lua.TypeBoolean:
		p.out.AddByte(0xc2)
	case kind == lua.TypeTable && depth < maxPackDepth:
		p.table(v.Table(), depth)
	default:
		p.out.AddByte(0xc0)
	}
}

func (p *packer) text(s string) {
	switch n := len(s); {
	case n < 32:
		p.out.Bytes = append(p.out.Bytes, 0xa0|byte(n))
	case n <= 0xff:
		p.out.Bytes = append(p.out.Bytes, 0xd9, byte(n))
	case n <= 0xffff:
		p.out.Bytes = binary.BigEndian.AppendUint16(append(p.out.Bytes, 0xda), uint16(n))
	default:
		p.out.Bytes = binary.BigEndian.AppendUint32(append(p.out.Bytes, 0xdb), uint32(n))
	}
	p.out.Add(s)
}

func (p *packer) number(f float64) {
	if n := numeric.Truncate(f); float64(n) == f {
		p.integer(n)
		return
	}
	if single := float32(f); float64(single) == f {
		p.out.Bytes = binary.BigEndian.AppendUint32(append(p.out.Bytes, 0xca), math.Float32bits(single))
		return
	}
	p.out.Bytes = binary.BigEndian.AppendUint64(append(p.out.Bytes, 0xcb), math.Float64bits(f))
}

func (p *packer) integer(n int64) {
	be := binary.BigEndian
	switch {
	case n >= -32 && n <= 127:
		p.out.Bytes = append(p.out.Bytes, byte(n))
	case n >= 0 && n <= 0xff:
		p.out.Bytes = append(p.out.Bytes, 0xcc, byte(n))
	case n >= 0 && n <= 0xffff:
		p.out.Bytes = be.AppendUint16(append(p.out.Bytes, 0xcd), uint16(n))
	case n >= 0 && n <= 0xffffffff:
		p.out.Bytes = be.AppendUint32(append(p.out.Bytes, 0xce), uint32(n))
	case n >= 0:
		p.out.Bytes = be.AppendUint64(append(p.out.Bytes, 0xcf), uint64(n))
	case n >= math.MinInt8:
		p.out.Bytes = append(p.out.Bytes, 0xd0, byte(n))
	case n >= math.MinInt16:
		p.out.Bytes = be.AppendUint16(append(p.out.Bytes, 0xd1), uint16(n))
	case n >= math.MinInt32:
		p.out.Bytes = be.AppendUint32(append(p.out.Bytes, 0xd2), uint32(n))
	default:
		p.out.Bytes = be.AppendUint64(append(p.out.Bytes, 0xd3), uint64(n))
	}
}

// table writes an array if the keys are exactly 1 to n, and a map otherwise.
func (p *packer) table(t *lua.Table, depth int) {
	n, maxIndex, isArray := 0, 0, true
	for key := range p.s.All(t) {
		i := indexOf(key)
		n, maxIndex, isArray = n+1, max(maxIndex, i), isArray && i > 0
	}
	if isArray && maxIndex == n {
		p.header(n, 0x90, 0xdc)
		for i := range n {
			p.value(p.s.GetInt(t, i+1), depth+1)
		}
		return
	}
	p.header(n, 0x80, 0xde)
	for key, value := range p.s.All(t) {
		p.value(key, depth+1)
		p.value(value, depth+1)
	}
}

// indexOf returns a key as an integer if it could be an index of an array, and 0 otherwise.
func indexOf(key lua.Value) int {
	if n := key.Number(); key.IsNumber() && 1 <= n && n <= math.MaxInt32 && n == math.Floor(n) {
		return int(n)
	}
	return 0
}

// header writes the size of an array or a map.
func (p *packer) header(n int, fix, wide byte) {
	switch {
	case n <= 15:
		p.out.Bytes = append(p.out.Bytes, fix|byte(n))
	case n <= 0xffff:
		p.out.Bytes = binary.BigEndian.AppendUint16(append(p.out.Bytes, wide), uint16(n))
	default:
		p.out.Bytes = binary.BigEndian.AppendUint32(append(p.out.Bytes, wide+1), uint32(n))
	}
}

// unpack decodes up to limit values, starting at offset. If both are 0, it decodes all values. Otherwise its first
// result is the next offset, or -1 at the end of the input.
func unpack(s *lua.State, limit, offset int) int {
	data := s.CheckString(1)
	if offset < 0 || limit < 0 {
		s.Fail(1, fmt.Sprintf("Invalid request to unpack with offset of %d and limit of %d.", offset, len(data)))
	}
	if offset > len(data) {
		s.Fail(1, fmt.Sprintf("Start offset %d greater than input length %d.", offset, len(data)))
	}
	all, u, n := limit == 0 && offset == 0, unpacker{s: s, data: data[offset:]}, 0
	for ; u.data != "" && (all || n < limit); n++ {
		if !s.HasRoom(1) {
			s.Fail(1, "stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		s.Push(u.value(0))
	}
	if all {
		return n
	}
	next := -1
	if u.data != "" {
		next = len(data) - len(u.data)
	}
	s.Insert(s.Top()-n+1, lua.Int(next))
	return n + 1
}

// unpacker reads MessagePack. It keeps unfinished tables on the stack, so that they count toward the memory limit.
type unpacker struct {
	s    *lua.State
	data string
}

func (u *unpacker) read(n uint64) string {
	if uint64(len(u.data)) < n {
		u.s.Fail(1, "Missing bytes in input.")
	}
	text := u.data[:n]
	u.data = u.data[n:]
	return text
}

// uint reads an unsigned integer of n bytes.
func (u *unpacker) uint(n uint64) (v uint64) {
	for _, c := range []byte(u.read(n)) {
		v = v<<8 | uint64(c)
	}
	return v
}

func (u *unpacker) value(depth int) lua.Value {
	u.s.Work(4)
	if depth > maxDepth {
		u.s.Fail(1, "stack overflow (in function mp_decode_to_lua_array)")
	}
	c := u.read(1)[0]
	switch {
	case c < 0x80:
		return lua.Number(float64(c))
	case c < 0x90:
		return u.readMap(uint64(c&0xf), depth)
	case c < 0xa0:
		return u.array(uint64(c&0xf), depth)
	case c < 0xc0:
		return u.text(uint64(c & 0x1f))
	case c >= 0xe0:
		return lua.Number(float64(int8(c)))
	}
	return u.typedValue(c, depth)
}

func (u *unpacker) typedValue(c byte, depth int) lua.Value {
	switch c {
	case 0xc0:
		return lua.Nil
	case 0xc2:
		return lua.Bool(false)
	case 0xc3:
		return lua.Bool(true)
	case 0xca:
		return lua.Number(float64(math.Float32frombits(uint32(u.uint(4)))))
	case 0xcb:
		return lua.Number(math.Float64frombits(u.uint(8)))
	case 0xcc, 0xcd, 0xce, 0xcf:
		return lua.Number(float64(int64(u.uint(1 << (c - 0xcc))))) // The C library treats even a uint64 as signed.
	case 0xd0:
		return lua.Number(float64(int8(u.uint(1))))
	case 0xd1:
		return lua.Number(float64(int16(u.uint(2))))
	case 0xd2:
		return lua.Number(float64(int32(u.uint(4))))
	case 0xd3:
		return lua.Number(float64(int64(u.uint(8))))
	case 0xd9, 0xda, 0xdb:
		return u.text(u.uint(1 << (c - 0xd9)))
	case 0xdc, 0xdd:
		return u.array(u.uint(2<<(c-0xdc)), depth)
	case 0xde, 0xdf:
		return u.readMap(u.uint(2<<(c-0xde)), depth)
	}
	u.s.Fail(1, "Bad data format in input.")
	return lua.Nil
}

func (u *unpacker) text(n uint64) lua.Value { return u.s.NewString(u.read(n)) }

func (u *unpacker) array(n uint64, depth int) lua.Value {
	t := u.s.NewTable(0, 0)
	u.s.Push(t.Value())
	for i := range int(n) {
		u.s.SetInt(t, i+1, u.value(depth+1))
	}
	return u.s.Pop()
}

func (u *unpacker) readMap(n uint64, depth int) lua.Value {
	t := u.s.NewTable(0, 0)
	u.s.Push(t.Value())
	for range n {
		u.s.Push(u.value(depth + 1))
		value := u.value(depth + 1)
		u.s.Set(t, u.s.Pop(), value)
	}
	return u.s.Pop()
}
