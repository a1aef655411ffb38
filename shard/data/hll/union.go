package hll

import "encoding/binary"

// Union accumulates the union of several sketches. The zero value is an empty union.
type Union struct {
	Scratch []byte // optional buffer for the registers, with a capacity of DenseSize

	sketch   []byte // a dense sketch, or nil before the first call of Add
	anyDense bool   // at least one of the added sketches was dense
}

// Add raises each register to at least its value in the sketch h. It does not retain h.
func (u *Union) Add(h []byte) (err error) {
	u.anyDense = u.anyDense || IsDense(h)
	switch {
	case u.sketch != nil:
		e := Edit{Bytes: u.sketch, Copied: true}
		return e.Merge(h)
	case IsDense(h):
		u.sketch = append(u.Scratch[:0], h...)
	default:
		u.sketch, err = ToDense(h)
	}
	return err
}

// Count returns the estimated cardinality of the union.
func (u *Union) Count() int64 {
	if u.sketch == nil {
		return 0
	}
	n, _ := Count(u.sketch) // A dense sketch cannot be corrupt.
	return n
}

// Sketch returns the union as an argument for Edit.Merge. It is dense if one of the added sketches was. Otherwise it is
// sparse, however long that makes it. Its cached count is meaningless, and it is valid until the next call of Add.
func (u *Union) Sketch() []byte {
	switch {
	case u.sketch == nil:
		return New()
	case u.anyDense:
		return u.sketch
	}
	return toSparse(u.sketch)
}

// toSparse encodes the registers of a dense sketch as runs. No register may exceed maxValue.
func toSparse(d []byte) []byte {
	h, encoded := New()[:headerSize], 0
	for i := 0; i < registers; {
		if at := headerSize + i/4*3; d[at]|d[at+1]|d[at+2] == 0 { // Three bytes hold four registers.
			i = i/4*4 + 4
			continue
		}
		value, n := Register(d, i), 1
		if value > 0 {
			for n < maxValueRun && i+n < registers && Register(d, i+n) == value {
				n++
			}
			h, encoded = appendValues(appendZeros(h, i-encoded), value, n), i+n
		}
		i += n
	}
	return appendZeros(h, registers-encoded)
}

// mergeDense raises each register of the dense sketch dst to at least its value in the dense sketch src.
func mergeDense(dst, src []byte) {
	const group = 24 // the bytes of 32 registers, which are three words
	le := binary.LittleEndian
	to, from := (*[DenseSize]byte)(dst), (*[DenseSize]byte)(src)
	for i := headerSize; i <= DenseSize-group; i += group {
		a, b := to[i:i+group], from[i:i+group]
		w0 := maxRegisters(le.Uint64(a), le.Uint64(b))
		w1 := maxRegisters(le.Uint64(a[6:]), le.Uint64(b[6:]))
		w2 := maxRegisters(le.Uint64(a[12:]), le.Uint64(b[12:]))
		w3 := maxRegisters(le.Uint64(a[16:])>>16, le.Uint64(b[16:])>>16)
		le.PutUint64(a, w0|w1<<48)
		le.PutUint64(a[8:], w1>>16|w2<<32)
		le.PutUint64(a[16:], w2>>32|w3<<16)
	}
}

// maxRegisters returns the maximum of each of the eight registers in the low 48 bits of a and b.
func maxRegisters(a, b uint64) uint64 {
	const all, high = 1<<48 - 1, 0x820820820820 // high has the highest bit of each register
	// This difference compares the five low bits of each register, and no borrow crosses into the next register. It
	// decides unless the highest bits differ.
	differ, low := a^b, (a|high)-b&^high
	keepA := (low ^ (low^a)&differ) & high
	return (b ^ differ&(keepA<<1-keepA>>5)) & all
}
