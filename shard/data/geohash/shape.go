package geohash

import "math"

const (
	earthRadius    = 6372797.560856
	mercatorMax    = 20037726.37 // half the Earth's girth on the map
	degree         = math.Pi / 180
	roundingMargin = 1e-9 // is more than all roundings of a distance together, as a part of it
)

// Distance returns the length of the great circle between two places.
func Distance(a, b Point) float64 {
	v := math.Sin((b.Lon*degree - a.Lon*degree) / 2)
	if v == 0 {
		return latDistance(a.Lat, b.Lat)
	}
	lat1, lat2 := a.Lat*degree, b.Lat*degree
	u := math.Sin((lat2 - lat1) / 2)
	return 2 * earthRadius * math.Asin(math.Sqrt(float64(u*u)+float64(math.Cos(lat1)*math.Cos(lat2)*v*v)))
}

func latDistance(a, b float64) float64 {
	return earthRadius * math.Abs(float64(b*degree)-float64(a*degree))
}

// Shape is what a search covers: a circle, or with Box a rectangle.
type Shape struct {
	Center        Point
	Radius        float64
	Box           bool
	Width, Height float64
}

// Ruler measures how far places are from a shape's center.
type Ruler struct {
	s            *Shape
	lon, lat     float64 // of the center, in radians
	cos          float64 // of its latitude
	maxHaversine float64 // the haversine of the radius, and a bit more
}

// Ruler returns a ruler, for as long as the shape stays as it is.
func (s *Shape) Ruler() Ruler {
	r := Ruler{s: s, lon: s.Center.Lon * degree, lat: s.Center.Lat * degree, maxHaversine: math.Inf(1)}
	r.cos = math.Cos(r.lat)
	if angle := s.Radius / (2 * earthRadius); angle < math.Pi/2 {
		r.maxHaversine = math.Sin(angle) * math.Sin(angle) * (1 + roundingMargin)
	}
	return r
}

// Distance returns how far p is from the center. ok is false if the shape does not cover p.
func (r *Ruler) Distance(p Point) (d float64, ok bool) {
	s := r.s
	if s.Box {
		if latDistance(p.Lat, s.Center.Lat) > s.Height/2 || Distance(p, Point{s.Center.Lon, p.Lat}) > s.Width/2 {
			return 0, false
		}
		return Distance(s.Center, p), true
	}
	if latDistance(s.Center.Lat, p.Lat) > s.Radius*(1+roundingMargin) {
		return 0, false // which costs far less to find out than the distance
	}
	v := math.Sin((p.Lon*degree - r.lon) / 2)
	if v == 0 {
		d = latDistance(s.Center.Lat, p.Lat)
		return d, d <= s.Radius
	}
	lat := p.Lat * degree
	u := math.Sin((lat - r.lat) / 2)
	h := float64(u*u) + float64(r.cos*math.Cos(lat)*v*v)
	if h > r.maxHaversine {
		return 0, false
	}
	d = 2 * earthRadius * math.Asin(math.Sqrt(h))
	return d, d <= s.Radius
}

// bounds returns the rectangle of degrees around the shape.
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
	lon := width / earthRadius / math.Cos(edge*degree) / degree
	return area{s.Center.Lat - lat, s.Center.Lat + lat, s.Center.Lon - lon, s.Center.Lon + lon}
}

// steps returns how fine the grid may be of which nine cells cover the shape.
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

// around are the cells that are searched, in this order: columns east and rows north of the center's.
var neighbors = [9][2]int{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}

// Ranges calls f with ranges of scores, without their upper ends, that together have all places which the shape covers. It
// ends early if f returns false.
func (s *Shape) Ranges(f func(min, max float64) bool) {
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
	for i, to := range neighbors {
		east, north := to[0], to[1]
		if steps >= 2 && (north < 0 && a.south < b.south || north > 0 && a.north > b.north ||
			east < 0 && a.west < b.west || east > 0 && a.east > b.east) {
			continue // the shape does not reach so far
		}
		cells[i] = center.move(east, north)
		if last > 0 && cells[i] == cells[last] {
			continue // a coarse grid has the same cell on both sides
		}
		if !f(cells[i].scores()) {
			return
		}
		last = i
	}
}
