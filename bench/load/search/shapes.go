package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
)

// These workloads query hexagons that are scattered over a region. The first two find those within a larger hexagon, on
// the sphere and on the plane. The third finds those that contain a point.
const (
	withinSpherical = "FT-WITHIN"
	withinFlat      = "FT-WITHIN-FLAT"
	containsPoint   = "FT-CONTAINS"
)

func loadShapes(o Options, seed uint64) (*Corpus, error) {
	const west, south, degrees = 10, 40, 10
	r := rand.New(rand.NewPCG(seed, 0))
	place := func() (x, y float64) { return west + degrees*r.Float64(), south + degrees*r.Float64() }
	spacing := degrees / math.Sqrt(float64(o.Documents))
	c := &Corpus{schema: "area GEOSHAPE SPHERICAL area AS flat GEOSHAPE FLAT", queries: map[string][]query{}}
	for range o.Documents {
		x, y := place()
		c.addDocument("area", hexagon(x, y, spacing))
	}
	add := func(workload, text, shape string) {
		q := newQuery("FT.SEARCH", text, "")
		q.args = append(q.args, "PARAMS", "2", "shape", shape)
		c.queries[workload] = append(c.queries[workload], q)
	}
	for range queryCount {
		x, y := place()
		add(withinSpherical, "@area:[WITHIN $shape]", hexagon(x, y, 4*spacing))
		add(withinFlat, "@flat:[WITHIN $shape]", hexagon(x, y, 4*spacing))
		add(containsPoint, "@area:[CONTAINS $shape]", fmt.Sprintf("POINT(%f %f)", x, y))
	}
	return c, nil
}

func hexagon(x, y, radius float64) string {
	const corners = 6
	vertices := make([]string, corners+1)
	for i := range vertices {
		sin, cos := math.Sincos(2 * math.Pi * float64(i%corners) / corners)
		vertices[i] = fmt.Sprintf("%f %f", x+radius*cos, y+radius*sin)
	}
	return "POLYGON((" + strings.Join(vertices, ",") + "))"
}
