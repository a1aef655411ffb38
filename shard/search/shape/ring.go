package shape

import (
	"unsafe"

	"github.com/golang/geo/r2"
	"github.com/golang/geo/r3"
	"github.com/paulmach/orb"
	"github.com/peterstace/simplefeatures/geom"
)

// point is a unit vector on the sphere. On the plane, its Z is 0.
type point = r3.Vector

// tolerance is the distance, relative to the size of the coordinates, up to which a point lies on an edge. It absorbs
// rounding errors, and is less than a micrometer on the Earth.
const tolerance = 1e-14

// edge is the shortest line between two points.
type edge struct {
	from, to point
	box      box // contains every point that lies on the edge
}

type box struct{ min, max point }

func boxAround(a, b point, margin float64) box {
	if a.X > b.X {
		a.X, b.X = b.X, a.X
	}
	if a.Y > b.Y {
		a.Y, b.Y = b.Y, a.Y
	}
	if a.Z > b.Z {
		a.Z, b.Z = b.Z, a.Z
	}
	margins := point{X: margin, Y: margin, Z: margin}
	return box{a.Sub(margins), b.Add(margins)}
}

func (b box) union(c box) box {
	return box{boxAround(b.min, c.min, 0).min, boxAround(b.max, c.max, 0).max}
}

func (b *box) overlaps(c *box) bool {
	return b.min.X <= c.max.X && c.min.X <= b.max.X && b.min.Y <= c.max.Y && c.min.Y <= b.max.Y &&
		b.min.Z <= c.max.Z && c.min.Z <= b.max.Z
}

// areBeyond reports whether a and b are on the same side outside an interval.
func areBeyond(a, b, low, high float64) bool { return a < low && b < low || a > high && b > high }

// outline is a closed chain of edges, together with the geometry of its coordinate system.
type outline interface {
	len() int
	edge(i int) edge
	// findEdge returns the first edge from i on whose box overlaps b, or else end. It is faster than calls of edge.
	findEdge(i, end int, b box) int
	vertexBytes() int
	// encloses reports whether a point that lies on no edge is inside, and the work of finding that out.
	encloses(p point) (inside bool, work int)

	// isOnEdge reports whether p is within the tolerance of the edge from a to b.
	isOnEdge(p, a, b point) bool
	// cross reports whether the edges ab and cd cross. Their boxes overlap, and no end of one lies on the other.
	cross(a, b, c, d point) bool
	midpoint(a, b point) point
	// toGrid maps a coordinate of a ring's bounds to the range from -1 to 1, and preserves their order.
	toGrid(x float64) float64
}

// ring is the shell or a hole of a polygon. A point is a ring with one edge, whose length is 0.
type ring struct {
	outline
	bounds r2.Rect // of the enclosed area
	// tree is a binary tree of boxes, in which node i has the children 2i and 2i+1. Each node of the second half
	// covers edgesPerLeaf consecutive edges. The tree is empty if it would have only one leaf.
	tree []box
}

const edgesPerLeaf = 8

func newRing(coordinates geom.Sequence, system System, isPoint bool) (r ring, err error) {
	vertices := make(orb.Ring, coordinates.Length())
	for i := range vertices {
		xy := coordinates.GetXY(i)
		if !isCoordinate(xy.X) || !isCoordinate(xy.Y) {
			return r, errCoordinate
		}
		vertices[i] = orb.Point{xy.X, xy.Y}
	}
	if n := len(vertices); !isPoint && (n < 3 || n == 3 && vertices[0] == vertices[2]) {
		return r, errFewPoints
	}
	if system == Flat {
		r, err = newFlatRing(vertices)
	} else {
		r, err = newSphericalRing(vertices)
	}
	if err == nil && r.len() > edgesPerLeaf {
		r.buildTree()
	}
	return r, err
}

// withoutRepeats removes the vertices that would make an edge of length 0, including the one that closes a ring.
func withoutRepeats[T any](vertices []T, same func(a, b T) bool) ([]T, error) {
	kept := vertices[:1]
	for _, v := range vertices[1:] {
		if !same(v, kept[len(kept)-1]) {
			kept = append(kept, v)
		}
	}
	for len(kept) > 1 && same(kept[0], kept[len(kept)-1]) {
		kept = kept[:len(kept)-1]
	}
	if len(vertices) > 1 && len(kept) < 3 {
		return nil, errDimension
	}
	return kept, nil
}

// ends returns the vertices of edge i.
func ends[T any](vertices []T, i int) (from, to *T) {
	if i == len(vertices)-1 {
		return &vertices[i], &vertices[0]
	}
	return &vertices[i], &vertices[i+1]
}

func (r *ring) buildTree() {
	leaves := (r.len() + edgesPerLeaf - 1) / edgesPerLeaf
	r.tree = make([]box, 2*leaves)
	for i := range r.len() {
		leaf, b := leaves+i/edgesPerLeaf, r.edge(i).box
		if i%edgesPerLeaf > 0 {
			b = b.union(r.tree[leaf])
		}
		r.tree[leaf] = b
	}
	for i := leaves - 1; i > 0; i-- {
		r.tree[i] = r.tree[2*i].union(r.tree[2*i+1])
	}
}

func (r *ring) isPoint() bool { return r.len() == 1 }

func (r *ring) liesOn(p point, e *edge) bool {
	return e.box.overlaps(&box{p, p}) && r.isOnEdge(p, e.from, e.to)
}

// touch reports whether an end of one edge lies on the other.
func (r *ring) touch(e, f *edge) bool {
	return r.liesOn(e.from, f) || r.liesOn(e.to, f) || r.liesOn(f.from, e) || r.liesOn(f.to, e)
}

func (r ring) equal(other ring) bool {
	same := r.len() == other.len()
	for i := 0; same && i < r.len(); i++ {
		same = r.edge(i) == other.edge(i)
	}
	return same
}

func (r *ring) heapBytes() int {
	return r.vertexBytes() + len(r.tree)*int(unsafe.Sizeof(box{}))
}
