package vector

import "math"

// Metric is a definition of distance.
type Metric uint8

// The metrics.
const (
	L2           Metric = iota // the square of the Euclidean distance
	InnerProduct               // 1 minus the dot product, which can be negative
	Cosine                     // 1 minus the cosine of the angle, or 1 if a vector has no direction
)

// Format describes vectors that are not quantized. Such a Vector consists of its components. For Cosine, floating-point
// components are normalized, and integers are followed by their norm. For InnerProduct, the norm always follows.
type Format struct {
	Element Element
	Metric  Metric
	Dim     int // the number of components, between 1 and MaxDim
}

// BlobSize returns the length in bytes of a blob, which is the sequence of components that a client sends.
func (f Format) BlobSize() int { return f.Dim * f.Element.Size() }

// Size returns the length of a Vector in bytes.
func (f Format) Size() int {
	if f.hasNorm() {
		return f.BlobSize() + floatBytes
	}
	return f.BlobSize()
}

func (f Format) hasNorm() bool {
	return f.Metric == InnerProduct || f.Metric == Cosine && f.Element.IsInteger()
}

// Append appends the Vector for a blob of BlobSize bytes to dst.
func (f Format) Append(dst, blob []byte) []byte {
	if f.Metric == L2 {
		return append(dst, blob...)
	}
	e, norm := f.Element, f.norm(blob)
	if f.hasNorm() {
		return appendFloat(append(dst, blob...), float32(norm))
	}
	if e == ElementFloat32 { // This loop has the same results as the next, but makes no calls.
		for i := range f.Dim {
			dst = appendFloat(dst, float32(float64(floatAt(blob, i))/norm))
		}
		return dst
	}
	for i := 0; i < len(blob); i += e.Size() {
		dst = e.Append(dst, e.first(blob[i:])/norm)
	}
	return dst
}

// norm returns the Euclidean length of a blob, or 1 if that is 0.
func (f Format) norm(blob []byte) float64 {
	sum := f.Element.sumOfSquares(blob)
	if sum == 0 {
		return 1
	}
	return f.Element.Round(math.Sqrt(sum))
}

// Distance returns the distance between two vectors. It returns +Inf instead of NaN, so that distances are ordered.
func (f Format) Distance(a, b Vector) float64 {
	switch e, n := f.Element, f.BlobSize(); {
	case f.Metric == L2:
		return f.ordered(e.squaredDistance(a, b))
	case f.Metric == Cosine && e.IsInteger():
		norms := floatAt(a[n:], 0) * floatAt(b[n:], 0)
		return f.ordered(1 - float64(float32(e.dot(a[:n], b[:n]))/norms))
	default:
		return f.ordered(1 - e.Round(e.dot(a[:n], b[:n])))
	}
}

// InvertedDistance returns the L2 distance that two vectors for InnerProduct have once each is divided by the square of
// its norm. See Zhou, Tan, Xu and Li, "Möbius transformation for fast inner product search on graph", 2019.
func (f Format) InvertedDistance(a, b Vector) float64 {
	n := f.BlobSize()
	norms := float64(floatAt(a[n:], 0)) * float64(floatAt(b[n:], 0))
	return f.ordered(f.Element.squaredDistance(a[:n], b[:n]) / (norms * norms))
}

func (f Format) ordered(distance float64) float64 {
	if math.IsNaN(distance) {
		return math.Inf(1)
	}
	return f.Element.Round(distance)
}
