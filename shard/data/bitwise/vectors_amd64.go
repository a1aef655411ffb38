package bitwise

import "golang.org/x/sys/cpu"

// vectorBlock is the number of bytes that the assembly functions combine in one iteration.
const vectorBlock = 64

// vectorBytes returns how many of n bytes the assembly functions can combine.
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

// The assembly functions combine n bytes. n must be a positive multiple of vectorBlock.

//go:noescape
func andAVX2(dst, a, b *byte, n int)

//go:noescape
func orAVX2(dst, a, b *byte, n int)

//go:noescape
func andNotAVX2(dst, a, b *byte, n int)
