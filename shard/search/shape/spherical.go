package shape

import (
	"math"
	"slices"
	"unsafe"

	"github.com/golang/geo/r1"
	"github.com/golang/geo/r2"
	"github.com/golang/geo/s2"
	"github.com/paulmach/orb"
)

// sphericalOutline is an outline on the sphere. It keeps no s2.Loop, because that builds an index of unknown size.
type sphericalOutline struct {
	vertices       []s2.Point
	enclosesOrigin bool // See s2.OriginPoint.
}

func newSphericalRing(degrees orb.Ring) (ring, error) {
	vertices := make([]s2.Point, len(degrees))
	for i, p := range degrees {
		vertices[i] = s2.PointFromLatLng(s2.LatLngFromDegrees(p.Lat(), p.Lon()))
	}
	vertices, err := withoutRepeats(vertices, func(a, b s2.Point) bool { return a.Sub(b.Vector).Norm() < tolerance })
	if err != nil {
		return ring{}, err
	}
	o := &sphericalOutline{vertices: vertices}
	if len(vertices) == 1 {
		return ring{outline: o, bounds: unwrap(s2.RectFromLatLng(s2.LatLngFromPoint(vertices[0])))}, nil
	}
	if o.joinsAntipodes() {
		return ring{}, errAntipodes
	}
	loop := s2.LoopFromPoints(vertices)
	if !loop.IsNormalized() { // Loop.Normalize would build the index.
		slices.Reverse(vertices)
		loop = s2.LoopFromPoints(vertices)
	}
	o.enclosesOrigin = loop.ContainsOrigin()
	return ring{outline: o, bounds: unwrap(loop.RectBound())}, nil
}

// joinsAntipodes reports whether the course of an edge is undefined.
func (o *sphericalOutline) joinsAntipodes() bool {
	for i := range o.vertices {
		if a, b := ends(o.vertices, i); a.Add(b.Vector).Norm() < tolerance {
			return true
		}
	}
	return false
}

// unwrap returns bounds in radians with room for the tolerance. Near a pole or the antimeridian, they include all
// longitudes.
func unwrap(r s2.Rect) r2.Rect {
	const margin, polarLatitude = 1e-9, math.Pi/2 - 1e-4
	b := r2.Rect{X: r1.Interval(r.Lng).Expanded(margin), Y: r.Lat.Expanded(margin)}
	if r.Lng.IsInverted() || max(-b.X.Lo, b.X.Hi) > math.Pi || max(-b.Y.Lo, b.Y.Hi) > polarLatitude {
		b.X = r1.Interval{Lo: -math.Pi, Hi: math.Pi}
	}
	return b
}

func onSphere(p point) s2.Point { return s2.Point{Vector: p} }

func (o *sphericalOutline) len() int { return len(o.vertices) }

func (o *sphericalOutline) vertexBytes() int {
	return int(unsafe.Sizeof(*o)) + cap(o.vertices)*int(unsafe.Sizeof(o.vertices[0]))
}

func (o *sphericalOutline) edge(i int) edge {
	a, b := ends(o.vertices, i)
	return edge{a.Vector, b.Vector, boxAround(a.Vector, b.Vector, bulge(a, b))}
}

// bulge limits the distance between a point that lies on an arc and the arc's chord.
func bulge(a, b *s2.Point) float64 { return float64(a.Sub(b.Vector).Norm2()/4) + tolerance }

func (o *sphericalOutline) findEdge(i, end int, b box) int {
	for ; i < end; i++ {
		p, q := ends(o.vertices, i)
		m := bulge(p, q)
		if !areBeyond(p.X, q.X, b.min.X-m, b.max.X+m) && !areBeyond(p.Y, q.Y, b.min.Y-m, b.max.Y+m) &&
			!areBeyond(p.Z, q.Z, b.min.Z-m, b.max.Z+m) {
			break
		}
	}
	return i
}

// encloses counts the edges between p and the origin. A vertex on that line needs exact arithmetic, which is slow.
func (o *sphericalOutline) encloses(p point) (inside bool, work int) {
	const exactWork = 100
	inside, work = o.enclosesOrigin, pairWork+o.len()/verticesPerWork
	crosser := s2.NewChainEdgeCrosser(s2.OriginPoint(), onSphere(p), o.vertices[o.len()-1])
	normal := s2.OriginPoint().Cross(p)
	for _, v := range o.vertices {
		inside = inside != crosser.EdgeOrVertexChainCrossing(v)
		if math.Abs(v.Dot(normal)) < tolerance {
			work += exactWork
		}
	}
	return inside, work
}

func (*sphericalOutline) isOnEdge(p, a, b point) bool {
	return s2.IsDistanceLess(onSphere(p), onSphere(a), onSphere(b), tolerance*tolerance) // a squared chord
}

func (*sphericalOutline) cross(a, b, c, d point) bool {
	return s2.CrossingSign(onSphere(a), onSphere(b), onSphere(c), onSphere(d)) == s2.Cross
}

func (*sphericalOutline) midpoint(a, b point) point { return a.Add(b).Normalize() }

func (*sphericalOutline) toGrid(x float64) float64 { return x / math.Pi }
