package bulk

// piece is how many bytes are copied at once.
const chunkSize = 1 << 20

// Append is append.
func Append(dst, src []byte) []byte {
	if len(dst)+len(src) > chunkSize {
		return appendLarge(dst, src)
	}
	return append(dst, src...)
}

// appendLarge leaves room for a piece more, so that a few bytes behind a large value do not make it move again.
func appendLarge(dst, src []byte) []byte {
	n := len(dst) + len(src)
	if n > cap(dst) {
		larger := make([]byte, len(dst), max(n+chunkSize, len(dst)+len(dst)/2))
		Copy(larger, dst)
		dst = larger
	}
	Copy(dst[len(dst):n], src)
	return dst[:n]
}

// Copy is copy for bytes that do not overlap.
func Copy(dst, src []byte) {
	for min(len(dst), len(src)) > chunkSize {
		copyChunk(dst, src)
		dst, src = dst[chunkSize:], src[chunkSize:]
	}
	copy(dst, src)
}

// copyPiece is a function of its own, as the runtime can stop a goroutine where one begins.
//
//go:noinline
func copyChunk(dst, src []byte) { copy(dst[:chunkSize], src) }
