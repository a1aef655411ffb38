package vector

import (
	"encoding/binary"
	"math"

	"github.com/x448/float16"
)

// Element is the type of the components in a Format. All types are little-endian.
type Element uint8

// The element types.
const (
	ElementFloat32 Element = iota
	ElementFloat64
	ElementFloat16  // binary16 of IEEE 754
	ElementBFloat16 // the upper half of a float32
	ElementInt8
	ElementUint8
)

var elementSizes = [...]int{
	ElementFloat32: 4, ElementFloat64: 8, ElementFloat16: 2, ElementBFloat16: 2, ElementInt8: 1, ElementUint8: 1,
}

// Size returns the length of a component in bytes.
func (e Element) Size() int { return elementSizes[e] }

// IsInteger reports whether the components are whole numbers.
func (e Element) IsInteger() bool { return e >= ElementInt8 }

// Append appends x as a component. A floating-point type rounds it, and an integer type keeps its lowest byte.
func (e Element) Append(dst []byte, x float64) []byte {
	switch e {
	case ElementFloat32:
		return appendFloat(dst, float32(x))
	case ElementFloat64:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(x))
	case ElementFloat16:
		return binary.LittleEndian.AppendUint16(dst, float16.Fromfloat32(float32(x)).Bits())
	case ElementBFloat16:
		bits := math.Float32bits(float32(x))
		return binary.LittleEndian.AppendUint16(dst, uint16((bits+0x7fff+bits>>16&1)>>16)) // Ties round to even.
	}
	if x >= 1<<63 { // The conversion would depend on the processor.
		return append(dst, 0)
	}
	return append(dst, byte(int64(x)))
}

// first returns the component with which b begins.
func (e Element) first(b []byte) float64 {
	switch e {
	case ElementFloat32:
		return float64(floatAt(b, 0))
	case ElementFloat64:
		return math.Float64frombits(binary.LittleEndian.Uint64(b))
	case ElementFloat16:
		return float64(float16.Frombits(binary.LittleEndian.Uint16(b)).Float32())
	case ElementBFloat16:
		return float64(math.Float32frombits(uint32(binary.LittleEndian.Uint16(b)) << 16))
	case ElementInt8:
		return float64(int8(b[0]))
	}
	return float64(b[0])
}

// sumOfSquares adds in 64 bits, because the square of a float32 can overflow.
func (e Element) sumOfSquares(blob []byte) (sum float64) {
	if e == ElementFloat32 {
		for i := range len(blob) / floatBytes {
			x := float64(floatAt(blob, i))
			sum += float64(x * x)
		}
		return sum
	}
	for i := 0; i < len(blob); i += e.Size() {
		x := e.first(blob[i:])
		sum += float64(x * x)
	}
	return sum
}

// Round rounds x to the precision of distances, which is 32 bits for all types but one.
func (e Element) Round(x float64) float64 {
	if e == ElementFloat64 {
		return x
	}
	return float64(float32(x))
}
