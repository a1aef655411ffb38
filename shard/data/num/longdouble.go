package num

import (
	"errors"
	"math/big"
	"math/bits"
	"strconv"
)

// The shape of x87's 80-bit extended format.
const (
	longMantissa = 64
	// longMaxExp: every finite value is below 2^longMaxExp.
	longMaxExp = 16384
	// longMinExp: 2^longMinExp is the smallest value above zero.
	longMinExp = -16445
	// topBit is set in the mantissa of every value but 0.
	topBit = 1 << (longMantissa - 1)
)

// maxLongText is the longest text that Redis reads as a long double, in bytes.
const maxLongText = 5*1024 - 1

// ErrNaNOrInf says that a sum is not a finite number.
var ErrNaNOrInf = errors.New("increment would produce NaN or Infinity")

// ErrNotFloat says that a text is not a long double.
var ErrNotFloat = errors.New("value is not a valid float")

// LongDouble is a value of x87's 80-bit format, infinities included, never NaN:
// mant × 2^exp. The zero value is 0.
type LongDouble struct {
	mant     uint64
	exp      int
	neg, inf bool
}

// ParseLongDouble reads b under ParseFloat's rules with a long double's range
// and precision, at most 5119 bytes.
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

// LongDoubleFromInt returns n, exactly.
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

// AddLong appends a+b, rounded as x87 rounds it and written as Redis writes it
// (17 digits after the point, trailing zeros dropped), or returns ErrNaNOrInf.
func AddLong(dst []byte, a, b *LongDouble) ([]byte, error) {
	if a.inf || b.inf {
		return dst, ErrNaNOrInf
	}
	sum := a.add(b)
	if sum.exp+longMantissa > longMaxExp {
		return dst, ErrNaNOrInf
	}
	return sum.append(dst), nil
}

// AddLongDouble is AddLong on texts: what INCRBYFLOAT stores when the old value
// is a and the increment is b. It returns ErrNotFloat when either text is no
// long double, and ErrNaNOrInf.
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

// plus returns a+b of finite values, rounded to nearest even.
func (a *LongDouble) add(b *LongDouble) LongDouble {
	if a.mant == 0 || b.mant != 0 && (a.exp < b.exp || a.exp == b.exp && a.mant < b.mant) {
		a, b = b, a
	}
	if b.mant == 0 {
		return *a
	}
	// hi:lo is what stands at a's place; lost tells that there was more of b behind it.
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
		if lost { // a little less than lo
			lo++ // never wraps: lost bits came past others, which are not all set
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

// shiftRight returns hi:lo / 2^n, and whether bits that are set were lost.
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

// round sets the mantissa to m, or up to the next.
func (v *LongDouble) round(m uint64, up bool) {
	if up {
		m++
	}
	if m == 0 {
		m = topBit
		v.exp++
	}
	v.mant = m
}

// tenTo17 is how many parts of a whole humanDigits digits tell apart.
const tenTo17 = 1e17

// append appends a finite v with humanDigits digits after the point, rounded to nearest
// even, less their trailing zeros.
func (v *LongDouble) append(dst []byte) []byte {
	if v.exp > 0 {
		n := new(big.Int).SetUint64(v.mant)
		if n.Lsh(n, uint(v.exp)); v.neg {
			n.Neg(n)
		}
		return n.Append(dst, 10)
	}
	places := uint(-v.exp) // of the mantissa that are behind the point
	whole := v.mant >> places
	frac := v.mant - whole<<places
	if places < longMantissa {
		frac, places = frac<<(longMantissa-places), longMantissa
	}
	hi, lo := bits.Mul64(frac, tenTo17)
	digits, rest, lost := shiftRight(hi, lo, places-longMantissa)
	if rest > topBit || rest == topBit && (lost || digits&1 != 0) {
		digits++
	}
	if digits == tenTo17 {
		whole, digits = whole+1, 0
	}
	if v.neg && whole|digits != 0 {
		dst = append(dst, '-')
	}
	dst = strconv.AppendUint(dst, whole, 10)
	if digits == 0 {
		return dst
	}
	point := len(dst)
	dst = strconv.AppendUint(dst, tenTo17+digits, 10) // its first 1 is where the point comes
	dst[point] = '.'
	return trimHuman(dst, point)
}
