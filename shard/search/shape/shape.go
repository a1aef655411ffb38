// Package shape has the points and polygons of GEOSHAPE fields, on a plane or on a sphere.
//
// Libraries parse the text, and locate points relative to edges and rings. The loops over pairs of edges are in this
// package, because they can take quadratic time, and those of the libraries can be neither limited nor interrupted.
package shape

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"unsafe"

	"github.com/peterstace/simplefeatures/geom"
)

const (
	// MaxBytes and MaxVertices bound the time of Parse, which cannot be interrupted.
	MaxBytes    = 1 << 20
	MaxVertices = 1 << 14
	// A coordinate other than 0 must have a magnitude in this range, so that products neither overflow nor underflow.
	minMagnitude, maxMagnitude = 1e-100, 1e100
)

// Error is the reason for which a text is not a valid shape.
type Error string

func (e Error) Error() string { return string(e) }

const (
	errType Error = "unknown geometry type"

	defect          Error = "invalid geometry: Geometry has "
	errFewPoints          = defect + "too few points"
	errCoordinate         = defect + "point(s) with invalid coordinate(s)"
	errDimension          = defect + "wrong topological dimension"
	errAntipodes          = defect + "an edge between antipodal points"
	errSpike              = defect + "spikes"
	errIntersection       = defect + "invalid self-intersections"
	errHoleOutside        = defect + "interior rings defined outside the outer boundary"
	errNestedHoles        = defect + "nested interior rings"
)

var errTooLarge = Error(fmt.Sprintf("a shape is limited to %d vertices and %d bytes", MaxVertices, MaxBytes))

// System is a coordinate system.
type System uint8

const (
	// Spherical coordinates are a longitude and a latitude in degrees. An edge is the shortest arc between its ends,
	// and a ring encloses the smaller part of the sphere.
	Spherical System = iota
	// Flat coordinates are Cartesian.
	Flat
)

// String returns the keyword for s.
func (s System) String() string { return [...]string{Spherical: "SPHERICAL", Flat: "FLAT"}[s] }

// Shape is a point, or a polygon that may have holes. It is immutable.
type Shape struct {
	shell ring
	holes []ring
}

// CountVertices returns the most vertices that Parse can find in a text.
func CountVertices(text []byte) int { return bytes.Count(text, []byte{','}) + 1 }

// ParseWork estimates the work of Parse, in the units of a work.Budget.
func ParseWork(text []byte) int {
	const perShape, perVertex, bytesPerUnit = 40, 16, 4
	return perShape + perVertex*min(CountVertices(text), MaxVertices) + min(len(text), MaxBytes)/bytesPerUnit
}

// Parse reads a shape in well-known text (WKT). A ring may have either direction, and need not be closed. The shape
// must pass Validate before it is compared.
func Parse(text []byte, system System) (*Shape, error) {
	sequences, isPoint, err := readWKT(text)
	if err != nil {
		return nil, err
	}
	s := &Shape{holes: make([]ring, len(sequences)-1)}
	s.shell, err = newRing(sequences[0], system, isPoint)
	for i := 0; i < len(s.holes) && err == nil; i++ {
		s.holes[i], err = newRing(sequences[i+1], system, false)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// readWKT returns the coordinates of a point, or those of each ring of a polygon.
func readWKT(text []byte) (sequences []geom.Sequence, isPoint bool, err error) {
	if len(text) > MaxBytes || CountVertices(text) > MaxVertices {
		return nil, false, errTooLarge
	}
	if !bytes.HasPrefix(text, []byte("POI")) && !bytes.HasPrefix(text, []byte("POL")) {
		return nil, false, errType
	}
	g, err := geom.UnmarshalWKT(string(text), geom.NoValidate{})
	switch {
	case err != nil:
		return nil, false, Error(fmt.Sprintf("Expected a POINT or a POLYGON: %.128s", err))
	case g.CoordinatesType() != geom.DimXY:
		return nil, false, errCoordinate
	case g.IsEmpty():
		return nil, false, errFewPoints
	case g.IsPoint():
		return []geom.Sequence{g.DumpCoordinates()}, true, nil
	}
	return g.MustAsPolygon().Coordinates(), false, nil
}

func isCoordinate(x float64) bool {
	return x == 0 || minMagnitude <= math.Abs(x) && math.Abs(x) <= maxMagnitude
}

// Equal reports whether two shapes have the same vertices in the same order.
func (s *Shape) Equal(other *Shape) bool {
	return s.shell.equal(other.shell) && slices.EqualFunc(s.holes, other.holes, ring.equal)
}

// HeapBytes estimates the memory that the shape refers to.
func (s *Shape) HeapBytes() int {
	total := len(s.holes)*int(unsafe.Sizeof(s.shell)) + s.shell.heapBytes()
	for i := range s.holes {
		total += s.holes[i].heapBytes()
	}
	return total
}
