package shape

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/peterstace/simplefeatures/geom"
)

func unlimited(int) error { return nil }

func parseValid(text string, system System) (*Shape, error) {
	s, err := Parse([]byte(text), system)
	if err != nil {
		return nil, err
	}
	return s, s.Validate(unlimited)
}

func mustParse(t *testing.T, text string, system System) *Shape {
	t.Helper()
	s, err := parseValid(text, system)
	if err != nil {
		t.Fatalf("%v %.200s: %v", system, text, err)
	}
	return s
}

func holds(a *Shape, r Relation, b *Shape) bool {
	result, _ := r.Holds(a, b, unlimited)
	return result
}

// finds is like holds, but a must also be found in an index.
func finds(a *Shape, r Relation, b *Shape) (found bool) {
	x := NewIndex()
	x.Add(1, a)
	_ = x.Search(r, b, unlimited, func(uint32) { found = holds(a, r, b) })
	return found
}

// randomShape uses a small grid, so that shapes often share vertices and parts of edges. It may be invalid.
func randomShape(r *rand.Rand) geom.Geometry {
	vertex := func() string { return fmt.Sprint(r.IntN(7), r.IntN(7)) }
	ring := func(n int) string {
		first := vertex()
		text := "(" + first
		for range n - 1 {
			text += "," + vertex()
		}
		return text + "," + first + ")"
	}
	const shell = "POLYGON((0 0,2 0,4 0,6 0,6 3,6 6,4 6,2 6,0 6,0 3,0 0),"
	texts := []string{
		"POINT(" + vertex() + ")", "POLYGON(" + ring(3+r.IntN(4)) + ")", "POLYGON(" + ring(3) + ")",
		shell + ring(4) + ")", shell + ring(3) + "," + ring(3) + ")",
	}
	g, _ := geom.UnmarshalWKT(texts[r.IntN(len(texts))], geom.NoValidate{})
	return g
}

// projections keep lines straight, so they change no relation.
var projections = []struct {
	system  System
	project func(geom.XY) geom.XY
}{
	{Flat, func(p geom.XY) geom.XY { return p }},
	{Flat, func(p geom.XY) geom.XY { return geom.XY{X: p.X/10 - 0.3, Y: p.Y/1000 + 47.1} }},
	{Spherical, func(p geom.XY) geom.XY { return degrees(0.7, 0.3+p.X/1e5, 0.6+p.Y/1e5) }},
	{Spherical, func(p geom.XY) geom.XY { return degrees(-4, p.X-3, p.Y-3) }}, // around the antimeridian
	{Spherical, func(p geom.XY) geom.XY { return degrees(p.X-3, p.Y-3, 2) }},  // around a pole
}

func degrees(x, y, z float64) geom.XY {
	return geom.XY{X: math.Atan2(y, x), Y: math.Atan2(z, math.Hypot(x, y))}.Scale(180 / math.Pi)
}

func TestValidityAgreesWithSimpleFeatures(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 1500 {
		g := randomShape(r)
		want := g.Validate()
		for _, p := range projections {
			_, got := parseValid(g.TransformXY(p.project).AsText(), p.system)
			// Only this package allows holes that divide a polygon, and the library misses nested holes that touch.
			mayDiffer := got == errNestedHoles || got == nil && len(g.Boundary().Dump()) > 1
			if (got == nil) != (want == nil) && !mayDiffer {
				t.Fatalf("%v %s: got %v, want %v", p.system, g.AsText(), got, want)
			}
		}
	}
}

func randomValidShape(r *rand.Rand) geom.Geometry {
	for {
		g := randomShape(r)
		if _, err := parseValid(g.AsText(), Flat); err == nil && g.Validate() == nil {
			return g
		}
	}
}

func TestRelationsAgreeWithSimpleFeatures(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 1500 {
		g, h := randomValidShape(r), randomValidShape(r)
		within, err := geom.Within(g, h)
		if err != nil {
			t.Fatal(err)
		}
		within, meets := within && !h.IsPoint(), geom.Intersects(g, h)
		for i, p := range projections {
			a := mustParse(t, g.TransformXY(p.project).AsText(), p.system)
			b := mustParse(t, h.TransformXY(p.project).AsText(), p.system)
			got := []bool{
				finds(a, Within, b), finds(b, Contains, a), finds(a, Intersects, b), holds(b, Disjoint, a),
				finds(a, Within, a), holds(a, Within, b),
			}
			if want := []bool{within, within, meets, !meets, !g.IsPoint(), within}; !slices.Equal(got, want) {
				t.Fatalf("projection %d of %s and %s: got %v, want %v", i, g.AsText(), h.AsText(), got, want)
			}
		}
	}
}

