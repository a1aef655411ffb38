package hll

// Register returns a register of a dense sketch.
func Register(h []byte, index int) uint8 {
	at, shift := headerSize+index*6/8, index*6%8
	v := h[at] >> shift
	if shift > 2 {
		v |= h[at+1] << (8 - shift)
	}
	return v & 63
}

// Unpack returns all registers of a dense sketch.
func Unpack(h []byte) []uint8 {
	values := make([]uint8, registers)
	for i := range values {
		values[i] = Register(h, i)
	}
	return values
}

// RegisterBytes returns the byte range [from, to) of a dense sketch that holds the given register.
func RegisterBytes(index int) (from, to int) {
	from = headerSize + index*6/8
	if index*6%8 > 2 {
		return from, from + 2
	}
	return from, from + 1
}

// SetRegister sets a register of a dense sketch.
func SetRegister(h []byte, index int, value uint8) {
	at, shift := headerSize+index*6/8, index*6%8
	h[at] = h[at]&^(63<<shift) | value<<shift
	if shift > 2 {
		h[at+1] = h[at+1]&^(63>>(8-shift)) | value>>(8-shift)
	}
}

// ToDense returns a dense sketch with the same registers and cached count as h. If h is already dense, it returns h
// itself.
func ToDense(h []byte) ([]byte, error) {
	if IsDense(h) {
		return h, nil
	}
	d := make([]byte, DenseSize)
	copy(d, h[:headerSize])
	d[encodingAt] = dense
	index := 0
	for p := headerSize; p < len(h); {
		r := runAt(h, p)
		if index+r.len > registers {
			return nil, ErrCorrupted
		}
		if r.value > 0 {
			for i := index; i < index+r.len; i++ {
				SetRegister(d, i, r.value)
			}
		}
		index += r.len
		p += r.size
	}
	if index != registers {
		return nil, ErrCorrupted
	}
	return d, nil
}
