package wire

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// ErrMalformed is returned for input that no node of this version could have written.
var ErrMalformed = errors.New("malformed frame")

// reader decodes values from the front of b. After an error it returns zero values.
type reader struct {
	b      []byte
	failed bool
	argBuf [][]byte // backing array for the arguments of steps
}

func (r *reader) uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

// upTo reads a number that must not exceed limit.
func (r *reader) upTo(limit uint64) int {
	v := r.uint()
	if v > limit {
		r.fail()
		return 0
	}
	return int(v)
}

// count reads the number of items that follow, each of which takes at least size bytes. It fails if they cannot fit in
// the remaining input.
func (r *reader) count(size int) int {
	n := r.uint()
	if n > uint64(len(r.b)/size) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.fail()
		return 0
	}
	v := r.b[0]
	r.b = r.b[1:]
	return v
}

func (r *reader) bytes() []byte {
	n := r.count(1)
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

func (r *reader) fail() { r.failed, r.b = true, nil }

// end returns ErrMalformed if any read failed or any input remains.
func (r *reader) end() error {
	if r.failed || len(r.b) > 0 {
		return ErrMalformed
	}
	return nil
}

func appendBytes(dst, b []byte) []byte {
	return bulk.Append(binary.AppendUvarint(dst, uint64(len(b))), b)
}

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}
