package stdlib

import (
	"math"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
)

// Random is the state of the generator behind math.random, of which the low 48 bits count. It is the generator of
// POSIX's lrand48, so that a seed gives the same numbers on every system.
type Random uint64

const (
	randFactor = 0x5DEECE66D
	randAdd    = 0xB
	randMask   = 1<<48 - 1
	randLow    = 0x330E // the low 16 bits after seeding
	randRange  = math.MaxInt32
)

// next returns the next number, from 0 to 2^31-1.
func (r *Random) next() uint32 {
	*r = (*r*randFactor + randAdd) & randMask
	return uint32(*r >> 17)
}

func mathLibrary(s *lua.State, random *Random) *lua.Table {
	functions := lua.Functions{
		"atan2":      mathBinary(numeric.Atan2),
		"fmod":       mathBinary(numeric.Fmod),
		"mod":        mathBinary(numeric.Fmod),
		"pow":        mathBinary(numeric.Pow),
		"abs":        func(s *lua.State) int { return s.Return(lua.Number(math.Abs(s.CheckNumber(1)))) },
		"ceil":       func(s *lua.State) int { return s.Return(lua.Number(math.Ceil(s.CheckNumber(1)))) },
		"floor":      func(s *lua.State) int { return s.Return(lua.Number(math.Floor(s.CheckNumber(1)))) },
		"frexp":      mathFrexp,
		"ldexp":      mathLdexp,
		"max":        mathMax,
		"min":        mathMin,
		"modf":       mathModf,
		"random":     random.draw,
		"randomseed": random.seed,
	}
	for name, fn := range map[string]func(float64) float64{
		"acos": numeric.Acos, "asin": numeric.Asin, "atan": math.Atan,
		"cos": numeric.Cos, "cosh": numeric.Cosh, "exp": numeric.Exp, "log": numeric.Log,
		"log10": numeric.Log10, "sin": numeric.Sin, "sinh": numeric.Sinh, "sqrt": numeric.Sqrt, "tan": numeric.Tan,
		"tanh": math.Tanh,
		"deg":  func(x float64) float64 { return x / (math.Pi / 180) },
		"rad":  func(x float64) float64 { return x * (math.Pi / 180) },
	} {
		functions[name] = mathUnary(fn)
	}
	t := s.NewLibrary(functions)
	s.Define(t, "pi", lua.Number(math.Pi))
	s.Define(t, "huge", lua.Number(math.Inf(1)))
	return t
}

// stepsPerFunction approximates the cost of a mathematical function that is computed in software.
const stepsPerFunction = 64

func mathUnary(fn func(float64) float64) lua.Native {
	return func(s *lua.State) int {
		s.Work(stepsPerFunction)
		x := s.CheckNumber(1)
		if x == x { // NaN is returned unchanged, to preserve its sign.
			x = fn(x)
		}
		return s.Return(lua.Number(x))
	}
}

func mathBinary(fn func(a, b float64) float64) lua.Native {
	return func(s *lua.State) int {
		s.Work(stepsPerFunction)
		b := s.CheckNumber(2) // Lua checks the arguments from right to left if GCC has compiled it.
		return s.Return(lua.Number(fn(s.CheckNumber(1), b)))
	}
}

func mathFrexp(s *lua.State) int {
	f, e := math.Frexp(s.CheckNumber(1))
	s.Push(lua.Number(f))
	s.Push(lua.Int(e))
	return 2
}

func mathLdexp(s *lua.State) int {
	e := max(min(s.CheckInt(2), 4096), -4096)
	return s.Return(lua.Number(math.Ldexp(s.CheckNumber(1), e)))
}

func mathModf(s *lua.State) int {
	f := s.CheckNumber(1)
	intPart := math.Trunc(f)
	frac := f - intPart
	if math.IsInf(f, 0) {
		frac = 0
	}
	s.Push(lua.Number(intPart))
	s.Push(lua.Number(math.Copysign(frac, f)))
	return 2
}

func mathMax(s *lua.State) int {
	largest := s.CheckNumber(1)
	for i := 2; i <= s.Top(); i++ {
		if f := s.CheckNumber(i); f > largest {
			largest = f
		}
	}
	return s.Return(lua.Number(largest))
}

func mathMin(s *lua.State) int {
	smallest := s.CheckNumber(1)
	for i := 2; i <= s.Top(); i++ {
		if f := s.CheckNumber(i); f < smallest {
			smallest = f
		}
	}
	return s.Return(lua.Number(smallest))
}

func (r *Random) draw(s *lua.State) int {
	x := float64(r.next()%randRange) / randRange
	switch s.Top() {
	case 0:
		s.Push(lua.Number(x))
	case 1:
		high := s.CheckInt(1)
		if high < 1 {
			s.FailArgument(1, "interval is empty")
		}
		s.Push(lua.Number(math.Floor(x*float64(high)) + 1))
	case 2:
		low, high := s.CheckInt(1), s.CheckInt(2)
		if low > high {
			s.FailArgument(2, "interval is empty")
		}
		s.Push(lua.Number(math.Floor(x*float64(int32(high-low+1))) + float64(low)))
	default:
		s.Fail(1, "wrong number of arguments")
	}
	return 1
}

func (r *Random) seed(s *lua.State) int {
	*r = Random(uint32(s.CheckInt(1)))<<16 | randLow
	return 0
}
