package geohash

import "math"

const (
	earthRadius    = 6372797.560856
	mercatorMax    = 20037726.37 // half the Earth's circumference in the Mercator projection
	degree         = math.Pi / 180
	roundingMargin = 1e-9 // upper bound on the relative rounding error of a distance
)

// radians converts an angle. The conversion keeps the product from being fused with a subtraction, which would leave a
// rounding error as the difference of equal angles.
func radians(degrees float64) float64 { return float64(degrees * degree) }

// Distance returns the great-circle distance between two points in meters.
func Distance(a, b Point) float64 {
	v := math.Sin((radians(b.Lon) - radians(a.Lon)) / 2)
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	lat1, lat2 := radians(a.Lat), radians(b.Lat)
	u := math.Sin((lat2 - lat1) / 2)
	return 2 * earthRadius * math.Asin(math.Sqrt(float64(u*u)+float64(math.Cos(lat1)*math.Cos(lat2)*v*v)))
}

func latDistance(a, b float64) float64 {
	return earthRadius * math.Abs(radians(b)-radians(a))
}

// Shape is a search area: a circle, a rectangle if Box is set, or a polygon if it has vertices. Lengths are in meters.
type Shape struct {
	Center        Point
	Radius        float64
	Box           bool
	Width, Height float64
	Polygon       Polygon
}

// Ruler measures the distance of points from a shape's center.
type Ruler struct {
	s            *Shape
	lon, lat     float64 // the center, in radians
	cos          float64 // cosine of the center's latitude
	maxHaversine float64 // haversine of the radius, plus a rounding margin
}

// Ruler returns a Ruler for the shape. It is valid until the shape is modified.
func (s *Shape) Ruler() Ruler {
	r := Ruler{s: s, lon: radians(s.Center.Lon), lat: radians(s.Center.Lat), maxHaversine: math.Inf(1)}
	r.cos = math.Cos(r.lat)
	if angle := s.Radius / (2 * earthRadius); angle < math.Pi/2 {
		r.maxHaversine = math.Sin(angle) * math.Sin(angle) * (1 + roundingMargin)
	}
	return r
}

// Distance returns the distance from the center to p. ok is false if p is outside the shape.
func (r *Ruler) Distance(p Point) (d float64, ok bool) {
	s := r.s
	if s.Polygon != nil {
		if !s.Polygon.contains(p) {
			return 0, false
		}
		return Distance(s.Center, p), true
	}
	if s.Box {
		if latDistance(p.Lat, s.Center.Lat) > s.Height/2 || Distance(p, Point{s.Center.Lon, p.Lat}) > s.Width/2 {
			return 0, false
		}
		return Distance(s.Center, p), true
	}
	if latDistance(s.Center.Lat, p.Lat) > s.Radius*(1+roundingMargin) {
		return 0, false // much cheaper than computing the distance
	}
	v := math.Sin((radians(p.Lon) - r.lon) / 2)
	if v == 0 {
		d = latDistance(s.Center.Lat, p.Lat)
		return d, d <= s.Radius
	}
	lat := radians(p.Lat)
	u := math.Sin((lat - r.lat) / 2)
	h := float64(u*u) + float64(r.cos*math.Cos(lat)*v*v)
	if h > r.maxHaversine {
		return 0, false
	}
	d = 2 * earthRadius * math.Asin(math.Sqrt(h))
	return d, d <= s.Radius
}

// bounds returns the shape's bounding box in degrees.
func (s *Shape) bounds() area {
	height, width := s.Radius, s.Radius
	if s.Box {
		height, width = s.Height/2, s.Width/2
	}
	lat := height / earthRadius / degree
	edge := s.Center.Lat + lat
	if s.Center.Lat < 0 {
		edge = s.Center.Lat - lat
	}
	lon := width / earthRadius / math.Cos(radians(edge)) / degree
	return area{s.Center.Lat - lat, s.Center.Lat + lat, s.Center.Lon - lon, s.Center.Lon + lon}
}

// steps estimates the finest grid resolution at which nine cells cover the shape. Ranges uses the next coarser grid if
// they do not.
func (s *Shape) steps() int {
	reach := s.Radius
	if s.Box {
		reach = math.Sqrt(float64(s.Width/2*(s.Width/2)) + float64(s.Height/2*(s.Height/2)))
	}
	if reach == 0 {
		return fullSteps
	}
	n := -1
	for ; reach < mercatorMax; reach *= 2 {
		n++
	}
	if lat := math.Abs(s.Center.Lat); lat > 80 {
		n -= 2
	} else if lat > 66 {
		n--
	}
	return min(max(n, 1), fullSteps)
}

// neighbors lists the cells to search, in order, as (east, north) offsets from the center cell.
var neighbors = [9][2]int{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}

// Ranges calls f with half-open score ranges that together contain every point in the shape. It stops early if f
// returns false.
func (s *Shape) Ranges(f func(min, max float64) bool) {
	if s.Polygon != nil {
		s.Polygon.ranges(f)
		return
	}
	b, steps := s.bounds(), s.steps()
	center := encode(s.Center, MaxLatitude, steps)
	if steps > 1 && (center.move(0, 1).area().north < b.north || center.move(0, -1).area().south > b.south ||
		center.move(1, 0).area().east < b.east || center.move(-1, 0).area().west > b.west) {
		steps--
		center = encode(s.Center, MaxLatitude, steps)
	}
	a := center.area()
	last := 0
	var cells [len(neighbors)]cell
	for i, offset := range neighbors {
		east, north := offset[0], offset[1]
		if steps >= 2 && (north < 0 && a.south < b.south || north > 0 && a.north > b.north ||
			east < 0 && a.west < b.west || east > 0 && a.east > b.east) {
			continue // the shape does not extend into this cell
		}
		cells[i] = center.move(east, north)
		if last > 0 && cells[i] == cells[last] {
			continue // in a coarse grid, both neighbors can be the same cell
		}
		if !f(cells[i].scores()) {
			return
		}
		last = i
	}
}
