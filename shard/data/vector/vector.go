// Package vector encodes vectors and measures the distances between them. A Space describes the vectors of a vector
// set, and a Format those of a search index.
//
// In a Space, a vector is scaled to length 1 and then quantized. Its original length is kept, so that the input can be
// reconstructed approximately. The components have the same encoding as in Redis 8, which shows them in the reply to
// VEMB RAW and in DUMP payloads. The order of the floating-point operations was found by experiment. Explicit
// conversions keep the compiler from fusing them, so that an input has the same encoding on every processor.
package vector

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// Quantization selects the encoding of a component. The values are stored, and so must never change.
type Quantization uint8

// The quantizations.
const (
	Float32 Quantization = iota // 4 bytes, little-endian
	Int8                        // a signed byte, in units of Vector.Range / 127
	Binary                      // a bit that is set for a positive component, in little-endian words of 64 bits
)

const (
	// MaxDim is the maximum number of dimensions of a vector. At this size, the dot product of two vectors with 8-bit
	// components still fits in an int32.
	MaxDim = 1 << 16
	// MaxDistance is the distance between vectors that point in opposite directions.
	MaxDistance = 2

	floatBytes  = 4
	headerBytes = 2 * floatBytes
	int8Steps   = 127
	wordBits    = 64
)

// Vector is an encoded vector. In a Space, which its methods require, it consists of the norm, the range and the
// components.
type Vector []byte

// Assemble appends the vector that has the given parts to dst.
func Assemble(dst []byte, norm, valueRange float32, components []byte) Vector {
	return append(appendFloat(appendFloat(dst, norm), valueRange), components...)
}

// Norm returns the length that the vector had before it was normalized.
func (v Vector) Norm() float32 { return floatAt(v, 0) }

// Range returns the largest magnitude among the normalized components. It is meaningful only for Int8.
func (v Vector) Range() float32 { return floatAt(v, 1) }

// Components returns a view of the normalized and quantized components.
func (v Vector) Components() []byte { return v[headerBytes:] }

// Space describes vectors that can be compared with each other. Its methods require vectors of Size bytes.
type Space struct {
	Quantization Quantization
	Dim          int // the number of components
}

// Valid reports whether the quantization is known and the dimension is between 1 and MaxDim.
func (s Space) Valid() bool { return s.Quantization <= Binary && 0 < s.Dim && s.Dim <= MaxDim }

// Size returns the length of a Vector in bytes.
func (s Space) Size() int {
	switch s.Quantization {
	case Float32:
		return headerBytes + s.Dim*floatBytes
	case Int8:
		return headerBytes + s.Dim
	default:
		return headerBytes + (s.Dim+wordBits-1)/wordBits*(wordBits/8)
	}
}

// Encode returns a new Vector for Dim values. It overwrites the values with their normalized form.
func (s Space) Encode(values []float32) Vector {
	norm, largest := normOf(values), float32(0)
	for i := range values {
		values[i] /= norm
		if magnitude := float32(math.Abs(float64(values[i]))); magnitude > largest {
			largest = magnitude
		}
	}
	v := Assemble(make([]byte, 0, s.Size()), norm, largest, nil)[:s.Size()]
	switch components := v.Components(); s.Quantization {
	case Float32:
		AppendFloats(components[:0], values)
	case Int8:
		quantizeInt8(components, values, int8Steps/largest)
	default:
		for i, x := range values {
			if x > 0 {
				components[i/8] |= 1 << (i % 8)
			}
		}
	}
	return v
}

// normOf returns the Euclidean length of a vector, or 1 if that is 0.
func normOf(x []float32) float32 {
	var sum float32
	for ; len(x) >= 4; x = x[4:] {
		sum += float32(x[0]*x[0]) + float32(x[1]*x[1]) + float32(x[2]*x[2]) + float32(x[3]*x[3])
	}
	for _, last := range x {
		sum += float32(last * last)
	}
	if sum == 0 {
		return 1
	}
	return float32(math.Sqrt(float64(sum)))
}

// quantizeInt8 rounds the scaled values half away from zero. A component that is not finite stays 0.
func quantizeInt8(dst []byte, values []float32, scale float32) {
	for i, x := range values {
		if scaled := float64(float32(x * scale)); math.Abs(scaled) <= int8Steps+1 {
			dst[i] = byte(int8(scaled + math.Copysign(0.5, scaled)))
		}
	}
}

// Decode appends the approximate values of v to dst. The values of a Binary vector are 1 and -1.
func (s Space) Decode(dst []float32, v Vector) []float32 {
	components, norm, valueRange := v.Components(), v.Norm(), v.Range()
	dst = slices.Grow(dst, s.Dim)
	for i := range s.Dim {
		switch s.Quantization {
		case Float32:
			dst = append(dst, floatAt(components, i)*norm)
		case Int8:
			dst = append(dst, float32(int8(components[i]))*valueRange/int8Steps*norm)
		default:
			dst = append(dst, float32(components[i/8]>>(i%8)&1)*2-1)
		}
	}
	return dst
}

// Distance returns 1 minus the cosine of the angle between a and b. For Binary vectors it is proportional to the
// Hamming distance instead. The result is always between 0 and MaxDistance, even if a component is not a number.
func (s Space) Distance(a, b Vector) float32 {
	var d float32
	switch x, y := a.Components(), b[headerBytes:len(a)]; s.Quantization {
	case Float32:
		d = 1 - dotFloat32(x, y)
	case Int8:
		d = 1 - float32(float32(dotInt8(x, y))*((a.Range()/int8Steps)*(b.Range()/int8Steps)))
	default:
		d = float32(hamming(x, y)) * MaxDistance / float32(s.Dim)
	}
	switch {
	case d <= 0:
		return 0
	case d < MaxDistance:
		return d
	}
	return MaxDistance
}

// Coincide reports whether two vectors that have the given distance are duplicates.
func (Space) Coincide(_, _ Vector, distance float32) bool { return distance == 0 }

func hamming(x, y []byte) (n int) {
	for ; len(x) >= 8 && len(y) >= 8; x, y = x[8:], y[8:] {
		n += bits.OnesCount64(binary.LittleEndian.Uint64(x) ^ binary.LittleEndian.Uint64(y))
	}
	return n
}

// AppendFloats appends values to dst as little-endian numbers of 4 bytes.
func AppendFloats(dst []byte, values []float32) []byte {
	for _, x := range values {
		dst = appendFloat(dst, x)
	}
	return dst
}

// ParseFloats is the inverse of AppendFloats. ok is false unless encoded holds between 1 and MaxDim whole numbers.
func ParseFloats(encoded []byte) (values []float32, ok bool) {
	if len(encoded) == 0 || len(encoded) > MaxDim*floatBytes || len(encoded)%floatBytes != 0 {
		return nil, false
	}
	values = make([]float32, len(encoded)/floatBytes)
	for i := range values {
		values[i] = floatAt(encoded, i)
	}
	return values, true
}

func appendFloat(dst []byte, x float32) []byte {
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(x))
}

func floatAt(b []byte, i int) float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(b[i*floatBytes:]))
}
