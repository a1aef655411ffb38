package shape

import (
	"cmp"
	"slices"
)

// Meter receives the work of a computation as it proceeds, in the units of a work.Budget. An error ends the
// computation, which then returns that error.
type Meter func(units int) error

const (
	leafWork        = 4 // for finding a leaf of a ring's tree, and checking the boxes of its edges
	pairWork        = 6 // for comparing two edges
	verticesPerWork = 4 // in a scan of a whole ring
)

// budget keeps the first error of a computation. Once there is one, all loops end and their results are meaningless.
type budget struct {
	meter Meter
	err   error
}

func (b *budget) spend(units int) {
	if b.err == nil {
		b.err = b.meter(units)
	}
}

// comparer compares rings.
type comparer struct{ budget }

// eachEdge visits the edges of a ring whose boxes overlap b.
func (c *comparer) eachEdge(r *ring, b *box, visit func(i int, e edge)) {
	c.eachEdgeBelow(1, r, b, visit)
}

func (c *comparer) eachEdgeBelow(node int, r *ring, b *box, visit func(i int, e edge)) {
	if c.err != nil || r.tree != nil && !r.tree[node].overlaps(b) {
		return
	}
	leaves := max(len(r.tree)/2, 1)
	if node < leaves {
		c.spend(1)
		c.eachEdgeBelow(2*node, r, b, visit)
		c.eachEdgeBelow(2*node+1, r, b, visit)
		return
	}
	first, work := (node-leaves)*edgesPerLeaf, leafWork
	end := min(first+edgesPerLeaf, r.len())
	for i := r.findEdge(first, end, *b); i < end; i = r.findEdge(i+1, end, *b) {
		visit(i, r.edge(i))
		work += pairWork
	}
	c.spend(work)
}

// position is the set of places that a point or a line takes relative to a ring.
type position uint8

const (
	inside position = 1 << iota
	outside
	touching // at single points of a line
	along    // as a whole point, or as a stretch of a line

	crossing = inside | outside
)

func (p position) has(places position) bool { return p&places == places }

// locate returns inside, outside or along.
func (c *comparer) locate(p point, r *ring) position {
	isOnRing := false
	c.eachEdge(r, &box{p, p}, func(_ int, e edge) { isOnRing = isOnRing || r.liesOn(p, &e) })
	if isOnRing {
		return along
	}
	if r.isPoint() || c.err != nil {
		return outside
	}
	isInside, work := r.encloses(p)
	c.spend(work)
	if isInside {
		return inside
	}
	return outside
}

// trace returns the position of the outline of line relative to r. It stops once it has found a crossing.
func (c *comparer) trace(line, r *ring) (found position) {
	c.spend(1)
	if !line.bounds.Intersects(r.bounds) {
		return outside
	}
	if !line.isPoint() {
		for i := 0; i < line.len() && !found.has(crossing) && c.err == nil; i++ {
			found |= c.traceEdge(line.edge(i), r)
		}
	}
	if found == 0 { // The outlines do not meet, so any vertex decides.
		return c.locate(line.edge(0).from, r)
	}
	return found
}

// traceEdge returns the position of an edge that meets the outline of r, and 0 for any other edge.
func (c *comparer) traceEdge(e edge, r *ring) (found position) {
	c.spend(1)
	var cuts []point
	c.eachEdge(r, &e.box, func(_ int, f edge) {
		switch {
		case r.liesOn(f.from, &e):
			found, cuts = found|touching, append(cuts, f.from)
		case r.touch(&e, &f):
			found |= touching
		case r.cross(e.from, e.to, f.from, f.to):
			found |= crossing
		}
	})
	if found != touching {
		return found
	}
	return found | c.tracePieces(e.from, append(cuts, e.to), r)
}

// tracePieces returns the position of an edge that is cut wherever it touches r. No piece can change sides, so its
// midpoint decides.
func (c *comparer) tracePieces(from point, cuts []point, r *ring) (found position) {
	slices.SortFunc(cuts, func(a, b point) int { return cmp.Compare(a.Sub(from).Norm2(), b.Sub(from).Norm2()) })
	for _, to := range cuts {
		if to != from {
			found |= c.locate(r.midpoint(from, to), r)
		}
		from = to
	}
	return found
}

// covers reports whether the area of outer includes that of inner. The outline of inner decides this on the sphere too,
// because no ring encloses more than half of it.
func (c *comparer) covers(outer, inner *ring) bool { return !c.trace(inner, outer).has(outside) }

// overlap reports whether two rings share some area.
func (c *comparer) overlap(a, b *ring) bool {
	return c.trace(a, b)&crossing != outside || c.covers(a, b)
}
