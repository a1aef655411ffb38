package num

import "math"

// Log returns the natural logarithm of x, which must be positive and finite. Like the C library's function, it almost
// always rounds correctly. The last bit of math.Log is often wrong, and depends on the processor.
//
// With x = m * 2^e and s = (m-1) / (m+1), the logarithm is e*ln(2) + 2*(s + s^3/3 + s^5/5 + ...). The two large terms
// are each kept as the sum of two floats.
func Log(x float64) float64 {
	const (
		ln2High   = 0x1.62e42feep-1 // has so few bits that its product with e is exact
		ln2Low    = math.Ln2 - ln2High
		lastPower = 27
	)
	m, e := math.Frexp(x)
	if m < 1/math.Sqrt2 {
		m, e = 2*m, e-1
	}
	s := (m - 1) / (m + 1)
	first := float64(2 * s)
	sLow := math.FMA(-s, m-1, m-1-first) / (m + 1)
	series := 0.0
	for power := float64(lastPower); power > 1; power -= 2 {
		series = float64((series + 1/power) * s * s)
	}
	whole := float64(float64(e) * ln2High)
	high := whole + first
	low := whole - high + first
	return high + (low + float64(float64(e)*ln2Low) + 2*sLow/(1-float64(s*s)) + float64(first*series))
}
