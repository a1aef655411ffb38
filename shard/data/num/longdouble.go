package num

import (
	"errors"
	"math"
	"math/big"
	"math/bits"
	"strconv"
)

// Parameters of the x87 80-bit extended format.
const (
	longMantissa = 64
	// Every finite value is below 2^longMaxExp.
	longMaxExp = 16384
	// The smallest positive value is 2^longMinExp.
	longMinExp = -16445
	// topBit is set in the mantissa of every non-zero value.
	topBit = 1 << (longMantissa - 1)
)

// maxLongText is the length in bytes of the longest string that Redis parses as a long double.
const maxLongText = 5*1024 - 1

// ErrNaNOrInf means that a sum is not a finite number.
var ErrNaNOrInf = errors.New("increment would produce NaN or Infinity")

// ErrNotFloat means that a string is not a valid long double.
var ErrNotFloat = errors.New("value is not a valid float")

// LongDouble is the value mant × 2^exp in the x87 80-bit format. It may be infinite but is never NaN. The zero value is
// 0.
type LongDouble struct {
	mant     uint64
	exp      int
	neg, inf bool
}

// ParseLongDouble parses the same syntax as ParseFloat, with the range and precision of a long double. b may be at most
// 5119 bytes long.
func ParseLongDouble(b []byte) (v LongDouble, ok bool) {
	if len(b) > maxLongText {
		return v, false
	}
	t, ok := scanFloat(b)
	if !ok {
		return v, false
	}
	v.neg, v.inf = t.neg, t.inf
	if t.inf || t.isZero() || t.setShort(&v) {
		return v, true
	}
	return v, t.setLong(&v)
}

// LongDoubleFromInt converts n exactly.
func LongDoubleFromInt(n int64) LongDouble {
	v := LongDouble{mant: uint64(n), neg: n < 0}
	if v.neg {
		v.mant = -v.mant
	}
	if v.mant != 0 {
		v.exp = -bits.LeadingZeros64(v.mant)
		v.mant <<= -v.exp
	}
	return v
}

// IsInf reports whether v is infinite.
func (v *LongDouble) IsInf() bool { return v.inf }

// MaxLongDouble returns the largest finite value.
func MaxLongDouble() LongDouble {
	return LongDouble{mant: math.MaxUint64, exp: longMaxExp - longMantissa}
}

// Neg returns -v.
func (v LongDouble) Neg() LongDouble {
	v.neg = !v.neg
	return v
}

// Add returns v+w, rounded like x87 arithmetic. The sum is infinite if it overflows or if an operand is infinite.
func (v LongDouble) Add(w LongDouble) LongDouble {
	switch {
	case v.inf:
		return v
	case w.inf:
		return w
	}
	sum := v.add(&w)
	if sum.exp+longMantissa > longMaxExp {
		return LongDouble{neg: sum.neg, inf: true}
	}
	return sum
}

// Less reports whether v < w.
func (v LongDouble) Less(w LongDouble) bool {
	if v.inf && w.inf {
		return v.neg && !w.neg
	}
	difference := v.Add(w.Neg())
	return difference.neg && (difference.inf || difference.mant != 0)
}

// AddLong appends a+b, rounded like x87 arithmetic and formatted like Redis, with 17 fractional digits and trailing
// zeros removed. It returns ErrNaNOrInf if the sum is not finite.
func AddLong(dst []byte, a, b *LongDouble) ([]byte, error) {
	sum := a.Add(*b)
	if sum.inf {
		return dst, ErrNaNOrInf
	}
	return sum.Append(dst), nil
}

// AddLongDouble parses the old value a and the increment b, and appends their sum as INCRBYFLOAT stores it. It returns
// ErrNotFloat if an operand is invalid, and ErrNaNOrInf if the sum is not finite.
func AddLongDouble(dst, a, b []byte) ([]byte, error) {
	x, ok := ParseLongDouble(a)
	if !ok {
		return dst, ErrNotFloat
	}
	y, ok := ParseLongDouble(b)
	if !ok {
		return dst, ErrNotFloat
	}
	return AddLong(dst, &x, &y)
}

