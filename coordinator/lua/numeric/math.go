package numeric

import (
	"math"
	"math/big"
	"math/bits"
	"sync"
)

// Lua implements its math table with the C library, whose results are almost always correctly rounded. Go's results
// often are not: math.Log10(1000) is less than 3, and math.Pow(10, 308) is off by several units in the last place. The
// functions in this file compute with about 100 bits of precision and round once. They also return NaN with the same
// sign as that library on x86-64, because tostring prints the sign.

var (
	negativeNaN = math.Float64frombits(0xFFF8 << 48) // the result of an invalid operation
	positiveNaN = math.Float64frombits(0x7FF8 << 48)
)

// wide is a double-double number: the unevaluated sum hi+lo, where lo is smaller than the last bit of hi.
type wide struct{ hi, lo float64 }

var (
	wideLn2    = wide{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	wideLog10E = wide{math.Log10E, math.Log10E - 0x1.bcb7b1526e50ep-2}
)

// exactSum returns a+b without rounding error.
func exactSum(a, b float64) wide {
	s := a + b
	t := s - a
	return wide{s, (a - (s - t)) + (b - t)}
}

func (a wide) add(b wide) wide {
	s := exactSum(a.hi, b.hi)
	return exactSum(s.hi, s.lo+(a.lo+b.lo))
}

func (a wide) mul(b wide) wide {
	p := float64(a.hi * b.hi) // The conversion forbids fusing this product into a later sum.
	cross := float64(a.hi*b.lo) + float64(a.lo*b.hi)
	return exactSum(p, math.FMA(a.hi, b.hi, -p)+cross)
}

func (a wide) div(b wide) wide {
	q := a.hi / b.hi
	return exactSum(q, a.add(b.mul(wide{hi: -q})).hi/b.hi)
}

// expm1 returns e^a - 1. It requires |a| <= 1.
func (a wide) expm1() wide {
	const halvings = 8
	r := wide{float64(a.hi / (1 << halvings)), float64(a.lo / (1 << halvings))}
	x, square := r.hi, r.mul(r)
	series := x / 40320
	for _, coefficient := range [...]float64{1. / 5040, 1. / 720, 1. / 120, 1. / 24} {
		series = float64(x * (coefficient + series))
	}
	tail := float64(x * square.hi * (1./6 + series))
	y := r.add(wide{float64(square.hi / 2), float64(square.lo / 2)}.add(wide{hi: tail}))
	for range halvings {
		y = wide{float64(2 * y.hi), float64(2 * y.lo)}.add(y.mul(y))
	}
	return y
}

// exp returns e^a as a factor and a power of two. The magnitude of a must be at most maxExponent.
func (a wide) exp() (factor wide, power int) {
	k := math.Round(a.hi / math.Ln2)
	return a.add(wideLn2.mul(wide{hi: -k})).expm1().add(wide{hi: 1}), int(k)
}

// maxExponent is a bound on |x| beyond which e^x is certain to overflow or underflow.
const maxExponent = 800

// scale returns a * 2^power, rounded once even if the result is subnormal.
func (a wide) scale(power int) float64 {
	const smallest = -1074 // the binary exponent of the smallest subnormal number
	if r := math.Ldexp(a.hi, power); math.Abs(r) >= 0x1p-1022 {
		return r
	}
	units := math.Ldexp(a.hi, power-smallest)
	rounded := math.RoundToEven(units)
	if math.Abs(units-rounded) == 0.5 && a.lo != 0 {
		rounded = units + math.Copysign(0.5, a.lo)
	}
	return math.Ldexp(rounded, smallest)
}

// wideLog returns the natural logarithm of a positive finite number. It refines the result of math.Log with one step of
// Newton's method.
func wideLog(x float64) wide {
	m, k := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, k = 2*m, k-1
	}
	y := math.Log(m)
	correction := wide{hi: -y}.expm1().mul(wide{hi: m}).add(wide{hi: m - 1})
	return wide{hi: y}.add(correction).add(wideLn2.mul(wide{hi: float64(k)}))
}

// IsFinite reports whether x is neither infinite nor NaN.
func IsFinite(x float64) bool { return x-x == 0 }

// Exp behaves like C's exp.
func Exp(x float64) float64 {
	if !(math.Abs(x) <= maxExponent) {
		return math.Exp(x)
	}
	factor, power := wide{hi: x}.exp()
	return factor.scale(power)
}

// Log behaves like C's log.
func Log(x float64) float64 {
	switch {
	case x < 0:
		return negativeNaN
	case x == 0 || !IsFinite(x):
		return math.Log(x)
	}
	return wideLog(x).hi
}

// Log10 behaves like C's log10.
func Log10(x float64) float64 {
	switch {
	case x < 0:
		return positiveNaN
	case x == 0 || !IsFinite(x):
		return math.Log(x)
	}
	return wideLog(x).mul(wideLog10E).hi
}

// Mod implements Lua 5.1's % operator. The conversion prevents a fused multiply-add, which would round differently.
func Mod(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }

// Fmod behaves like C's fmod.
func Fmod(a, b float64) float64 {
	switch {
	case a != a && b != b: // The x87 unit chooses the larger payload, and otherwise the positive sign.
		if x, y := math.Float64bits(a), math.Float64bits(b); bits.RotateLeft64(x, 1)^1 < bits.RotateLeft64(y, 1)^1 {
			return b
		}
		return a
	case a != a || b != b:
		return a * b
	case b == 0 || !IsFinite(a):
		return negativeNaN
	}
	return math.Mod(a, b)
}

