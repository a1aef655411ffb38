package vector

import "golang.org/x/sys/cpu"

var hasAVX2 = cpu.X86.HasAVX2 && cpu.X86.HasFMA

// The assembly functions read n bytes from both arguments. n must be a positive multiple of their block size.
const (
	float32Block = 64
	int8Block    = 32
)

//go:noescape
func dotFloat32AVX2(x, y *byte, n int) float32

//go:noescape
func dotInt8AVX2(x, y *byte, n int) int32

func dotFloat32(x, y []byte) float32 {
	n := len(x) &^ (float32Block - 1)
	if n == 0 || !hasAVX2 {
		return portableDotFloat32(x, y)
	}
	sum := dotFloat32AVX2(&x[0], &y[:n][0], n)
	if n < len(x) {
		sum += portableDotFloat32(x[n:], y[n:])
	}
	return sum
}

func dotInt8(x, y []byte) int32 {
	n := len(x) &^ (int8Block - 1)
	if n == 0 || !hasAVX2 {
		return portableDotInt8(x, y)
	}
	sum := dotInt8AVX2(&x[0], &y[:n][0], n)
	if n < len(x) {
		sum += portableDotInt8(x[n:], y[n:])
	}
	return sum
}
