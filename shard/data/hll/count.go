package hll

import (
	"encoding/binary"
	"math"
)

// Count returns the estimated cardinality of the sketch h.
func Count(h []byte) (int64, error) {
	var histogram [64]int
	if IsDense(h) {
		countDense(h[headerSize:], &histogram)
		return estimate(&histogram), nil
	}
	index := 0
	for p := headerSize; p < len(h); {
		run := runAt(h, p)
		histogram[run.value] += run.len
		index += run.len
		p += run.size
	}
	if index != registers {
		return 0, ErrCorrupted
	}
	return estimate(&histogram), nil
}

// countDense adds the values of packed registers to a histogram. Most registers have one of a few values, so it counts
// neighbors in separate tables, in which their increments do not wait for each other.
func countDense(b []byte, histogram *[64]int) {
	var counts [4][64]uint32
	for ; len(b) >= 6; b = b[6:] {
		w := uint64(binary.LittleEndian.Uint32(b)) | uint64(binary.LittleEndian.Uint16(b[4:]))<<32
		counts[0][w&63]++
		counts[1][w>>6&63]++
		counts[2][w>>12&63]++
		counts[3][w>>18&63]++
		counts[0][w>>24&63]++
		counts[1][w>>30&63]++
		counts[2][w>>36&63]++
		counts[3][w>>42&63]++
	}
	for v := range histogram {
		histogram[v] += int(counts[0][v] + counts[1][v] + counts[2][v] + counts[3][v])
	}
}

// estimate computes the cardinality from a histogram of register values. Values above maxCount occur only in forged
// sketches and are ignored.
func estimate(histogram *[64]int) int64 {
	const m = float64(registers)
	z := m * tau(float64((m-float64(histogram[maxCount]))/m))
	for v := hashBits; v >= 1; v-- {
		z = (z + float64(histogram[v])) * 0.5
	}
	z += float64(m * sigma(float64(histogram[0])/m))
	n := math.Round(float64(0.5/math.Ln2*m*m) / z)
	if n >= math.MaxInt64 {
		return math.MinInt64 // the result of the overflowing conversion in Redis
	}
	return int64(n)
}

// sigma and tau are named as in Ertl's paper. The explicit float64 conversions prevent fused multiply-add, so that all
// processors compute the same result.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	for y, z := 1.0, x; ; y += y {
		x *= x
		prev := z
		if z += float64(x * y); z == prev {
			return z
		}
	}
}

func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	for y, z := 1.0, 1-x; ; {
		x = math.Sqrt(x)
		prev := z
		y *= 0.5
		if z -= float64(float64((1-x)*(1-x)) * y); z == prev {
			return z / 3
		}
	}
}