// Pow behaves like C's pow.
func Pow(x, y float64) float64 {
	isInteger := y == math.Trunc(y)
	odd := isInteger && math.Abs(y) < 1<<53 && int64(y)&1 == 1
	switch {
	case y == 0 || x == 1:
		return 1
	case x != x && odd:
		return math.Abs(x)
	case x != x:
		return x
	case y != y:
		return y
	case x == 0 || !IsFinite(x) || !IsFinite(y):
		return math.Pow(x, y)
	case x < 0 && !isInteger:
		return negativeNaN
	case x < 0 && odd:
		return -positivePow(-x, y)
	}
	return positivePow(math.Abs(x), y)
}

// positivePow returns x^y for finite arguments and a positive x.
func positivePow(x, y float64) float64 {
	m, k := math.Frexp(x)
	if n := int(y); math.Abs(y) <= 512 && float64(n) == y { // Repeated squaring is faster, and exact where possible.
		if m == 0.5 {
			return math.Ldexp(1, (k-1)*n)
		}
		result, square := wide{hi: 1}, wide{hi: m}
		for i := max(n, -n); i > 0; i, square = i>>1, square.mul(square) {
			if i&1 == 1 {
				result = result.mul(square)
			}
		}
		if n < 0 {
			result = wide{hi: 1}.div(result)
		}
		return result.scale(k * n)
	}
	log := wideLog(x)
	if estimate := log.hi * y; math.Abs(estimate) > maxExponent {
		return math.Exp(estimate)
	}
	factor, power := log.mul(wide{hi: y}).exp()
	return factor.scale(power)
}

// Sinh behaves like C's sinh. It avoids math.Sinh for large arguments, where that overflows too early.
func Sinh(x float64) float64 {
	if a := math.Abs(x); a > 700 && a < maxExponent {
		return math.Copysign(Cosh(a), x)
	}
	return math.Sinh(x)
}

// Cosh behaves like C's cosh.
func Cosh(x float64) float64 {
	if a := math.Abs(x); a > 700 && a < maxExponent {
		factor, power := wide{hi: a}.exp()
		return factor.scale(power - 1)
	}
	return math.Cosh(x)
}

// Asin behaves like C's asin. It avoids math.Asin, which loses half of its digits near 1.
func Asin(x float64) float64 {
	if math.Abs(x) > 1 {
		return positiveNaN
	}
	return math.Atan2(x, math.Sqrt((1-x)*(1+x)))
}

// Acos behaves like C's acos.
func Acos(x float64) float64 {
	if math.Abs(x) > 1 {
		return positiveNaN
	}
	return math.Atan2(math.Sqrt((1-x)*(1+x)), x)
}

// Atan2 behaves like C's atan2.
func Atan2(y, x float64) float64 {
	if x != x || y != y {
		return x + y
	}
	return math.Copysign(math.Atan2(y, x), y)
}

// Sqrt behaves like C's sqrt.
func Sqrt(x float64) float64 {
	if x < 0 {
		return negativeNaN
	}
	return math.Sqrt(x)
}

// piBits is the precision of pi that is needed to reduce the largest float64 modulo pi/2.
const piBits = 1280

// halfPi returns pi/2 to piBits bits, computed as the sum of k! / (1 * 3 * ... * (2k+1)).
var halfPi = sync.OnceValue(func() *big.Float {
	sum, term := new(big.Float).SetPrec(piBits), big.NewFloat(1).SetPrec(piBits)
	for k := 1.0; k < piBits; k++ {
		sum.Add(sum, term)
		term.Quo(term.Mul(term, big.NewFloat(k)), big.NewFloat(2*k+1))
	}
	return sum
})

// reduceAngle splits a finite angle into k*pi/2 plus a remainder, for the nearest integer k. It returns k mod 4 and the
// remainder. The reduction in package math loses digits near multiples of pi/2.
func reduceAngle(x float64) (quarters int64, remainder wide) {
	const first, second = 0x1.921fb54442d18p0, 0x1.1a62633145c07p-54
	const third = math.Pi/2 - first - second
	if math.Abs(x) < 1<<45 {
		k := math.Round(x / first)
		return int64(k) & 3, wide{hi: math.FMA(-k, first, x)}.add(wide{second, third}.mul(wide{hi: -k}))
	}
	r := new(big.Float).Quo(big.NewFloat(x), halfPi())
	k, _ := new(big.Float).Add(r, big.NewFloat(math.Copysign(0.5, x))).Int(nil)
	remainder.hi, _ = r.Mul(r.Sub(r, new(big.Float).SetInt(k)), halfPi()).Float64()
	remainder.lo, _ = r.Sub(r, big.NewFloat(remainder.hi)).Float64()
	return k.And(k, big.NewInt(3)).Int64(), remainder
}

// sinCos returns the sine and the cosine of x.
func sinCos(x float64) (sin, cos float64) {
	switch {
	case !IsFinite(x):
		return negativeNaN, negativeNaN
	case math.Abs(x) < math.Pi/4:
		return math.Sincos(x)
	}
	quarters, r := reduceAngle(x)
	sin, cos = math.Sincos(r.hi)
	sin, cos = sin+float64(r.lo*cos), cos-float64(r.lo*sin)
	for range quarters {
		sin, cos = cos, -sin
	}
	return sin, cos
}

// Sin behaves like C's sin.
func Sin(x float64) float64 {
	sin, _ := sinCos(x)
	return sin
}

// Cos behaves like C's cos.
func Cos(x float64) float64 {
	_, cos := sinCos(x)
	return cos
}

// Tan behaves like C's tan.
func Tan(x float64) float64 {
	sin, cos := sinCos(x)
	return sin / cos
}
