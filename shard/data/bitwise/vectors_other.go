//go:build !amd64

package bitwise

func andVectors(_, _, _ []byte) (n int) { return 0 }

func orVectors(_, _, _ []byte) (n int) { return 0 }

func andNotVectors(_, _, _ []byte) (n int) { return 0 }

func countVectors(_ []byte) (count, n int) { return 0, 0 }

func spanVectors(_ []byte, _ byte) int { return 0 }
