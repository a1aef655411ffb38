package shape

import (
	"math"
	"unsafe"

	"github.com/golang/geo/r2"
	"github.com/paulmach/orb"
	"github.com/paulmach/orb/planar"
)

// flatOutline is an outline on the plane.
type flatOutline orb.Ring

func newFlatRing(vertices orb.Ring) (ring, error) {
	b := vertices.Bound()
	bounds := r2.RectFromPoints(r2.Point{X: b.Left(), Y: b.Bottom()}, r2.Point{X: b.Right(), Y: b.Top()})
	vertices, err := withoutRepeats(vertices, orb.Point.Equal)
	return ring{outline: flatOutline(vertices), bounds: bounds}, err
}

func onPlane(p point) orb.Point { return orb.Point{p.X, p.Y} }

func (o flatOutline) len() int { return len(o) }

func (o flatOutline) vertexBytes() int {
	return int(unsafe.Sizeof(o)) + cap(o)*int(unsafe.Sizeof(o[0]))
}

func (o flatOutline) edge(i int) (e edge) {
	a, b := ends(o, i)
	e.from.X, e.from.Y, e.to.X, e.to.Y = a[0], a[1], b[0], b[1]
	e.box.min.X, e.box.max.X = min(a[0], b[0]), max(a[0], b[0])
	e.box.min.Y, e.box.max.Y = min(a[1], b[1]), max(a[1], b[1])
	return e
}

func (o flatOutline) findEdge(i, end int, b box) int {
	for ; i < end; i++ {
		p, q := ends(o, i)
		if !areBeyond(p[0], q[0], b.min.X, b.max.X) && !areBeyond(p[1], q[1], b.min.Y, b.max.Y) {
			break
		}
	}
	return i
}

func (o flatOutline) encloses(p point) (inside bool, work int) {
	return planar.RingContains(orb.Ring(o), onPlane(p)), 1 + len(o)/verticesPerWork
}

func (flatOutline) isOnEdge(p, a, b point) bool {
	limit := tolerance * tolerance * max(a.Norm2(), b.Norm2())
	return planar.DistanceFromSegmentSquared(onPlane(a), onPlane(b), onPlane(p)) <= limit
}

func (flatOutline) cross(a, b, c, d point) bool {
	return turnsLeft(a, b, c) != turnsLeft(a, b, d) && turnsLeft(c, d, a) != turnsLeft(c, d, b)
}

func turnsLeft(a, b, c point) bool { return b.Sub(a).Cross(c.Sub(a)).Z > 0 }

func (flatOutline) midpoint(a, b point) point { return a.Add(b).Mul(0.5) }

// toGrid is logarithmic away from 0, because the unit of the coordinates is unknown. It resolves about seven digits.
func (flatOutline) toGrid(x float64) float64 {
	const maxLogarithm = 32
	return min(max(math.Asinh(x)/maxLogarithm, -1), 1)
}
