package hll

import (
	"fmt"
	"strings"
)

// Describe formats the runs of a sparse sketch as PFDEBUG DECODE does: "z:n" and "Z:n" mean n zero registers, and
// "v:x,n" means n registers with value x.
func Describe(h []byte) string {
	var b strings.Builder
	for p := headerSize; p < len(h); {
		r := runAt(h, p)
		switch {
		case r.value > 0:
			fmt.Fprintf(&b, "v:%d,%d ", r.value, r.len)
		case r.size == 1:
			fmt.Fprintf(&b, "z:%d ", r.len)
		default:
			fmt.Fprintf(&b, "Z:%d ", r.len)
		}
		p += r.size
	}
	return strings.TrimSuffix(b.String(), " ")
}
