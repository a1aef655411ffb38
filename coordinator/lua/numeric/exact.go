package numeric

import (
	"math"
	"math/big"
	"strconv"
	"strings"
)

// strconv.ParseFloat has a fallback that takes up to 100 µs, even for a text as short as "5e-324". It needs that only
// for a long mantissa or a large exponent, so this file converts such numbers with big integers instead.
const (
	maxFastMantissa = 19 // in bytes
	maxFastExponent = 2  // in digits
)

func isHard(mantissa, exponent string) bool {
	return len(mantissa) > maxFastMantissa || len(strings.TrimLeft(exponent, "+-")) > maxFastExponent
}

// ParseCost estimates the work of parsing a text, in units of a few nanoseconds.
func ParseCost(s string) int {
	const hardCost = 512
	if n := span(s, func(c byte) bool { return c|0x20 != 'e' }); isHard(s[:n], s[min(n+1, len(s)):]) {
		return len(s) + hardCost
	}
	return len(s)
}

// parseDecimal converts a valid decimal number without a sign. The mantissa has the given length.
func parseDecimal(s string, mantissaLength int) float64 {
	mantissa, exponentText := s[:mantissaLength], s[min(mantissaLength+1, len(s)):]
	if !isHard(mantissa, exponentText) {
		f, _ := strconv.ParseFloat(s, 64)
		return f
	}
	exponent, _ := strconv.ParseInt(exponentText, 10, 40) // The result saturates, and is 0 for no text.
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimLeft(whole+fraction, "0")
	return exactDecimal(digits, int(exponent)-len(fraction))
}

// exactDecimal returns digits * 10^exponent, correctly rounded. The digits have no leading zeros.
func exactDecimal(digits string, exponent int) float64 {
	const maxMagnitude, maxDigits = 330, 800 // No float64 and no midpoint between two needs more.
	switch magnitude := len(digits) + exponent; {
	case digits == "" || magnitude < -maxMagnitude:
		return 0
	case magnitude > maxMagnitude:
		return math.Inf(1)
	}
	if excess := len(digits) - maxDigits; excess > 0 {
		last := "0"
		if strings.Trim(digits[maxDigits:], "0") != "" {
			last = "1"
		}
		digits, exponent = digits[:maxDigits]+last, exponent+excess-1
	}
	var n, power, remainder big.Int
	n.SetString(digits, 10)
	power.Exp(big.NewInt(5), big.NewInt(int64(max(exponent, -exponent))), nil)
	if exponent >= 0 {
		n.Mul(&n, &power)
	} else {
		// The quotient has at least 64 bits, of which the last records whether the division was inexact.
		shift := power.BitLen() + 64
		n.QuoRem(n.Lsh(&n, uint(shift)), &power, &remainder)
		if remainder.Sign() != 0 {
			n.SetBit(&n, 0, 1)
		}
		exponent -= shift
	}
	x := new(big.Float).SetInt(&n)
	f, _ := x.SetMantExp(x, exponent).Float64()
	return f
}
