package num

import (
	"math"
	"math/big"
)

// LongDoubleFromFloat converts f exactly. f must not be NaN.
func LongDoubleFromFloat(f float64) LongDouble {
	v := LongDouble{neg: math.Signbit(f), inf: math.IsInf(f, 0)}
	if !v.inf && f != 0 {
		frac, exp := math.Frexp(math.Abs(f))
		v.mant, v.exp = uint64(frac*(1<<longMantissa)), exp-longMantissa
	}
	return v
}

// Int returns v without its fraction. ok is false if v is outside the range of an int64.
func (v LongDouble) Int() (n int64, ok bool) {
	if v.inf || v.exp >= 0 && v.mant != 0 {
		return math.MinInt64, v == LongDoubleFromInt(math.MinInt64)
	}
	if n = int64(v.mant >> uint(-v.exp)); v.neg {
		n = -n
	}
	return n, true
}

const (
	// extraBits masks the bits of a mantissa that a double does not have.
	extraBits = 1<<(longMantissa-53) - 1
	// safeExp is an exponent up to whose magnitude a long double is well within the range of a double.
	safeExp = 900
)

// Float64 rounds v to a double. ok reports whether parsing the text of v as a double is sure to give the same result.
// It is false if v is very large or small, or lies halfway between two doubles.
func (v LongDouble) Float64() (f float64, ok bool) {
	if v.inf || max(v.exp, -v.exp) > safeExp {
		return 0, false
	}
	const bias, fractionBits = 1023, 52
	if f = float64(v.mant) * math.Float64frombits(uint64(v.exp+bias)<<fractionBits); v.neg {
		f = -f
	}
	return f, v.mant&extraBits != extraBits/2+1
}

// Append17 appends v with 17 significant digits, like the C format %.17Lg.
func (v LongDouble) Append17(dst []byte) []byte {
	if f, ok := v.Float64(); ok && v.mant&extraBits == 0 {
		return AppendFloat17(dst, f)
	}
	if v.neg {
		dst = append(dst, '-')
	}
	if v.inf {
		return append(dst, "inf"...)
	}
	z := new(big.Float).SetUint64(v.mant)
	return z.SetMantExp(z, v.exp).Append(dst, 'g', 17)
}