// add returns a+b for finite values, rounded to nearest even.
func (a *LongDouble) add(b *LongDouble) LongDouble {
	if a.mant == 0 || b.mant != 0 && (a.exp < b.exp || a.exp == b.exp && a.mant < b.mant) {
		a, b = b, a
	}
	if a.mant == 0 {
		return LongDouble{neg: a.neg && b.neg}
	}
	if b.mant == 0 {
		return *a
	}
	// hi:lo is b aligned to a's exponent. lost is set if non-zero bits were shifted out.
	hi, lo, lost := shiftRight(b.mant, 0, uint(a.exp-b.exp))
	sum := LongDouble{neg: a.neg, exp: a.exp}
	if a.neg == b.neg {
		var carry uint64
		if hi, carry = bits.Add64(a.mant, hi, 0); carry != 0 {
			lost = lost || lo&1 != 0
			hi, lo = hi>>1|topBit, lo>>1|hi<<63
			sum.exp++
		}
	} else {
		var borrow uint64
		if lost { // b is slightly larger than hi:lo
			lo++ // cannot wrap, because the shift that lost bits also cleared the top bit of lo
		}
		lo, borrow = bits.Sub64(0, lo, 0)
		if hi, _ = bits.Sub64(a.mant, hi, borrow); hi|lo == 0 {
			return LongDouble{}
		}
		n := bits.LeadingZeros64(hi)
		if hi == 0 {
			hi, lo, n = lo, 0, 64+bits.LeadingZeros64(lo)
		}
		hi, lo = hi<<(n%64)|lo>>(64-n%64), lo<<(n%64)
		sum.exp -= n
	}
	sum.round(hi, lo > topBit || lo == topBit && (lost || hi&1 != 0))
	return sum
}

// shiftRight returns hi:lo / 2^n and reports whether any non-zero bits were shifted out.
func shiftRight(hi, lo uint64, n uint) (uint64, uint64, bool) {
	switch {
	case n == 0:
		return hi, lo, false
	case n < 64:
		return hi >> n, lo>>n | hi<<(64-n), lo<<(64-n) != 0
	case n < 128:
		return 0, hi >> (n - 64), lo != 0 || hi<<(128-n) != 0
	}
	return 0, 0, hi|lo != 0
}

// round sets the mantissa to m, or to m+1 if roundUp is set.
func (v *LongDouble) round(m uint64, roundUp bool) {
	if roundUp {
		m++
	}
	if m == 0 { // the increment overflowed
		m = topBit
		v.exp++
	}
	v.mant = m
}

// tenTo17 is 10^humanDigits.
const tenTo17 = 1e17

// Append appends a finite v with 17 fractional digits, rounded to nearest even and with trailing zeros
// removed.
func (v LongDouble) Append(dst []byte) []byte {
	if v.exp > 0 {
		n := new(big.Int).SetUint64(v.mant)
		n.Lsh(n, uint(v.exp))
		if v.neg {
			n.Neg(n)
		}
		return n.Append(dst, 10)
	}
	places := uint(-v.exp) // number of fractional bits in the mantissa
	intPart := v.mant >> places
	frac := v.mant - intPart<<places
	if places < longMantissa {
		frac, places = frac<<(longMantissa-places), longMantissa
	}
	hi, lo := bits.Mul64(frac, tenTo17)
	digits, rest, lost := shiftRight(hi, lo, places-longMantissa)
	if rest > topBit || rest == topBit && (lost || digits&1 != 0) {
		digits++
	}
	if digits == tenTo17 {
		intPart, digits = intPart+1, 0
	}
	if v.neg && intPart|digits != 0 {
		dst = append(dst, '-')
	}
	dst = strconv.AppendUint(dst, intPart, 10)
	if digits == 0 {
		return dst
	}
	point := len(dst)
	dst = strconv.AppendUint(dst, tenTo17+digits, 10) // the leading 1 is replaced by the decimal point
	dst[point] = '.'
	return trimHuman(dst, point)
}
