package shape

// Relation is a predicate on two shapes.
type Relation uint8

// The relations have the numbers that FT.EXPLAIN prints. A polygon includes its boundary, except that a point on the
// boundary is not within it. Nothing is within a point.
const (
	Contains Relation = iota + 1
	Within
	Disjoint
	Intersects
)

// Holds reports whether a has the relation to b. Both must be valid, and have the same coordinate system.
func (r Relation) Holds(a, b *Shape, meter Meter) (holds bool, err error) {
	c := comparer{budget{meter: meter}}
	switch {
	case !a.shell.bounds.Intersects(b.shell.bounds):
		holds = r == Disjoint
	case r == Contains:
		holds = c.contains(a, b)
	case r == Within:
		holds = c.contains(b, a)
	default:
		holds = c.intersects(a, b) == (r == Intersects)
	}
	return holds, c.err
}

func (c *comparer) contains(outer, inner *Shape) bool {
	if inner.shell.isPoint() {
		return c.trace(&inner.shell, &outer.shell) == inside &&
			!c.anyHole(outer, func(hole *ring) bool { return c.covers(hole, &inner.shell) })
	}
	if outer.shell.isPoint() || !c.covers(&outer.shell, &inner.shell) {
		return false
	}
	return !c.anyHole(outer, func(hole *ring) bool {
		return c.overlap(hole, &inner.shell) && !c.anyHole(inner, func(own *ring) bool { return c.covers(own, hole) })
	})
}

func (c *comparer) intersects(a, b *Shape) bool {
	if a.shell.len() > b.shell.len() { // The larger shell is then searched through its tree.
		a, b = b, a
	}
	if c.startsOutside(a, b) && c.trace(&a.shell, &b.shell) == outside && c.startsOutside(b, a) {
		return false
	}
	return !c.isInHole(a, b) && !c.isInHole(b, a)
}

func (c *comparer) startsOutside(a, b *Shape) bool {
	return c.locate(a.shell.edge(0).from, &b.shell) == outside
}

func (c *comparer) isInHole(inner, outer *Shape) bool {
	return c.anyHole(outer, func(hole *ring) bool { return c.trace(&inner.shell, hole) == inside })
}

func (c *comparer) anyHole(s *Shape, matches func(hole *ring) bool) (found bool) {
	for i := 0; i < len(s.holes) && !found && c.err == nil; i++ {
		found = matches(&s.holes[i])
	}
	return found
}
