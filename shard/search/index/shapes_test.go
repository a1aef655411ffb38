package index

import (
	"fmt"
	"math"
	"math/cmplx"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/shape"
)

func TestMovingAShapeWithinItsCellsMakesAnEntry(t *testing.T) {
	x := newTestIndex(t, "SCHEMA s GEOSHAPE FLAT")
	record := func(text string) *Record { return x.analyze("key", document.NewHash("s", text)) }
	id := x.insert(record("POLYGON((0 0,9 0,4 9))"))
	if !x.Equal(id, record("POLYGON((0 0, 9 0, 4 9, 0 0))")) || x.Equal(id, record("POLYGON((0 0,9 0,5 9))")) {
		t.Error("entries are not compared by their vertices")
	}
	x.Remove(id)
	if size := x.Size(); size != (Size{}) {
		t.Errorf("the empty index has the size %+v", size)
	}
}

func TestWorkForTheShapesOfADocumentIsLimited(t *testing.T) {
	for _, c := range []struct {
		name, schema string
		spikes       float64
		fits         bool
	}{
		{"a circle", "s GEOSHAPE", 0, true},
		{"a star", "s GEOSHAPE", 50, false},
		{"a circle in several fields", "s GEOSHAPE s AS a GEOSHAPE s AS b GEOSHAPE", 0, false},
	} {
		vertices := make([]string, shape.MaxVertices)
		for i := range vertices {
			p := cmplx.Rect(1+c.spikes*float64(i%2), 2*math.Pi*float64(i)/shape.MaxVertices)
			vertices[i] = fmt.Sprintf("%f %f", real(p), imag(p))
		}
		doc := document.NewHash("s", "POLYGON(("+strings.Join(vertices, ",")+"))")
		_, err := Analyze(newTestIndex(t, "SCHEMA "+c.schema).def, "key", doc)
		if (err == nil) != c.fits || err != nil && !strings.Contains(err.Error(), "too much work") {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}
