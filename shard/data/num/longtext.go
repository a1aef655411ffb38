package num

import (
	"math/big"
	"math/bits"
	"slices"
)

const (
	// longMaxDigits exceeds the decimal exponent of every long double. It is used to reject numbers that are far out of
	// range before doing any big-number arithmetic.
	longMaxDigits = 5000
	// shortDigits and shortFrac limit the fast path in setShort. shortDigits is the number of digits that fit in two
	// 64-bit words. At most shortFrac of them may be fractional, so that the divisor, a power of ten, fits in one word.
	shortDigits = 38
	shortFrac   = 19
)

// setShort sets the magnitude of v to the non-zero decimal number t, rounded to nearest even. ok is false if t is too
// long for this fast path or has an exponent.
func (t *floatText) setShort(v *LongDouble) (ok bool) {
	if t.hex || t.hasExp || len(t.intDigits)+len(t.frac) > shortDigits || len(t.frac) > shortFrac {
		return false
	}
	var hi, lo uint64
	for _, digits := range [2][]byte{t.intDigits, t.frac} {
		for _, c := range digits {
			overflow, carry := uint64(0), uint64(0)
			overflow, lo = bits.Mul64(lo, 10)
			lo, carry = bits.Add64(lo, uint64(c-'0'), 0)
			hi = hi*10 + overflow + carry
		}
	}
	den := uint64(1)
	for range t.frac {
		den *= 10
	}
	v.setQuotient(hi, lo, den)
	return true
}

// setQuotient sets the magnitude of v to hi:lo / den. Neither operand may be 0.
func (v *LongDouble) setQuotient(hi, lo, den uint64) {
	// Both operands are normalized, so the quotient has 64 or 65 bits.
	v.exp = 64
	if hi == 0 {
		v.exp, hi, lo = 0, lo, 0
	}
	n, d := bits.LeadingZeros64(hi), bits.LeadingZeros64(den)
	hi, lo, den = hi<<n|lo>>(64-n), lo<<n, den<<d
	v.exp += d - n - 64
	lost := uint64(0)
	if hi >= den {
		hi, lo, lost = hi>>1, lo>>1|hi<<63, lo&1
		v.exp++
	}
	m, rest := bits.Div64(hi, lo, den)
	half := den - rest // rest > half is equivalent to rest > den/2
	v.round(m, rest+lost > half || rest+lost == half && m&1 != 0)
}

// setLong sets the magnitude of v to the non-zero number t, rounded once to nearest even. ok is false on overflow and
// on underflow to zero.
func (t *floatText) setLong(v *LongDouble) (ok bool) {
	z := new(big.Float).SetPrec(longMantissa)
	digits := slices.Concat(t.intDigits, t.frac)
	base, perDigit := 10, 1
	if t.hex {
		base, perDigit = 16, 4
	}
	exp := t.exp - perDigit*len(t.frac)
	significant := len(digits) - leadingZeros(digits)
	// The exponent counts bits for hexadecimal input and digits for decimal input.
	if top := exp + perDigit*significant; top > 4*longMaxDigits || top < -4*longMaxDigits {
		return false
	}
	m, _ := new(big.Int).SetString(string(digits), base)
	if t.hex {
		z.SetMode(big.ToNearestEven).SetInt(m)
		z.SetMantExp(z, exp)
	} else {
		scaleDecimal(z, m, exp)
	}
	if !longInRange(z) {
		return false
	}
	v.exp = z.MantExp(z) - longMantissa
	v.mant, _ = z.SetMantExp(z, longMantissa).Uint64()
	return true
}

// scaleDecimal sets z to m × 10^exp. Both operands are exact, so the result is
// rounded once.
func scaleDecimal(z *big.Float, m *big.Int, exp int) {
	abs := max(exp, -exp)
	pow := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(abs)), nil)
	if exp >= 0 {
		z.SetInt(m.Mul(m, pow))
		return
	}
	z.Quo(new(big.Float).SetInt(m), new(big.Float).SetInt(pow))
}

// longInRange reports whether a non-zero z is neither infinite nor zero as a
// long double. The halfway point below the smallest value rounds to zero.
func longInRange(z *big.Float) bool {
	e := z.MantExp(nil)
	if e > longMaxExp {
		return false
	}
	if e < longMinExp {
		return false
	}
	return e > longMinExp || z.MinPrec() > 1
}

func leadingZeros(digits []byte) int {
	n := 0
	for n < len(digits) && digits[n] == '0' {
		n++
	}
	return n
}
