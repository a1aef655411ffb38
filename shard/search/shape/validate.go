package shape

import "cmp"

// Validate checks that no ring meets itself, and that the holes are inside the shell and outside each other. Different
// rings may touch at points. The error is an Error, unless it comes from the meter.
func (s *Shape) Validate(meter Meter) error {
	if s.shell.isPoint() {
		return nil
	}
	c := comparer{budget{meter: meter}}
	c.checkRing(&s.shell)
	for i := 0; i < len(s.holes) && c.err == nil; i++ {
		hole := &s.holes[i]
		c.checkRing(hole)
		c.checkSide(hole, &s.shell, inside, errHoleOutside)
		for j := 0; j < len(s.holes) && c.err == nil; j++ {
			if j != i {
				c.checkSide(hole, &s.holes[j], outside, errNestedHoles)
			}
		}
	}
	return c.err
}

func (c *comparer) fail(err error) { c.err = cmp.Or(c.err, err) }

// checkRing compares consecutive edges, which share a vertex, and then all other pairs.
func (c *comparer) checkRing(r *ring) {
	n := r.len()
	for i := 0; i < n && c.err == nil; i++ {
		c.spend(1)
		if e, next := r.edge(i), r.edge((i+1)%n); r.liesOn(next.to, &e) || r.liesOn(e.from, &next) {
			c.fail(errSpike)
		}
	}
	for i := 0; i < n && c.err == nil; i++ {
		e := r.edge(i)
		c.eachEdge(r, &e.box, func(j int, f edge) {
			if 1 < j-i && j-i < n-1 && (r.touch(&e, &f) || r.cross(e.from, e.to, f.from, f.to)) {
				c.fail(errIntersection)
			}
		})
	}
}

func (c *comparer) checkSide(hole, r *ring, want position, otherwise error) {
	found := c.trace(hole, r)
	if found.has(crossing) || found.has(along) {
		c.fail(errIntersection)
	} else if !found.has(want) {
		c.fail(otherwise)
	}
}