const square = "POLYGON((0 0,9 0,9 9,0 9)"

var invalidShapes = map[string]error{
	"GEOMETRYCOLLECTION(POINT(1 1))":         errType,
	"POINT EMPTY":                            errFewPoints,
	"POINT Z(1 2 3)":                         errCoordinate,
	"POINT(1e200 1)":                         errCoordinate,
	"POLYGON((0 0,1 1,0 0))":                 errFewPoints,
	"POLYGON((0 0,0 0,0 0,0 0))":             errDimension,
	"POLYGON((0 0,180 0,90 40))":             errAntipodes,
	"POLYGON((1 1,1 9,1 5,5 1))":             errSpike,
	"POLYGON((0 0,4 4,4 0,0 2))":             errIntersection,
	square + ",EMPTY)":                       errFewPoints,
	square + ",(0 0,2 0,1 2))":               errIntersection,
	square + ",(1 1,12 1,1 2))":              errIntersection,
	square + ",(1 1,5 1,1 5),(2 2,7 2,2 7))": errIntersection,
	square + ",(11 1,12 1,11 2))":            errHoleOutside,
	square + ",(2 2,3 2,2 3),(1 1,8 1,1 8))": errNestedHoles,
}

func TestInvalidShapes(t *testing.T) {
	for text, want := range invalidShapes {
		if _, err := parseValid(text, Spherical); err != want {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
	for _, text := range []string{zigzag(MaxVertices), "POINT(1 1)" + strings.Repeat(" ", MaxBytes)} {
		if _, err := Parse([]byte(text), Flat); err != errTooLarge {
			t.Errorf("%.20s: got %v", text, err)
		}
	}
}

// zigzag returns a valid polygon in which the boxes of all edges overlap.
func zigzag(vertices int) string {
	text := []byte("POLYGON((")
	for i := range vertices {
		text = fmt.Appendf(text, "%f %d,", float64(i)/float64(vertices)+float64(i%2*5), i%2*5)
	}
	return string(text) + "9 -1,0 -1))"
}

func TestMeterEndsQuadraticWork(t *testing.T) {
	errStop := errors.New("stop")
	for _, system := range []System{Flat, Spherical} {
		s, err := Parse([]byte(zigzag(MaxVertices-2)), system)
		if err != nil {
			t.Fatal(err)
		}
		spent := 0
		meter := func(units int) error {
			spent += units
			if spent < 1<<20 {
				return nil
			}
			spent = 0
			return errStop
		}
		invalid := s.Validate(meter)
		_, err = Within.Holds(s, s, meter)
		if invalid != errStop || err != errStop || spent > 0 {
			t.Errorf("%v: got %v and %v, and %d units after the end", system, invalid, err, spent)
		}
	}
}

func TestSearchSurvivesChanges(t *testing.T) {
	const n = 5 * scanChunk
	x, p, visits := NewIndex(), mustParse(t, "POINT(1 1)", Flat), make([]int, n)
	for id := range uint32(n) {
		x.Add(id, p)
	}
	var visited []uint32
	removeVisited := func(int) error {
		for _, id := range visited {
			x.Remove(id, p)
			visits[id]++
		}
		visited = nil
		return nil
	}
	err := x.Search(Within, mustParse(t, square+")", Flat), removeVisited, func(id uint32) {
		visited = append(visited, id)
	})
	if err != nil || slices.Min(visits) != 1 || slices.Max(visits) != 1 || x.tree.Len() > 0 {
		t.Errorf("got %v and the visits %v", err, visits)
	}
}

func FuzzShapes(f *testing.F) {
	for text := range invalidShapes {
		f.Add(text, "POINT(0 90)", false)
	}
	f.Add(zigzag(20), square+",(0 0,2 1,1 2))", true)
	f.Add("POLYGON((0 80,120 80,-120 80))", "POLYGON((170 5,-170 5,180 85))", false)
	f.Fuzz(func(t *testing.T, first, second string, isFlat bool) {
		system := Spherical
		if isFlat {
			system = Flat
		}
		a, errA := parseValid(first, system)
		b, errB := parseValid(second, system)
		if errA != nil || errB != nil {
			return
		}
		if !a.Equal(a) || !holds(a, Intersects, a) {
			t.Error("the first shape does not match itself")
		}
		for _, r := range []Relation{Within, Contains, Intersects} {
			if holds(a, r, b) != finds(a, r, b) {
				t.Errorf("an index misses the first shape for relation %d", r)
			}
		}
	})
}
