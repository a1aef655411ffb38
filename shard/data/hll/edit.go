package hll

import "slices"

// Edit modifies a sketch with copy-on-write semantics: the caller's bytes are copied before the first change.
type Edit struct {
	Bytes []byte // the sketch; initially the caller's memory
	// SparseLimit is the length in bytes beyond which a sparse sketch becomes dense.
	SparseLimit int
	Copied      bool   // Bytes is a private copy
	Scratch     []byte // optional buffer for the copy
}

// Set raises a register to at least value and reports whether it changed.
func (e *Edit) Set(index int, value uint8) (changed bool, err error) {
	if IsDense(e.Bytes) {
		return e.setDense(index, value), nil
	}
	if value <= maxValue {
		pos, ok := find(e.Bytes, index)
		if !ok {
			return false, ErrCorrupted
		}
		if pos.value >= value {
			return false, nil
		}
		e.ensureCopied()
		if e.Bytes, ok = pos.replace(e.Bytes, index, value, e.SparseLimit); ok {
			return true, nil
		}
	}
	d, err := ToDense(e.Bytes)
	if err != nil {
		return false, err
	}
	e.Bytes, e.Copied = d, true
	return e.setDense(index, value), nil
}

func (e *Edit) setDense(index int, value uint8) bool {
	if Register(e.Bytes, index) >= value {
		return false
	}
	e.ensureCopied()
	SetRegister(e.Bytes, index, value)
	return true
}

// maxSparseGrowth is the largest number of bytes by which one update can grow a sparse sketch.
const maxSparseGrowth = 3

func (e *Edit) ensureCopied() {
	if !e.Copied {
		e.Bytes, e.Copied = append(slices.Grow(e.Scratch[:0], len(e.Bytes)+maxSparseGrowth), e.Bytes...), true
	}
}

// Merge raises each register to at least its value in the sketch src. If src is dense, the sketch becomes dense.
func (e *Edit) Merge(src []byte) error {
	if !IsDense(src) {
		return e.mergeSparse(src)
	}
	d, err := ToDense(e.Bytes)
	if err != nil {
		return err
	}
	e.Bytes, e.Copied = d, e.Copied || !IsDense(e.Bytes)
	e.ensureCopied()
	mergeDense(e.Bytes, src)
	return nil
}

// mergeSparse sets one register at a time in ascending order, as Redis does, because the runs of a sparse result depend
// on that order.
func (e *Edit) mergeSparse(src []byte) error {
	index := 0
	for p := headerSize; p < len(src); {
		r := runAt(src, p)
		if index+r.len > registers {
			return ErrCorrupted
		}
		for i := 0; r.value > 0 && i < r.len; i++ {
			if _, err := e.Set(index+i, r.value); err != nil {
				return err
			}
		}
		index += r.len
		p += r.size
	}
	if index != registers {
		return ErrCorrupted
	}
	return nil
}
