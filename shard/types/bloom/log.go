package bloom

import "math"

// log returns the natural logarithm of x, which must be positive and finite. A layer stores the result, so its last bit
// shows in DUMP. Like the C library's function, and unlike math.Log, log almost always rounds correctly.
//
// With x = m * 2^e and s = (m-1) / (m+1), the logarithm is e*ln(2) + 2*(s + s^3/3 + s^5/5 + ...). The two large terms
// are each kept as the sum of two floats.
func log(x float64) float64 {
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
	sLow := math.FMA(-s, m-1, m-1-2*s) / (m + 1)
	series := 0.0
	for power := float64(lastPower); power > 1; power -= 2 {
		series = (series + 1/power) * s * s
	}
	whole := float64(e) * ln2High
	high := whole + 2*s
	low := whole - high + 2*s
	return high + (low + float64(e)*ln2Low + 2*sLow/(1-s*s) + 2*s*series)
}
