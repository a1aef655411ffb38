package jsondoc

import (
	"encoding/binary"
	"math"
)

// Format is the way in which an array stores its elements. An array that consists only of floats is stored as Float64,
// unless it has been given a narrower format, as with the FPHA option of JSON.SET.
type Format byte

// The formats. Float16 is the binary16 format of IEEE 754, and BFloat16 is the upper half of a Float32.
const (
	Mixed Format = iota // entries with tags
	Float16
	BFloat16
	Float32
	Float64
)

var formatWidths = [formatMask + 1]int{Float16: 2, BFloat16: 2, Float32: 4, Float64: 8}

// width returns the size of an element, or 0 if that varies.
func (f Format) width() int { return formatWidths[f&formatMask] }

// formatOf returns the format in the layout of a container. That of an object is Mixed.
func formatOf(layout byte) Format { return Format(layout & formatMask) }

// IsNarrow reports whether f has fewer numbers than Float64.
func (f Format) IsNarrow() bool { return f != Mixed && f != Float64 }

// String returns the name that RedisJSON's errors use.
func (f Format) String() string { return [...]string{"mixed", "F16", "BF16", "F32", "F64"}[f] }

// wider returns the next format that can hold every number of f.
func (f Format) wider() Format { return max(f+1, Float32) }

// The parameters of Float16 and BFloat16: the stored bits of the significand, the exponent of the least normal number,
// and the greatest number.
const (
	float16Bits, float16MinExponent, float16Max    = 10, -14, 0x1.ffcp15
	bfloat16Bits, bfloat16MinExponent, bfloat16Max = 7, -126, 0x1.fep127

	float16Sign = 1 << 15
)

// Round returns the number of format f that is nearest to x. The result is infinite if x is too large. Mixed has the
// numbers of Float64.
func (f Format) Round(x float64) float64 {
	switch f {
	case Float16:
		return roundToBits(x, float16Bits, float16MinExponent, float16Max)
	case BFloat16:
		return roundToBits(x, bfloat16Bits, bfloat16MinExponent, bfloat16Max)
	case Float32:
		return float64(float32(x))
	}
	return x
}

func roundToBits(x float64, bits, minExponent int, greatest float64) float64 {
	_, exponent := math.Frexp(x)
	unit := max(exponent-1, minExponent) - bits
	if x = math.Ldexp(math.RoundToEven(math.Ldexp(x, -unit)), unit); math.Abs(x) > greatest {
		return math.Copysign(math.Inf(1), x)
	}
	return x
}

// decode returns the number with which b begins.
func (f Format) decode(b []byte) float64 {
	switch f {
	case Float16:
		return fromFloat16(binary.LittleEndian.Uint16(b))
	case BFloat16:
		return float64(math.Float32frombits(uint32(binary.LittleEndian.Uint16(b)) << 16))
	case Float32:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(b))
}

// append appends x, which must be a number of format f.
func (f Format) append(dst []byte, x float64) []byte {
	switch f {
	case Float16:
		return binary.LittleEndian.AppendUint16(dst, toFloat16(x))
	case BFloat16:
		return binary.LittleEndian.AppendUint16(dst, uint16(math.Float32bits(float32(x))>>16))
	case Float32:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(x)))
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(x))
}

// float16Scale is the factor between a Float16 and the Float32 that has the same bits in its exponent and significand.
// It is two to the power of the difference between their biases, and also applies to subnormal numbers.
const (
	float16Scale = 0x1p112
	float16Shift = 23 - float16Bits
)

// fromFloat16 returns an infinity for any bits that are not a finite number.
func fromFloat16(bits uint16) float64 {
	x := float64(math.Float32frombits(uint32(bits&^float16Sign)<<float16Shift)) * float16Scale
	if x > float16Max {
		x = math.Inf(1)
	}
	if bits&float16Sign != 0 {
		return -x
	}
	return x
}

func toFloat16(x float64) uint16 {
	bits := uint16(math.Float32bits(float32(math.Abs(x)/float16Scale)) >> float16Shift)
	if math.Signbit(x) {
		return bits | float16Sign
	}
	return bits
}

// IsFinite reports whether JSON can express x.
func IsFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }
