package vector

import (
	"math"
	"math/bits"
)

// MaxProjectionEntries limits the product of a projection's input and output dimensions. The largest matrix occupies
// 64 MiB and takes a few milliseconds to apply.
const MaxProjectionEntries = 1 << 24

// Projection is a matrix that reduces the dimension of vectors. It has one row for each output component, and each
// row is encoded as by AppendFloats.
type Projection []byte

// ProjectionSize returns the length in bytes of a Projection. ok is false if the dimensions are not allowed.
func ProjectionSize(inputDim, outputDim int) (size int, ok bool) {
	entries := inputDim * outputDim
	return entries * floatBytes, 0 < outputDim && outputDim <= MaxDim && 0 < inputDim && inputDim <= MaxDim &&
		entries <= MaxProjectionEntries
}

// NewProjection returns the top left corner of a Hadamard matrix in Sylvester's order, divided by the square root of
// inputDim. The DUMP payloads of Redis 8.8 contain the same matrix, so both servers reduce a vector alike. The
// dimensions must be allowed by ProjectionSize.
func NewProjection(inputDim, outputDim int) Projection {
	scale := 1 / float32(math.Sqrt(float64(inputDim)))
	entries := [2]float32{scale, -scale}
	p := make([]byte, 0, inputDim*outputDim*floatBytes)
	for row := range uint(outputDim) {
		for column := range uint(inputDim) {
			p = appendFloat(p, entries[bits.OnesCount(row&column)%2])
		}
	}
	return p
}

// Apply returns the product of the matrix and a vector of its input dimension.
func (p Projection) Apply(values []float32) []float32 {
	input := AppendFloats(make([]byte, 0, len(values)*floatBytes), values)
	output := make([]float32, len(p)/len(input))
	for i := range output {
		output[i] = dotFloat32(p[i*len(input):][:len(input)], input)
	}
	return output
}
