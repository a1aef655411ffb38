package geohash

import "math"

// ExactDistance is Distance with the sines of the C library that Redis uses, which are right to the last digit but for
// one in a thousand; of package math's every other distance is off by one there. It takes about a microsecond, and is for distances that are stored with all their digits.
func ExactDistance(a, b Point) float64 {
	v := sin((b.Lon*degree - a.Lon*degree) / 2).hi
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	lat1, lat2 := a.Lat*degree, b.Lat*degree
	u := sin((lat2 - lat1) / 2).hi
	return 2 * earthRadius * asin(math.Sqrt(float64(u*u)+float64(cos(lat1).hi*cos(lat2).hi*v*v)))
}

// double2 is a number as the sum of two: hi is the nearest float64, lo the rest.
type doubleDouble struct{ hi, lo float64 }

func (a doubleDouble) add(b doubleDouble) doubleDouble {
	s := a.hi + b.hi
	part := s - a.hi
	rest := (a.hi - (s - part)) + (b.hi - part) + a.lo + b.lo
	return normalize(s, rest)
}

func (a doubleDouble) mul(b doubleDouble) doubleDouble {
	p := a.hi * b.hi
	return normalize(p, math.FMA(a.hi, b.hi, -p)+(a.hi*b.lo+a.lo*b.hi))
}

func (a doubleDouble) div(n float64) doubleDouble {
	q := a.hi / n
	return normalize(q, (math.FMA(-q, n, a.hi)+a.lo)/n)
}

// normal adds lo to the greater hi.
func normalize(hi, lo float64) doubleDouble {
	s := hi + lo
	return doubleDouble{s, lo - (s - hi)}
}

// sin and cos take at most half a turn.
func sin(x float64) doubleDouble { return series(doubleDouble{x, 0}, x, 1) }
func cos(x float64) doubleDouble { return series(doubleDouble{1, 0}, x, 0) }

// series adds up the Taylor series of which term is the first, with the power n of x.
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

// asin improves what package math says by a step of Newton's method.
func asin(x float64) float64 {
	y := math.Asin(x)
	if x >= 1 {
		return y
	}
	off := doubleDouble{x, 0}.add(doubleDouble{-1, 0}.mul(sin(y)))
	return y + off.hi/math.Cos(y)
}
