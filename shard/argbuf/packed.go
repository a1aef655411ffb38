package argbuf

import "encoding/binary"

// Packed is words one after the other, each behind its length: many of them in one
// piece of memory, in the form in which they travel.
type Packed []byte

// Add appends the word that parts are together.
func (p Packed) Add(parts ...[]byte) Packed {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	p = binary.AppendUvarint(p, uint64(size))
	for _, part := range parts {
		p = append(p, part...)
	}
	return p
}

// Next returns the first word and those behind it. p must be sound, and not empty.
func (p Packed) Next() (arg []byte, rest Packed) {
	size, at := uint64(p[0]), 1
	if size >= 1<<7 {
		size, at = binary.Uvarint(p)
	}
	end := at + int(size)
	return p[at:end:end], p[end:]
}

// Sound tells whether p, which has come from elsewhere, is whole words.
func (p Packed) Valid() bool {
	for len(p) > 0 {
		size, at := binary.Uvarint(p)
		if at <= 0 || size > uint64(len(p)-at) {
			return false
		}
		p = p[at+int(size):]
	}
	return true
}

// Words returns the words, which are views of p.
func (p Packed) Args() (args [][]byte) {
	for arg := []byte(nil); len(p) > 0; {
		arg, p = p.Next()
		args = append(args, arg)
	}
	return args
}
