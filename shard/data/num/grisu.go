package num

import (
	"math"
	"math/big"
	"math/bits"
)

// This file implements Grisu2, from Florian Loitsch, "Printing Floating-Point Numbers Quickly and Accurately with
// Integers" (PLDI 2010). Its digits always parse back to the same double, but for about one double in a thousand they
// are not the shortest or closest that do. Package strconv cannot be used, because Redis prints Grisu2's digits.

// binaryFloat is the number mant × 2^exp.
type binaryFloat struct {
	mant uint64
	exp  int
}

// normalized returns f with the highest bit of its mantissa set.
func (f binaryFloat) normalized() binaryFloat {
	shift := bits.LeadingZeros64(f.mant)
	return binaryFloat{f.mant << shift, f.exp - shift}
}

// times returns the product of f and g, rounded to 64 bits.
func (f binaryFloat) times(g binaryFloat) binaryFloat {
	hi, lo := bits.Mul64(f.mant, g.mant)
	return binaryFloat{hi + lo>>63, f.exp + g.exp + 64}
}

// Element i of powersOfTen is 10^(firstPower + i×powerStep), rounded to 64 bits.
const (
	firstPower = -348
	powerStep  = 8
	powerCount = 87
)

var powersOfTen = func() (powers [powerCount]binaryFloat) {
	for i := range powers {
		k := firstPower + i*powerStep
		exact := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(k, -k))), nil))
		if k < 0 {
			exact.Inv(exact)
		}
		f := new(big.Float).SetPrec(64).SetRat(exact)
		powers[i].exp = f.MantExp(f) - 64
		powers[i].mant, _ = f.SetMantExp(f, 64).Uint64()
	}
	return powers
}()

// scaleFor returns a power of ten, 10^k, whose product with a normalized number of the given exponent has an integer
// part of 4 to 32 bits. Where two powers qualify, the first estimate decides, and the choice can affect the last digit.
func scaleFor(exp int) (power binaryFloat, k int) {
	const minExp, maxExp = -60, -32
	i := (int(float64(-(exp+powerCount))*(math.Ln2/math.Ln10)) - firstPower) / powerStep
	for exp+powersOfTen[i].exp+64 < minExp {
		i++
	}
	for exp+powersOfTen[i].exp+64 > maxExp {
		i--
	}
	return powersOfTen[i], firstPower + i*powerStep
}

// roundingInterval returns v and the bounds of the numbers that round to it, all with the same exponent. v must be
// positive and finite.
func roundingInterval(v float64) (low, mid, high binaryFloat) {
	const mantBits, bias = 52, 1075
	raw := math.Float64bits(v)
	mid = binaryFloat{raw & (1<<mantBits - 1), 1 - bias}
	if exp := int(raw >> mantBits); exp != 0 {
		mid = binaryFloat{mid.mant | 1<<mantBits, exp - bias}
	}
	high = binaryFloat{2*mid.mant + 1, mid.exp - 1}.normalized()
	low = binaryFloat{2*mid.mant - 1, mid.exp - 1}
	if mid.mant == 1<<mantBits { // doubles are twice as dense below a power of two
		low = binaryFloat{4*mid.mant - 1, mid.exp - 2}
	}
	return binaryFloat{low.mant << (low.exp - high.exp), high.exp}, mid.normalized(), high
}

// grisu2 returns the decimal form of v, which is digits × 10^exp. v must be positive and finite.
func grisu2(v float64) (digits uint64, exp int) {
	low, mid, high := roundingInterval(v)
	power, k := scaleFor(high.exp)
	low, mid, high = low.times(power), mid.times(power), high.times(power)
	// The products may be off by one, so the interval shrinks by that much at both ends.
	top := high.mant - 1
	width, aboveMid := top-(low.mant+1), top-mid.mant

	// Take as few leading digits of top as are needed to stay within the interval. rest is the value of the omitted
	// digits, and unit is the value of a 1 in the last digit that is kept.
	shift := uint(-high.exp)
	unit := uint64(1) << shift
	digits, rest, exp := top>>shift, top&(unit-1), -k
	if rest <= width {
		for digits >= 10 && rest+digits%10*unit <= width {
			digits, rest, unit, exp = digits/10, rest+digits%10*unit, unit*10, exp+1
		}
	} else {
		for rest >= width {
			rest, width, aboveMid, exp = rest*10, width*10, aboveMid*10, exp-1
			digits, rest = digits*10+rest>>shift, rest&(unit-1)
		}
	}
	// Lower the last digit while that moves the result closer to v.
	for rest < aboveMid && width-rest >= unit && (rest+unit < aboveMid || aboveMid-rest > rest+unit-aboveMid) {
		digits, rest = digits-1, rest+unit
	}
	return digits, exp
}
