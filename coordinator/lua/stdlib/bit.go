package stdlib

import (
	"math"
	"math/bits"

	"github.com/troupedb/troupe/coordinator/lua"
)

var bitFunctions = lua.Functions{
	"tobit":   func(s *lua.State) int { return returnBits(s, checkBits(s, 1)) },
	"bnot":    func(s *lua.State) int { return returnBits(s, ^checkBits(s, 1)) },
	"bswap":   func(s *lua.State) int { return returnBits(s, bits.ReverseBytes32(checkBits(s, 1))) },
	"band":    bitFold(func(a, b uint32) uint32 { return a & b }),
	"bor":     bitFold(func(a, b uint32) uint32 { return a | b }),
	"bxor":    bitFold(func(a, b uint32) uint32 { return a ^ b }),
	"lshift":  bitShift(func(b uint32, n int) uint32 { return b << n }),
	"rshift":  bitShift(func(b uint32, n int) uint32 { return b >> n }),
	"arshift": bitShift(func(b uint32, n int) uint32 { return uint32(int32(b) >> n) }),
	"rol":     bitShift(bits.RotateLeft32),
	"ror":     bitShift(func(b uint32, n int) uint32 { return bits.RotateLeft32(b, -n) }),
	"tohex":   tohex,
}

// checkBits returns argument n modulo 2^32. Like Lua BitOp, it rounds to even by adding a large constant.
func checkBits(s *lua.State, n int) uint32 {
	const magic = 1<<52 + 1<<51
	return uint32(math.Float64bits(s.CheckNumber(n) + magic))
}

func returnBits(s *lua.State, b uint32) int { return s.Return(lua.Int(int(int32(b)))) }

func bitShift(shift func(b uint32, n int) uint32) lua.Native {
	return func(s *lua.State) int { return returnBits(s, shift(checkBits(s, 1), int(checkBits(s, 2)&31))) }
}

// bitFold returns a function that combines all its arguments. It checks the first and then the others from the right.
func bitFold(combine func(a, b uint32) uint32) lua.Native {
	return func(s *lua.State) int {
		b := checkBits(s, 1)
		for i := s.Top(); i > 1; i-- {
			b = combine(b, checkBits(s, i))
		}
		return returnBits(s, b)
	}
}

func tohex(s *lua.State) int {
	b, n := checkBits(s, 1), 8
	if s.Top() >= 2 {
		n = int(int32(checkBits(s, 2)))
	}
	digits := "0123456789abcdef"
	if n < 0 {
		n, digits = -n, "0123456789ABCDEF"
	}
	out := s.NewBytes(min(n, 8))
	for i := len(out) - 1; i >= 0; i-- {
		out[i] = digits[b&15]
		b >>= 4
	}
	return s.Return(lua.Borrow(out))
}
