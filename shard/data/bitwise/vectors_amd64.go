package bitwise

import "golang.org/x/sys/cpu"

// vectorBlock is the number of bytes that the assembly functions process in one iteration. The exception is
// countAVX2, which processes countBlock bytes.
const vectorBlock, countBlock = 64, 512

// vectorBytes returns how many of n bytes the assembly functions can process.
func vectorBytes(n int) int {
	if !cpu.X86.HasAVX2 {
		return 0
	}
	return n &^ (vectorBlock - 1)
}

// The following functions combine a prefix of their arguments, which have equal lengths, and return its length.

func andVectors(dst, a, b []byte) (n int) {
	if n = vectorBytes(len(dst)); n > 0 {
		andAVX2(&dst[0], &a[0], &b[0], n)
	}
	return n
}

func orVectors(dst, a, b []byte) (n int) {
	if n = vectorBytes(len(dst)); n > 0 {
		orAVX2(&dst[0], &a[0], &b[0], n)
	}
	return n
}

func andNotVectors(dst, a, b []byte) (n int) {
	if n = vectorBytes(len(dst)); n > 0 {
		andNotAVX2(&dst[0], &a[0], &b[0], n)
	}
	return n
}

// countVectors returns the number of set bits in the first n bytes of s.
func countVectors(s []byte) (count, n int) {
	if n = vectorBytes(len(s)) &^ (countBlock - 1); n > 0 {
		count = countAVX2(&s[0], n)
	}
	return count, n
}

// spanVectors returns the length of a prefix of s whose bytes all equal b.
func spanVectors(s []byte, b byte) int {
	if n := vectorBytes(len(s)); n > 0 {
		return spanAVX2(&s[0], n, b)
	}
	return 0
}

// The assembly functions process n bytes. n must be a positive multiple of their block size.

//go:noescape
func andAVX2(dst, a, b *byte, n int)

//go:noescape
func orAVX2(dst, a, b *byte, n int)

//go:noescape
func andNotAVX2(dst, a, b *byte, n int)

//go:noescape
func countAVX2(s *byte, n int) int

// spanAVX2 returns the offset of the first block that has a byte other than b, or n if there is none.
//
//go:noescape
func spanAVX2(s *byte, n int, b byte) int
