package bulk

// chunkSize is the number of bytes copied at a time.
const chunkSize = 1 << 20

// Append is like the built-in append, but copies large slices in chunks.
func Append(dst, src []byte) []byte {
	if len(dst)+len(src) > chunkSize {
		return appendLarge(dst, src)
	}
	return append(dst, src...)
}

// appendLarge appends src to dst in chunks.
func appendLarge(dst, src []byte) []byte {
	n := len(dst) + len(src)
	dst = Reserve(dst, len(src))
	Copy(dst[len(dst):n], src)
	return dst[:n]
}

// Copy is like the built-in copy, but copies large slices in chunks. dst and src must not overlap.
func Copy(dst, src []byte) {
	for min(len(dst), len(src)) > chunkSize {
		copyChunk(dst, src)
		dst, src = dst[chunkSize:], src[chunkSize:]
	}
	copy(dst, src)
}

// copyChunk copies one chunk. It must not be inlined, because the function call gives the runtime a preemption point.
//
//go:noinline
func copyChunk(dst, src []byte) { copy(dst[:chunkSize], src) }
