package argbuf

import "encoding/binary"

// Packed is a sequence of length-prefixed arguments in a single buffer. This is also their wire format.
type Packed []byte

// Add appends the concatenation of parts as one argument.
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

// AddOne is like Add with a single part, but faster.
func (p Packed) AddOne(arg []byte) Packed {
	return append(binary.AppendUvarint(p, uint64(len(arg))), arg...)
}

// Next returns the first argument and the remaining ones. p must be valid and not empty.
func (p Packed) Next() (arg []byte, rest Packed) {
	size, at := uint64(p[0]), 1
	if size >= 1<<7 {
		size, at = binary.Uvarint(p)
	}
	end := at + int(size)
	return p[at:end:end], p[end:]
}

// Valid reports whether p, which may come from the network, consists of complete arguments.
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

// Args returns the arguments as views into p.
func (p Packed) Args() (args [][]byte) {
	for arg := []byte(nil); len(p) > 0; {
		arg, p = p.Next()
		args = append(args, arg)
	}
	return args
}
