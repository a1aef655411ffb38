//go:build !amd64

package bitwise

func andVectors(_, _, _ []byte) (n int) { return 0 }

func orVectors(_, _, _ []byte) (n int) { return 0 }

func andNotVectors(_, _, _ []byte) (n int) { return 0 }
