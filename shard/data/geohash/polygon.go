package geohash

import "math"

// Polygon is a list of at least three vertices. As in Valkey, its edges are straight lines on a map whose axes are
// longitude and latitude, so an edge never crosses the 180th meridian.
type Polygon []Point

// Center returns the point on the Earth's surface above the mean of the vertices in space.
func (poly Polygon) Center() Point {
	var x, y, z float64
	for _, v := range poly {
		lon, lat := radians(v.Lon), radians(v.Lat)
		x += float64(math.Cos(lat) * math.Cos(lon))
		y += float64(math.Cos(lat) * math.Sin(lon))
		z += math.Sin(lat)
	}
	return Point{Lon: math.Atan2(y, x) / degree, Lat: math.Atan2(z, math.Hypot(x, y)) / degree}
}

// contains reports whether a ray from p to the east crosses an odd number of edges.
func (poly Polygon) contains(p Point) (inside bool) {
	a := poly[len(poly)-1]
	for _, b := range poly {
		if a.Lat > p.Lat != (b.Lat > p.Lat) && p.Lon < b.Lon+(a.Lon-b.Lon)*(p.Lat-b.Lat)/(a.Lat-b.Lat) {
			inside = !inside
		}
		a = b
	}
	return inside
}

// ranges implements Shape.Ranges. It uses the finest grid in which three by three cells cover the bounding box.
func (poly Polygon) ranges(f func(min, max float64) bool) {
	low, high := poly[0], poly[0]
	for _, v := range poly {
		low = Point{min(low.Lon, v.Lon), min(low.Lat, v.Lat)}
		high = Point{max(high.Lon, v.Lon), max(high.Lat, v.Lat)}
	}
	steps := fullSteps
	first, last := encode(low, MaxLatitude, steps).bits, encode(high, MaxLatitude, steps).bits
	west, east, south, north := gather(first>>1), gather(last>>1), gather(first), gather(last)
	for ; east-west > 2 || north-south > 2; steps-- {
		west, east, south, north = west/2, east/2, south/2, north/2
	}
	for column := west; column <= east; column++ {
		for row := south; row <= north; row++ {
			if !f(cell{spread(row) | spread(column)<<1, steps}.scores()) {
				return
			}
		}
	}
}
