package geohash

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

func drawPoint(t *rapid.T, name string) Point {
	return Point{
		Lon: rapid.Float64Range(-MaxLongitude, MaxLongitude).Draw(t, name+" longitude"),
		Lat: rapid.Float64Range(-MaxLatitude, MaxLatitude).Draw(t, name+" latitude"),
	}
}

// TestRoundTripPrecision verifies that a point and its decoded score lie in the same cell, less than a meter apart.
func TestRoundTripPrecision(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		p := drawPoint(rt, "point")
		q := Decode(Encode(p))
		if d := Distance(p, q); d > 1 {
			rt.Fatalf("%v became %v, %g m away", p, q, d)
		}
		if p.Lon < MaxLongitude && p.Lat < MaxLatitude && Encode(q) != Encode(p) {
			rt.Fatalf("%v and %v have different scores", p, q)
		}
	})
}

// TestRangesCover verifies that a shape has at most nine ranges and that each point in the shape falls in exactly one
// of them.
func TestRangesCover(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		// Avoid the poles and the edges of the map. There the nine cells do not cover the whole shape, and Redis has
		// the same limitation.
		s := Shape{Center: Point{
			rapid.Float64Range(-90, 90).Draw(rt, "longitude"), rapid.Float64Range(-60, 60).Draw(rt, "latitude"),
		}}
		reach := rapid.Float64Range(1, 1_000_000).Draw(rt, "reach")
		s.Radius = reach
		if s.Box = rapid.Bool().Draw(rt, "box"); s.Box {
			s.Width, s.Height = 2*reach, reach
		}
		drawOffset := func(name string) float64 {
			return rapid.Float64Range(-1, 1).Draw(rt, name) * reach / earthRadius / degree
		}
		p := Point{s.Center.Lon + drawOffset("east"), s.Center.Lat + drawOffset("north")}
		score, containing, total := Encode(p), 0, 0
		p = Decode(score)
		s.Ranges(func(min, max float64) bool {
			total++
			if min <= score && score < max {
				containing++
			}
			return true
		})
		ruler := s.Ruler()
		if _, covered := ruler.Distance(p); covered && containing != 1 || containing > 1 || total > len(neighbors) {
			rt.Fatalf("%v is in %d of %d ranges of %+v, covered %t", p, containing, total, s, covered)
		}
	})
}

// TestExactDistance verifies that Distance and ExactDistance differ only in the last digits.
func TestExactDistance(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		a, b := drawPoint(rt, "a"), drawPoint(rt, "b")
		if d, exact := Distance(a, b), ExactDistance(a, b); math.Abs(d-exact) > 1e-6+1e-9*d {
			rt.Fatalf("from %v to %v: Distance is %.17g, ExactDistance is %.17g", a, b, d, exact)
		}
	})
}

// TestExtremeInputs verifies that extreme values are handled safely, because a sorted set can hold any score and a
// search can use any size.
func TestExtremeInputs(t *testing.T) {
	extremes := []float64{math.Inf(1), math.Inf(-1), -1, 0, 1e300, 5e-324, 1 << 52, math.MaxFloat64}
	for _, a := range extremes {
		p := Decode(a)
		if !p.Valid() {
			t.Errorf("score %g decodes to invalid point %v", a, p)
		}
		for _, b := range extremes {
			for _, s := range []Shape{
				{Center: p, Radius: math.Abs(b)}, {Center: p, Box: true, Width: math.Abs(b), Height: math.Abs(a)},
			} {
				s.Ranges(func(_, _ float64) bool { return true })
			}
		}
	}
}
