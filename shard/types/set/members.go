package set

import (
	"strconv"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// Members is a RESP-encoded array of members, as returned by SMEMBERS and by the steps that filter it. It is always
// generated internally, so malformed input panics.
type Members []byte

// maxHeaderBytes is the size of the longest array header: the type byte, the digits and CRLF.
const maxHeaderBytes = 1 + 20 + 2

// Parse returns a Reader for the members. The Reader's Remaining field holds the member count.
func (m Members) Parse() Reader {
	n, offset := parseHeader(m)
	return Reader{Remaining: n, rest: m[offset:]}
}

// Reader iterates over Members.
type Reader struct {
	Remaining int
	rest      []byte
}

// Rest returns the encoded members that have not been read yet, without a header.
func (r *Reader) Rest() []byte { return r.rest }

// Next returns the next member and its encoded form. It must be called only while Remaining is positive.
func (r *Reader) Next() (member, encoded []byte) {
	n, offset := parseHeader(r.rest)
	end := offset + n + 2
	member, encoded = r.rest[offset:offset+n], r.rest[:end]
	r.rest = r.rest[end:]
	r.Remaining--
	return member, encoded
}

// EachChunk splits the members into arrays of at most n members and about maxBytes bytes, and calls f with each. f must
// not retain its argument.
func (m Members) EachChunk(n, maxBytes int, f func(Members)) {
	r, chunk := m.Parse(), []byte(nil)
	if r.Remaining <= n && len(m) <= maxBytes {
		f(m)
		return
	}
	for r.Remaining > 0 {
		start, maxMembers, members := r.rest, min(n, r.Remaining), 0
		for members < maxMembers && len(start)-len(r.rest) < maxBytes {
			r.Next()
			members++
		}
		b := NewBuilder(chunk[:0], members)
		b.AddAll(members, start[:len(start)-len(r.rest)])
		chunk = b.End('*')
		f(chunk)
	}
}

// parseHeader parses the length in the RESP header line at the start of b. It returns the length and the offset of the
// next line.
func parseHeader(b []byte) (n, offset int) {
	for offset = 1; b[offset] != '\r'; offset++ {
		n = n*10 + int(b[offset]-'0')
	}
	return n, offset + 2
}

// Builder builds an array of members whose count is not known in advance.
type Builder struct {
	Len   int
	buf   []byte
	start int // offset of the header in buf
	head  int // bytes reserved for the header
}

// NewBuilder returns a Builder that appends an array of at most limit members to dst.
func NewBuilder(dst []byte, limit int) Builder {
	b := Builder{start: len(dst)}
	b.head = 1 + digitCount(limit) + 2
	b.buf = append(dst, zeros[:b.head]...)
	return b
}

var zeros [maxHeaderBytes]byte

// Add appends one encoded member.
func (b *Builder) Add(encoded []byte) {
	b.buf = bulk.Append(b.buf, encoded)
	b.Len++
}

// AddAll appends n encoded members.
func (b *Builder) AddAll(n int, encoded []byte) {
	b.buf = bulk.Append(b.buf, encoded)
	b.Len += n
}

// Bytes returns the array built so far, including the space reserved for its header. Offsets into it are valid until
// End is called.
func (b *Builder) Bytes() []byte { return b.buf[b.start:] }

// End writes the header and returns the buffer that was passed to NewBuilder, with the array appended. kind is the RESP
// type byte, '*' or '~'.
func (b *Builder) End(kind byte) []byte {
	body := b.buf[b.start+b.head:]
	head := append(b.buf[:b.start], kind)
	head = strconv.AppendInt(head, int64(b.Len), 10)
	head = append(head, '\r', '\n')
	if len(head)-b.start == b.head {
		return b.buf
	}
	return append(head, body...) // the header is shorter than reserved, so the body shifts down
}

func digitCount(n int) int {
	d := 1
	for ; n >= 10; n /= 10 {
		d++
	}
	return d
}
