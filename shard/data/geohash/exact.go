package geohash

import "math"

// ExactDistance returns the great-circle distance with the precision of the C library that Redis uses. That library's
// trigonometric functions are correct to the last digit in all but about one case in a thousand. Distance uses package
// math, so about half of its results are off by one in the last digit. ExactDistance takes about a microsecond, and is
// used for distances that are stored at full precision.
func ExactDistance(a, b Point) float64 {
	v := sin((radians(b.Lon) - radians(a.Lon)) / 2).hi
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	lat1, lat2 := radians(a.Lat), radians(b.Lat)
	u := sin((lat2 - lat1) / 2).hi
	return 2 * earthRadius * asin(math.Sqrt(float64(u*u)+float64(cos(lat1).hi*cos(lat2).hi*v*v)))
}

// doubleDouble represents a number as the sum of two float64 values: hi is the nearest float64 and lo is the remainder.
type doubleDouble struct{ hi, lo float64 }

func (a doubleDouble) add(b doubleDouble) doubleDouble {
	s := a.hi + b.hi
	part := s - a.hi
	rest := (a.hi - (s - part)) + (b.hi - part) + a.lo + b.lo
	return normalize(s, rest)
}

func (a doubleDouble) mul(b doubleDouble) doubleDouble {
	p := float64(a.hi * b.hi)
	cross := float64(a.hi*b.lo) + float64(a.lo*b.hi)
	return normalize(p, math.FMA(a.hi, b.hi, -p)+cross)
}

func (a doubleDouble) div(n float64) doubleDouble {
	q := a.hi / n
	return normalize(q, (math.FMA(-q, n, a.hi)+a.lo)/n)
}

// normalize returns hi+lo as a doubleDouble. hi must have the larger magnitude.
func normalize(hi, lo float64) doubleDouble {
	s := hi + lo
	return doubleDouble{s, lo - (s - hi)}
}

// sin and cos require |x| ≤ π.
func sin(x float64) doubleDouble { return series(doubleDouble{x, 0}, x, 1) }
func cos(x float64) doubleDouble { return series(doubleDouble{1, 0}, x, 0) }

// series sums the Taylor series of the sine or cosine at x. term is the first term, and n is the power of x in that
// term.
func series(term doubleDouble, x, n float64) doubleDouble {
	const negligible = 1e-33
	square := doubleDouble{x, 0}.mul(doubleDouble{x, 0})
	sum := term
	for math.Abs(term.hi) > negligible {
		term = term.mul(square).div(-(n + 1) * (n + 2))
		sum = sum.add(term)
		n += 2
	}
	return sum
}

// asin refines math.Asin with one step of Newton's method.
func asin(x float64) float64 {
	y := math.Asin(x)
	if x >= 1 {
		return y
	}
	residual := doubleDouble{x, 0}.add(doubleDouble{-1, 0}.mul(sin(y)))
	return y + residual.hi/math.Cos(y)
}
